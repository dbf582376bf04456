import { unreachable, type Instant, type NodeId } from '@engram/kernel';
import type { UserMessages } from './broadcasts/user-messages.js';
import type { ClaimReducer, ClaimSource } from './membership/claim-reducer.js';
import { isReachable } from './membership/claims.js';
import type { ClusterIdentity } from './membership/cluster-identity.js';
import type { FullSync } from './membership/full-sync.js';
import type { GossipQueue } from './membership/gossip-queue.js';
import type { IdConflictCheck } from './membership/id-conflict-check.js';
import type { Joining } from './membership/joining.js';
import type { Leaving } from './membership/leaving.js';
import type { LocalMember } from './membership/local-member.js';
import type { Address, Identity } from './membership/member.js';
import type { MetadataPulls } from './membership/metadata-pulls.js';
import type { Newcomers } from './membership/newcomers.js';
import type { Prober } from './membership/prober.js';
import type { RefusalCheck } from './membership/refusal-check.js';
import type { Relays } from './membership/relays.js';
import { decodeShortProbe, shortName, type ShortProbe } from './membership/short-probe.js';
import type { VersionedMembers } from './membership/versioned-members.js';
import type { Rejection, StreamId } from './messages.js';
import type { SwimContext } from './swim-context.js';
import { clusterTagOf, decodePacket, encodeMessage, type DecodeLimits, type DecodeOutcome } from './transport/codec.js';
import { hasLongCount } from './transport/disguises.js';
import type { ConflictCheckPurpose, OpenStreams, StreamPurpose } from './transport/open-streams.js';
import type { PacketWriter } from './transport/packet-writer.js';
import { hasCommonVersion } from './transport/terms.js';
import type { Channel, Claim, Packet, WireMessage } from './transport/wire.js';

/** Limit of received datagrams. Other nodes may be configured to send larger datagrams than this one. */
const datagramAcceptedBytesMax = 8_192;

export interface InboundParts {
  readonly context: SwimContext;
  readonly cluster: ClusterIdentity;
  readonly roster: VersionedMembers;
  readonly news: GossipQueue;
  readonly writer: PacketWriter;
  readonly streams: OpenStreams;
  readonly prober: Prober;
  readonly refusals: RefusalCheck;
  readonly relays: Relays;
  readonly newcomers: Newcomers;
  readonly pulls: MetadataPulls;
  readonly judgement: ClaimReducer;
  readonly own: LocalMember;
  readonly inquiry: IdConflictCheck;
  readonly joining: Joining;
  readonly sync: FullSync;
  readonly userMessages: UserMessages;
  /** The leave in progress. */
  readonly leaving: () => Leaving | undefined;
  readonly onLeft: (leaving: Leaving) => void;
  readonly onSuperseded: (generation: number, address: Address) => void;
}

/** Decodes datagrams and frames, and gives each message, and the end of each stream, to the part that it is for. */
export class Inbound {
  readonly #parts: InboundParts;
  readonly #id: NodeId;
  readonly #limits: DecodeLimits;

  constructor(parts: InboundParts) {
    const { streamBytesMax, metadataBytesMax } = parts.context.options;
    this.#parts = parts;
    this.#id = parts.roster.self.member.id;
    this.#limits = { datagramBytesMax: datagramAcceptedBytesMax, streamBytesMax, metadataBytesMax };
  }

  datagram(from: Address, bytes: Uint8Array, now: Instant): void {
    const short = this.#parts.context.isActive ? decodeShortProbe(bytes) : undefined;
    if (short?.kind === 'short-ping') return this.#answerShortPing(short, from, now);
    if (short) return this.#parts.prober.ackedShortly(short.seq, short.wantsPing, now);
    const packet = this.#decode(from, bytes, 'datagram', false, now);
    if (typeof packet === 'string') return;
    const sender = packet.from;
    // The sender belongs to a cluster, and this node knows no cluster id. It accepts an id only on a stream of its
    // own.
    if (this.#parts.cluster.id === undefined && clusterTagOf(bytes) !== 0)
      this.#parts.sync.beginWithStranger(from, now);
    // Process claims first, so that an answer already contains their result, such as a refutation.
    for (const message of packet.messages) if (message.kind === 'claim') this.#hear(message, 'gossip', now);
    for (const message of packet.messages) {
      switch (message.kind) {
        case 'claim':
        case 'cluster-id':
        case 'dial-back':
          break;
        case 'ping':
          this.#answerPing(message, sender, from, bytes.length, now);
          break;
        case 'ping-req':
          this.#parts.relays.begin(message, sender, from, bytes.length, now);
          break;
        case 'ack':
          if (this.#readsShortProbes(sender, bytes) && this.#parts.prober.isAbout(message.seq, sender.id))
            this.#parts.prober.offeredShortProbes(sender);
          this.#onAck(message, sender, from, now);
          break;
        case 'nack':
          this.#parts.prober.nacked(message.seq, sender.id);
          break;
        case 'broadcast':
          this.#parts.userMessages.hearBroadcast(message, now);
          break;
        case 'message':
          this.#parts.userMessages.hearDatagram(sender, message, from);
          break;
        default:
          this.#parts.context.reject('misplaced', from);
      }
    }
  }

  #readsShortProbes(sender: Identity, ack: Uint8Array): boolean {
    return hasLongCount(ack) || this.#parts.context.peers.of(sender.id) !== undefined;
  }

  /** All received claims pass through here. There is no other way for a packet to change known members. */
  #hear(claim: Claim, via: ClaimSource, now: Instant): void {
    if (claim.id === this.#id) this.#parts.own.hear(claim, now);
    else this.#parts.judgement.receive(claim, via, now);
  }

  /** Returns a packet that is meant for this node, or the reason for its rejection, which is reported already. */
  #decode(from: Address, bytes: Uint8Array, channel: Channel, isAnswer: boolean, now: Instant): Packet | Rejection {
    const outcome = this.#parts.context.isActive
      ? this.#read(from, bytes, channel)
      : { kind: 'rejected' as const, reason: 'not-joined' as const };
    const packet =
      outcome.kind === 'packet'
        ? this.#parts.cluster.admit(outcome.packet, clusterTagOf(bytes), isAnswer, now)
        : outcome.reason;
    if (typeof packet === 'string') this.#parts.context.reject(packet, from);
    return packet;
  }

  /** Decodes a packet, and rejects it if its sender has no version in common with this node. */
  #read(from: Address, bytes: Uint8Array, channel: Channel): DecodeOutcome {
    const { cluster, context, writer } = this.#parts;
    const outcome = decodePacket(bytes, cluster.header, channel, this.#limits);
    writer.askerTerms = outcome.kind === 'packet' ? outcome.packet.terms : undefined;
    if (outcome.kind !== 'packet' || !outcome.packet.terms || hasCommonVersion(outcome.packet.terms)) return outcome;
    context.peers.lastStranger = { id: outcome.packet.from.id, address: from, versions: outcome.packet.terms.versions };
    return { kind: 'rejected', reason: 'other-version' };
  }

  #answerPing(
    ping: Extract<WireMessage, { kind: 'ping' }>,
    sender: Identity,
    from: Address,
    askedBytes: number,
    now: Instant,
  ): void {
    if (ping.target !== this.#id) return this.#parts.context.reject('misdirected', from);
    this.#parts.own.probedFrom(from);
    const ack = encodeMessage({ kind: 'ack', seq: ping.seq, unknownSender: this.#isStranger(sender) });
    this.#parts.writer.answer(
      from,
      ack,
      this.#parts.judgement.claimAgainst(sender.id, now),
      this.#parts.writer.budget(sender.id, from, askedBytes),
    );
    if (ping.view === 0) return;
    if (ping.view === this.#parts.roster.table.fingerprint) this.#parts.sync.agreed(now);
    else this.#parts.sync.beginEarly(sender.id, this.#parts.news.claimsQueued > 0, now);
  }

  #answerShortPing(
    { seq, target, view }: Extract<ShortProbe, { kind: 'short-ping' }>,
    from: Address,
    now: Instant,
  ): void {
    const { header } = this.#parts.cluster;
    // The sender may not know the id of the cluster yet.
    const knowsCluster = target === shortName(this.#id, header);
    if (!knowsCluster && target !== shortName(this.#id, header, 0))
      return this.#parts.context.reject('misdirected', from);
    this.#parts.own.probedFrom(from);
    const isAgreed =
      knowsCluster &&
      view === this.#parts.roster.table.fingerprint &&
      this.#parts.writer.hasNoNews &&
      !this.#parts.judgement.hasAccusations;
    this.#parts.writer.sendShort(from, { kind: 'short-ack', seq, wantsPing: !isAgreed });
    if (isAgreed) this.#parts.sync.agreed(now);
  }

  /**
   * True if the sender should start a full sync: this node lacks its current identity, or knows a later start with
   * its id.
   */
  #isStranger(sender: Identity): boolean {
    const record = this.#parts.roster.get(sender.id);
    if (!record || !isReachable(record.member) || record.member.generation !== sender.generation) return true;
    // Only a member itself raises its incarnation, so a sender with a lower one is not the member that this node
    // knows.
    return record.member.incarnation > sender.incarnation;
  }

  #onAck(
    { seq, unknownSender: stranger }: Extract<WireMessage, { kind: 'ack' }>,
    sender: Identity,
    from: Address,
    now: Instant,
  ): void {
    if (this.#parts.relays.acked(seq, sender)) return;
    const leaving = this.#parts.leaving();
    if (leaving) return this.#goodbyeHeard(leaving, seq, sender.id, now);
    this.#parts.refusals.acked(seq);
    const newcomer = this.#parts.newcomers.answered(seq, sender.id, now);
    if (newcomer) this.#parts.judgement.welcome(newcomer, now);
    const isAnswer = newcomer !== undefined || this.#parts.prober.isAbout(seq, sender.id);
    this.#parts.prober.acked(seq, sender.id, 'acked', now);
    if (!isAnswer) return;
    this.#parts.judgement.clearSuspicion(sender.id);
    if (stranger || this.#isStranger(sender)) this.#parts.sync.beginWithStranger(from, now);
  }

  #goodbyeHeard(leaving: Leaving, seq: number, by: NodeId, now: Instant): void {
    leaving.acked(seq, by);
    if (leaving.isOver(now)) this.#parts.onLeft(leaving);
  }

  // ── Streams ──────────────────────────────────────────────────────────────────────────────────────────────────────

  frame(stream: StreamId, from: Address, bytes: Uint8Array, now: Instant): void {
    const conversation = this.#parts.streams.get(stream);
    if (stream > 0 && !conversation) return;
    if (
      conversation?.purpose === 'inquiry' ||
      conversation?.purpose === 'namesake' ||
      conversation?.purpose === 'namesake-metadata'
    )
      return this.#answered(stream, conversation, from, bytes, now);
    if (!conversation && this.#parts.context.phase === 'idle') return this.#declineFrame(stream, from, bytes, now);
    const packet = this.#decode(from, bytes, 'stream', conversation !== undefined, now);
    if (typeof packet === 'string') return this.#refuseFrame(stream, packet, now);
    this.#parts.news.isPaused = conversation?.purpose === 'sync' && conversation.joining;
    this.#parts.judgement.beginFrame();
    // Claims beyond one step of a full sync were not requested.
    let askedFor = conversation?.purpose === 'sync' ? 2 * this.#parts.context.options.syncEntriesMax : 0;
    for (const message of packet.messages)
      if (message.kind === 'claim')
        this.#hear(message, message.id === packet.from.id || askedFor-- > 0 ? 'first-hand' : 'sync', now);
    this.#parts.context.peers.learn(packet.from, packet.terms);
    if (conversation) this.#goOn(stream, conversation, packet, now);
    else this.#serve(stream, packet, from, now);
    this.#parts.news.isPaused = false;
    this.#parts.judgement.endFrame();
  }

  /**
   * Handles an answer to the id conflict check. A node that has not joined takes neither members nor a cluster id
   * from it.
   */
  #answered(
    stream: StreamId,
    conversation: ConflictCheckPurpose,
    from: Address,
    bytes: Uint8Array,
    now: Instant,
  ): void {
    const outcome = this.#read(from, bytes, 'stream');
    if (outcome.kind === 'packet') {
      this.#parts.streams.end(stream);
      return this.#parts.inquiry.heard(conversation, outcome.packet, now);
    }
    this.#parts.context.reject(outcome.reason, from);
    this.#closeStream(stream);
    this.streamOver(stream, outcome.reason, now);
  }

  /** A node that has not joined serves no stream. It lets a joining peer tell that from a wrong cluster name. */
  #declineFrame(stream: StreamId, from: Address, bytes: Uint8Array, now: Instant): void {
    const outcome = this.#read(from, bytes, 'stream');
    const reason = outcome.kind === 'packet' ? 'not-joined' : outcome.reason;
    this.#parts.context.reject(reason, from);
    if (outcome.kind === 'packet' && outcome.packet.messages.some(({ kind }) => kind === 'sync-buckets'))
      this.#parts.writer.sendEmptyFrame(stream);
    this.#refuseFrame(stream, reason, now);
  }

  #refuseFrame(stream: StreamId, reason: Rejection, now: Instant): void {
    const { cluster, context, streams, writer } = this.#parts;
    // The terms or the header alone show a node of another version or cluster what it has reached, so that its join fails
    // with a clear reason.
    const isStranger = reason === 'other-cluster' || reason === 'other-cluster-id' || reason === 'other-version';
    if (isStranger && !streams.get(stream)) {
      if (reason === 'other-version' && writer.askerTerms) writer.sendEmptyFrame(stream);
      else context.emit({ kind: 'send-stream', stream, bytes: cluster.header });
    }
    this.#closeStream(stream);
    this.streamOver(stream, reason, now);
  }

  /** Answers a frame on a stream that another node opened. Keeps no state between frames. */
  #serve(stream: StreamId, packet: Packet, from: Address, now: Instant): void {
    for (const message of packet.messages) {
      switch (message.kind) {
        case 'claim':
        case 'cluster-id':
          break;
        case 'ping':
          return this.#servePing(stream, message, packet.from, from, now);
        case 'opening':
          return this.#servePing(stream, { seq: message.token, target: message.target }, packet.from, from, now);
        case 'message':
          return this.#parts.userMessages.hearFrame(stream, packet.from, message, from);
        case 'sync-buckets':
          return this.#parts.sync.serveBuckets(stream, packet, message.fingerprints, now);
        case 'sync-wants':
          return this.#parts.sync.serveWants(stream, packet.from.id, message.ids, now);
        case 'metadata-pull':
          return this.#parts.pulls.serve(stream, message);
        default:
          this.#parts.context.reject('misplaced', from);
          return this.#closeStream(stream);
      }
    }
    // The frame contains no request that this node answers.
    this.#closeStream(stream);
  }

  #servePing(
    stream: StreamId,
    ping: { readonly seq: number; readonly target: NodeId },
    sender: Identity,
    from: Address,
    now: Instant,
  ): void {
    if (ping.target === this.#id)
      return this.#parts.writer.sendFrame(stream, [
        encodeMessage({ kind: 'ack', seq: ping.seq, unknownSender: this.#isStranger(sender) }),
        ...this.#parts.judgement.claimAgainst(sender.id, now),
      ]);
    this.#parts.context.reject('misdirected', from);
    this.#closeStream(stream);
  }

  /** Handles a frame on a stream that this node opened. */
  #goOn(stream: StreamId, conversation: StreamPurpose, { from, messages }: Packet, now: Instant): void {
    const message = messages.find(({ kind }) => kind !== 'claim' && kind !== 'cluster-id');
    const leaving = this.#parts.leaving();
    switch (conversation.purpose) {
      case 'sync':
        if (message?.kind === 'sync-digest') return this.#parts.sync.compare(stream, conversation, from, message, now);
        if (message?.kind === 'sync-done') return this.#parts.sync.done(stream, conversation, from.id, now);
        this.#closeStream(stream);
        return this.streamOver(stream, messages.length === 0 ? 'not-joined' : 'an unexpected answer', now);
      case 'probe':
        this.#parts.streams.end(stream);
        if (leaving && message?.kind === 'ack') return this.#goodbyeHeard(leaving, message.seq, from.id, now);
        if (
          message?.kind === 'ack' &&
          message.seq === conversation.seq &&
          this.#parts.prober.isAbout(message.seq, from.id)
        ) {
          this.#parts.prober.acked(conversation.seq, from.id, 'acked-by-stream', now);
          this.#parts.judgement.clearSuspicion(from.id);
        }
        return;
      case 'verify':
        this.#parts.streams.end(stream);
        if (
          message?.kind === 'ack' &&
          message.seq === conversation.seq &&
          this.#parts.own.isSupersededBy(conversation.claim, from)
        )
          return this.#parts.onSuperseded(from.generation, conversation.to);
        return this.#parts.own.raiseIncarnationAbove(conversation.claim, now);
      case 'metadata':
        this.#parts.streams.end(stream);
        if (message?.kind === 'metadata' && from.id === conversation.id) this.#parts.pulls.pulled(from.id, message);
        return;
      case 'inquiry':
      case 'namesake':
      case 'namesake-metadata':
        // Handled by `#answered`, before any claim is processed.
        return;
      case 'message':
        this.#parts.streams.end(stream);
        return message?.kind === 'received'
          ? this.#parts.context.complete(conversation.request)
          : this.#parts.context.refuse(conversation.request, 'unavailable', 'the peer sent an unexpected response');
      default:
        return unreachable(conversation);
    }
  }

  #closeStream(stream: StreamId): void {
    this.#parts.context.emit({ kind: 'close-stream', stream });
  }

  streamLate(stream: StreamId, now: Instant): void {
    this.#closeStream(stream);
    this.streamOver(stream, `no response within ${this.#parts.context.options.streamTimeoutMs} ms`, now);
  }

  /** Handles a stream of this node that ended before it served its purpose. */
  streamOver(stream: StreamId, reason: string, now: Instant): void {
    const conversation = this.#parts.streams.over(stream);
    switch (conversation?.purpose) {
      case undefined:
        return;
      case 'sync':
        return this.#parts.joining.contacted(conversation.to, reason);
      case 'verify':
        return this.#parts.own.raiseIncarnationAbove(conversation.claim, now);
      case 'message':
        return this.#parts.context.refuse(
          conversation.request,
          'unavailable',
          `the message was not acknowledged: ${reason}`,
        );
      case 'inquiry':
      case 'namesake':
      case 'namesake-metadata':
        return this.#parts.inquiry.over(conversation, reason);
      case 'probe':
        this.#parts.leaving()?.streamFailed(conversation.seq, reason);
        this.#parts.refusals.streamFailed(conversation.seq, reason, now);
        return this.#parts.prober.streamFailed(conversation.seq);
      // Metadata is pulled again later.
      case 'metadata':
        return;
      default:
        return unreachable(conversation);
    }
  }
}
