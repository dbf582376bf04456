import {
  instant,
  msBetween,
  plusMs,
  unreachable,
  type Core,
  type Instant,
  type NodeId,
  type Random,
  type Wake,
} from '@engram/kernel';
import { earliest } from '@engram/kernel/internal/timing';
import { ageMs, isReachable } from './membership/claims.js';
import { ClusterIdentity } from './membership/cluster-identity.js';
import { clusterTagOf, decodePacket, encodeMessage, type DecodeLimits } from './transport/codec.js';
import { withEpoch, withGeneration, withOldName, type ByEpoch } from './deprecated.js';
import { ReconnectTargets } from './membership/reconnect-targets.js';
import { FullSync } from './membership/full-sync.js';
import { IdConflictCheck } from './membership/id-conflict-check.js';
import { later } from './instants.js';
import { Joining } from './membership/joining.js';
import { ClaimReducer, type ClaimSource } from './membership/claim-reducer.js';
import { Leaving } from './membership/leaving.js';
import { stallWeight } from './membership/local-health.js';
import { noMetadata, type Address, type Identity, type Member, type MembershipView } from './membership/member.js';
import type { Rejection, RequestId, StreamId, SwimEffect, SwimEvent } from './messages.js';
import { checkMetadata, metadataHash, ownMetadata } from './membership/metadata.js';
import { MetadataPulls } from './membership/metadata-pulls.js';
import { Newcomers } from './membership/newcomers.js';
import { GossipQueue } from './membership/gossip-queue.js';
import { OpenStreams, type StreamPurpose, type ConflictCheckPurpose } from './transport/open-streams.js';
import { resolveSwimOptions, type ResolvedSwimOptions, type SwimOptions } from './options.js';
import { LocalMember } from './membership/local-member.js';
import { PacketWriter } from './transport/packet-writer.js';
import { Prober } from './membership/prober.js';
import { RefusalCheck } from './membership/refusal-check.js';
import { Relays } from './membership/relays.js';
import { SeedContacts, seedsPerJoin } from './membership/seed-contacts.js';
import { VersionedMembers } from './membership/versioned-members.js';
import type { SwimStats } from './stats.js';
import { decodeShortProbe, offersShortProbes, shortName, type ShortProbe } from './membership/short-probe.js';
import { StallGuard } from './membership/stall-guard.js';
import { Suspicions } from './membership/suspicions.js';
import { SwimContext, type Phase } from './swim-context.js';
import { checkSelf, type SwimSelf } from './swim-self.js';
import { UserMessages } from './broadcasts/user-messages.js';
import type { Channel, Claim, Packet, WireMessage } from './transport/wire.js';

/** Limit of received datagrams. Other nodes may be configured to send larger datagrams than this one. */
const datagramAcceptedBytesMax = 8_192;

/**
 * SWIM (Das, Gupta, Motivala, 2002) with Lifeguard (Dadgar, Phillips, Currey, 2017) as a state machine: cluster
 * membership and failure detection.
 *
 * Four things go beyond the papers:
 *
 * - Identities have a generation that grows with each start, so a restart beats every old claim.
 * - Everything that a packet reports about members is a claim, and the claims about one member are totally ordered.
 *   All orders of arrival lead to the same view.
 * - A death that a full sync reports is checked with the member before it is believed. Two halves of a cluster that
 *   meet again therefore do not declare each other dead.
 * - A suspicion is timed from the unanswered probe. A few random members probe the suspect at once, so a real death
 *   is confirmed within the minimum suspicion timeout.
 *
 * This class dispatches events to its parts:
 *
 *     prober             probes one member per period          relays         probe for other members
 *     claim-reducer      merges claims into the view           suspicions     time out suspects
 *     newcomers          pings members before admission        local-member   this node, and its refutations
 *     versioned-members  the view itself                       gossip-queue   gossip, sent or piggybacked
 *     packet-writer      creates packets                       open-streams   streams for the parts below
 *     full-sync, metadata-pulls, user-messages, id-conflict-check
 *     joining, leaving, seed-contacts, reconnect-targets, cluster-identity, stall-guard, refusal-check
 */
export class SwimCore implements Core<SwimEvent, SwimEffect> {
  readonly #context: SwimContext;
  readonly #limits: DecodeLimits;
  readonly #cluster: ClusterIdentity;
  readonly #id: NodeId;
  readonly #roster: VersionedMembers;
  readonly #news: GossipQueue;
  readonly #writer: PacketWriter;
  readonly #streams: OpenStreams;
  readonly #prober: Prober;
  readonly #refusals: RefusalCheck;
  readonly #relays: Relays;
  readonly #newcomers: Newcomers;
  readonly #suspicions = new Suspicions();
  readonly #pulls: MetadataPulls;
  readonly #judgement: ClaimReducer;
  readonly #own: LocalMember;
  readonly #inquiry: IdConflictCheck;
  readonly #joining: Joining;
  readonly #contacts: ReconnectTargets;
  readonly #seeds: SeedContacts;
  readonly #sync: FullSync;
  readonly #userMessages: UserMessages;
  readonly #stalls: StallGuard;

  #leaving: Leaving | undefined;
  #isolated = false;
  #syncAt = instant(0);
  #contactAt = instant(0);
  #lastHandled = instant(0);
  #joinedAt = instant(0);

  constructor(given: SwimSelf | ByEpoch<SwimSelf>, random: Random, options: SwimOptions = {}) {
    const self = withGeneration<SwimSelf>(given);
    const resolved = resolveSwimOptions(options);
    checkSelf(self);
    checkMetadata(self.metadata ?? new Uint8Array(0), resolved);
    const context = new SwimContext(resolved, random);
    const identity: Identity = { id: self.id, generation: self.generation, incarnation: 0 };
    this.#context = context;
    this.#limits = {
      datagramBytesMax: datagramAcceptedBytesMax,
      streamBytesMax: resolved.streamBytesMax,
      metadataBytesMax: resolved.metadataBytesMax,
    };
    this.#id = self.id;
    this.#roster = rosterOf(context, self, identity);
    this.#contacts = new ReconnectTargets(self.address, resolved.addressesMax);
    this.#seeds = new SeedContacts(self.address, this.#roster.table, resolved, random.fork('seeds'));
    this.#stalls = new StallGuard(resolved.stallGraceMs);
    this.#joining = new Joining(context);
    this.#news = new GossipQueue(context, this.#roster, random.fork('gossip'));
    this.#cluster = new ClusterIdentity(self.cluster, self.clusterId, context, this.#news);
    this.#writer = new PacketWriter(context, this.#cluster, this.#roster, identity, this.#news);
    this.#streams = new OpenStreams(context, this.#writer);
    this.#inquiry = new IdConflictCheck(context, this.#roster, this.#writer, this.#streams);
    this.#relays = new Relays(context, this.#roster, this.#writer);
    this.#newcomers = new Newcomers(context, this.#writer);
    this.#pulls = new MetadataPulls(context, this.#roster, this.#writer, this.#streams);
    this.#prober = new Prober(context, this.#roster, this.#writer, this.#streams, random.fork('probes'), (id, now) =>
      this.#judgement.claimAgainst(id, now),
    );
    this.#refusals = new RefusalCheck(context, this.#roster, this.#writer, this.#streams, random.fork('refusals'));
    this.#judgement = new ClaimReducer({
      context,
      roster: this.#roster,
      news: this.#news,
      writer: this.#writer,
      suspicions: this.#suspicions,
      pulls: this.#pulls,
      prober: this.#prober,
      probeNext: (id) => this.#probeNext(id),
      newcomers: this.#newcomers,
      onForgotten: ({ member: { id, state, address }, isRumour = false }) => {
        this.#refusals.forget(id);
        if (state === 'dead') this.#contacts.remember(address, isRumour);
      },
    });
    this.#own = new LocalMember(context, this.#roster, this.#news, this.#writer, this.#streams);
    this.#sync = new FullSync({
      context,
      roster: this.#roster,
      writer: this.#writer,
      streams: this.#streams,
      seeds: this.#seeds,
      joining: this.#joining,
      own: this.#own,
    });
    this.#userMessages = new UserMessages(context, self.id, this.#roster, this.#news, this.#writer, this.#streams);
  }

  /** All members as of the last change event. Returns the same object until the next change. */
  view(): MembershipView {
    return this.#roster.view();
  }
  /** For how long a member has been in its state, as far as this node knows. @internal */
  stateAgeMs(id: NodeId, now: Instant): number {
    const record = this.#roster.get(id);
    return record ? ageMs(record, now) : 0;
  }
  /** A member of the current view; undefined if the id is unknown. */
  member(id: NodeId): Member | undefined {
    return this.#roster.get(id)?.member;
  }
  /** This node as a member of its own view. */
  self(): Member {
    return this.#roster.self.member;
  }
  get phase(): Phase {
    return this.#context.phase;
  }
  get clusterId(): string | undefined {
    return this.#cluster.id;
  }
  get options(): ResolvedSwimOptions {
    return this.#context.options;
  }
  /** When this node last began to take part. @internal */
  get joinedAt(): Instant {
    return this.#joinedAt;
  }
  /** Whether a broadcast of this node has transmissions left, and a member to go to. @internal */
  get isGossipingOwnBroadcasts(): boolean {
    return this.#userMessages.isGossipingOwn;
  }

  /** The member whose metadata a stream of this node pulls; undefined for any other stream. @internal */
  metadataOwnerOf(stream: StreamId): NodeId | undefined {
    const conversation = this.#streams.get(stream);
    return conversation?.purpose === 'metadata' ? conversation.id : undefined;
  }

  /** A snapshot of the counters and the current values. */
  stats(): SwimStats {
    const { stats, health } = this.#context;
    const snapshot = {
      ...stats,
      rejected: { ...stats.rejected },
      healthScore: health.score,
      ...this.#roster.table.counts,
      gossipQueued: this.#news.claimsQueued,
      broadcastsQueued: this.#news.broadcastsQueued,
    };
    return withOldName(snapshot, 'newsQueued', snapshot.gossipQueued);
  }

  handle(event: SwimEvent | Wake, now: Instant): readonly SwimEffect[] {
    this.#noticeStall(now);
    this.#absorb(event, now);
    this.#noticeIsolation();
    this.#refusals.plan(now);
    this.#lastHandled = now;
    return this.#context.takeEffects();
  }

  nextWake(): Instant | undefined {
    if (!this.#context.isActive)
      return this.#inquiry.isUnderWay ? earliest(this.#streams.nextDeadline, this.#inquiry.endAt) : undefined;
    if (this.#stalls.until !== undefined) return this.#stalls.until;
    return earliest(
      this.#prober.askAt,
      this.#prober.periodEndAt,
      this.#refusals.nextDeadline,
      this.#syncAt,
      this.#contactAt,
      this.#seeds.roundAt,
      this.#news.gossipAt,
      this.#suspicions.nextDeadline,
      this.#relays.nextDeadline,
      this.#streams.nextDeadline,
      this.#pulls.nextDeadline,
      this.#own.refuteAt,
      this.#leaving?.tryAt,
    );
  }

  #absorb(event: SwimEvent | Wake, now: Instant): void {
    switch (event.kind) {
      case 'wake':
        return this.#onWake(now);
      case 'datagram-received':
        this.#own.received(now);
        return this.#onDatagram(event.from, event.bytes, now);
      case 'stream-received':
        this.#own.received(now);
        return this.#onFrame(event.stream, event.from, event.bytes, now);
      case 'stream-closed':
        return this.#streamOver(event.stream, event.reason, now);
      case 'join':
        return this.#join(event, now);
      case 'leave':
        return this.#leave(event.request, now);
      case 'check-id-conflict':
      case 'inquire':
        return this.#inquire(event.request, now);
      case 'supersede':
        return this.#supersede(event.request, event.generation, now);
      case 'seeds-resolved':
        return this.#contactSeeds(this.#seeds.replace(event.addresses, now), now);
      case 'set-metadata':
        return this.#own.setMetadata(event, now);
      case 'metadata-fetched':
        if (this.#context.isActive) this.#pulls.pulled(event.id, event);
        return;
      case 'broadcast':
        return this.#userMessages.broadcast(event, now);
      case 'send-message':
        return this.#userMessages.send(event, now);
      case 'forget':
        return this.#forgetOnDemand(event.request, event.id, now);
      case 'doubt':
        return this.#probeNext(event.id);
      case 'set-cluster-id':
        return this.#cluster.setOnDemand(event.request, event.clusterId, now);
      case 'loop-stalled':
        return this.#stalled(event.ms, now);
      case 'inbound-drained':
        return this.#judgeAgain(now);
      default:
        return unreachable(event);
    }
  }

  #onWake(now: Instant): void {
    if (this.#stalls.until !== undefined) {
      if (now < this.#stalls.until) return;
      this.#judgeAgain(now);
    }
    if (!this.#context.isActive) return this.#inquireOn(now);
    this.#prober.sendIndirectProbes(now);
    if (this.#prober.periodEndAt <= now) this.#nextPeriod(now);
    const refusing = this.#refusals.due(now);
    if (refusing) this.#judgement.suspectUnanswered(refusing.id, refusing.since, now);
    for (const id of this.#suspicions.due(now)) this.#judgement.declareDead(id, now);
    this.#relays.due(now);
    for (const stream of this.#streams.due(now)) this.#streamLate(stream, now);
    this.#pulls.due(now);
    this.#own.refuteWhenDue(now);
    if (this.#leaving && this.#leaving.tryAt <= now) this.#sayGoodbye(this.#leaving, now);
    if (this.#news.gossipAt !== undefined && this.#news.gossipAt <= now) this.#gossip(now);
    if (this.#syncAt <= now) this.#syncWithSomebody(now);
    if (this.#contactAt <= now) this.#contactTheMissing(now);
    if ((this.#seeds.roundAt ?? Infinity) <= now) this.#nextSeedRound(now);
  }

  #nextPeriod(now: Instant): void {
    const unanswered = this.#prober.endPeriod(now);
    this.#own.periodEnded(unanswered !== undefined);
    if (unanswered) this.#judgement.suspectUnanswered(unanswered.id, unanswered.since, now);
    this.#prober.beginPeriod(now);
  }

  #probeNext(id: NodeId): void {
    this.#prober.rounds.prioritize(id);
    this.#refusals.prioritize(id);
  }

  #gossip(now: Instant): void {
    for (const id of this.#news.nextTargets(now))
      this.#writer.send(this.#roster.known(id).member.address, this.#news.take(this.#writer.room));
    for (const { to, messages } of this.#news.takeBacklog(this.#writer.room))
      this.#writer.send(this.#roster.known(to).member.address, messages);
    this.#news.planNextGossip(now);
  }

  #syncWithSomebody(now: Instant): void {
    const { options, phase, random } = this.#context;
    this.#syncAt = plusMs(now, (0.75 + random.float() / 2) * options.syncMs);
    this.#judgement.removeExpired(now);
    const [id] = phase === 'joined' && this.#sync.isDue(now) ? this.#roster.table.reachable.pick(1, random) : [];
    if (id !== undefined) this.#sync.begin(this.#roster.known(id).member.address, false, now);
  }

  // ── Joining and leaving ──────────────────────────────────────────────────────────────────────────────────────────

  #join({ request, seeds, knownPeers = [] }: Extract<SwimEvent, { kind: 'join' }>, now: Instant): void {
    const context = this.#context;
    if (context.phase === 'superseded')
      return context.refuse(
        request,
        'unavailable',
        `a newer process runs as ${this.#id}; start again with a higher generation`,
      );
    if (context.phase === 'leaving')
      return context.refuse(request, 'not_ready', 'the node is leaving; join once it has left');
    if (this.#joining.isUnderWay && !seeds) return context.refuse(request, 'overloaded', 'the node is joining already');
    this.#inquiry.abandon('not_ready', 'the node is joining, which ends the id conflict check');
    if (context.phase !== 'joined') this.#start(now);
    for (const address of knownPeers) this.#contacts.remember(address, false);
    // What a node learns is no news to the cluster that it enters, but it is to members that it has already.
    const isEntering = this.#roster.table.reachable.size === 0;
    this.#joining.begin(request, seeds ?? this.#seeds.forJoin(), (seed) => this.#sync.begin(seed, isEntering, now));
  }

  #inquire(request: RequestId, now: Instant): void {
    const context = this.#context;
    if (context.phase !== 'idle' && context.phase !== 'left')
      return context.refuse(request, 'not_ready', 'an id conflict can only be checked before joining or after leaving');
    if (this.#inquiry.isUnderWay)
      return context.refuse(request, 'overloaded', 'an id conflict check is in progress already');
    this.#inquiry.begin(request, this.#seeds.forJoin(), now);
  }

  #supersede(request: RequestId, generation: number, now: Instant): void {
    if (this.#context.phase !== 'idle')
      return this.#context.refuse(request, 'not_ready', 'another process can only be superseded before joining');
    this.#own.supersede(generation, now);
    this.#context.complete(request);
  }

  #inquireOn(now: Instant): void {
    for (const stream of this.#streams.due(now)) this.#streamLate(stream, now);
    this.#inquiry.endWhenDue(now);
  }

  #start(now: Instant): void {
    const {
      options: { syncMs, reconnectMs: contactMs },
      random,
    } = this.#context;
    // A node that joins again needs a higher incarnation, which beats its own `left` claim.
    if (this.#context.phase === 'left') this.#own.raiseIncarnation(now);
    this.#context.phase = 'joined';
    this.#joinedAt = now;
    this.#prober.start(now);
    this.#seeds.start(now);
    this.#syncAt = plusMs(now, (0.5 + random.float()) * syncMs);
    this.#contactAt = plusMs(now, (0.5 + random.float()) * contactMs);
    this.#judgement.restartSuspicions(now);
    this.#own.announce(now);
  }

  #leave(request: RequestId, now: Instant): void {
    const context = this.#context;
    if (context.phase === 'leaving') return context.refuse(request, 'overloaded', 'the node is leaving already');
    if (context.phase !== 'joined') return context.emit({ kind: 'leave-finished', request, confirmed: 0 });
    context.phase = 'leaving';
    this.#prober.cancel();
    this.#own.stopRefuting();
    this.#joining.abandon('shutting_down', 'the node was told to leave');
    this.#roster.put('member-left', { ...this.#roster.self, member: { ...this.self(), state: 'left' }, since: now });
    this.#own.announce(now);
    this.#leaving = new Leaving(request, context, this.#roster, this.#writer, this.#streams, now);
    this.#sayGoodbye(this.#leaving, now);
  }

  #sayGoodbye(leaving: Leaving, now: Instant): void {
    if (leaving.isOver(now)) this.#left(leaving);
    else leaving.sayGoodbye(now);
  }

  #left({ request, confirmed }: Leaving): void {
    this.#context.emit({ kind: 'leave-finished', request, confirmed });
    this.#silence('left', 'the node has left');
  }

  /** Ends everything in progress. The view stays as it was last seen. */
  #silence(phase: 'left' | 'superseded', reason: string): void {
    this.#context.phase = phase;
    this.#leaving = undefined;
    this.#isolated = false;
    this.#prober.cancel();
    this.#own.stopRefuting();
    this.#stalls.release(this.#lastHandled);
    this.#news.clear();
    this.#relays.clear();
    this.#newcomers.clear();
    this.#pulls.clear();
    this.#judgement.clear();
    for (const conversation of this.#streams.closeAll())
      if (conversation.purpose === 'message') this.#context.refuse(conversation.request, 'shutting_down', reason);
    this.#suspicions.rest();
    this.#joining.abandon('shutting_down', reason);
  }

  // ── Received data ────────────────────────────────────────────────────────────────────────────────────────────────

  #onDatagram(from: Address, bytes: Uint8Array, now: Instant): void {
    const short = this.#context.isActive ? decodeShortProbe(bytes) : undefined;
    if (short?.kind === 'short-ping') return this.#answerShortPing(short, from, now);
    if (short) return this.#prober.ackedShortly(short.seq, short.wantsPing, now);
    const packet = this.#decode(from, bytes, 'datagram', false, now);
    if (typeof packet === 'string') return;
    const sender = packet.from;
    // The sender belongs to a cluster, and this node knows no cluster id. It accepts an id only on a stream of its
    // own.
    if (this.#cluster.id === undefined && clusterTagOf(bytes) !== 0) this.#sync.beginWithStranger(from, now);
    // Process claims first, so that an answer already contains their result, such as a refutation.
    for (const message of packet.messages) if (message.kind === 'claim') this.#hear(message, 'gossip', now);
    for (const message of packet.messages) {
      switch (message.kind) {
        case 'claim':
        case 'cluster-id':
          break;
        case 'ping':
          this.#answerPing(message, sender, from, bytes.length, now);
          break;
        case 'ping-req':
          this.#relays.begin(message, sender, from, bytes.length, now);
          break;
        case 'ack':
          if (offersShortProbes(bytes) && this.#prober.isAbout(message.seq, sender.id))
            this.#prober.offeredShortProbes(sender);
          this.#onAck(message, sender, from, now);
          break;
        case 'nack':
          this.#prober.nacked(message.seq, sender.id);
          break;
        case 'broadcast':
          this.#userMessages.hearBroadcast(message, now);
          break;
        case 'message':
          this.#userMessages.hearDatagram(sender, message, from);
          break;
        default:
          this.#context.reject('misplaced', from);
      }
    }
  }

  /** All received claims pass through here. There is no other way for a packet to change known members. */
  #hear(claim: Claim, via: ClaimSource, now: Instant): void {
    if (claim.id === this.#id) this.#own.hear(claim, now);
    else this.#judgement.receive(claim, via, now);
  }

  /** Returns a packet that is meant for this node, or the reason for its rejection, which is reported already. */
  #decode(from: Address, bytes: Uint8Array, channel: Channel, isAnswer: boolean, now: Instant): Packet | Rejection {
    const outcome = this.#context.isActive
      ? decodePacket(bytes, this.#cluster.header, channel, this.#limits)
      : { kind: 'rejected' as const, reason: 'not-joined' as const };
    const packet =
      outcome.kind === 'packet'
        ? this.#cluster.admit(outcome.packet, clusterTagOf(bytes), isAnswer, now)
        : outcome.reason;
    if (typeof packet === 'string') this.#context.reject(packet, from);
    return packet;
  }

  #answerPing(
    ping: Extract<WireMessage, { kind: 'ping' }>,
    sender: Identity,
    from: Address,
    askedBytes: number,
    now: Instant,
  ): void {
    if (ping.target !== this.#id) return this.#context.reject('misdirected', from);
    const ack = encodeMessage({ kind: 'ack', seq: ping.seq, unknownSender: this.#isStranger(sender) });
    this.#writer.answer(
      from,
      ack,
      this.#judgement.claimAgainst(sender.id, now),
      this.#writer.budget(sender.id, from, askedBytes),
    );
    if (ping.view === 0) return;
    if (ping.view === this.#roster.table.fingerprint) this.#sync.agreed(now);
    else this.#sync.beginEarly(sender.id, this.#news.claimsQueued > 0, now);
  }

  #answerShortPing(
    { seq, target, view }: Extract<ShortProbe, { kind: 'short-ping' }>,
    from: Address,
    now: Instant,
  ): void {
    const { header } = this.#cluster;
    // The sender may not know the id of the cluster yet.
    const knowsCluster = target === shortName(this.#id, header);
    if (!knowsCluster && target !== shortName(this.#id, header, 0)) return this.#context.reject('misdirected', from);
    const isAgreed =
      knowsCluster &&
      view === this.#roster.table.fingerprint &&
      this.#writer.hasNoNews &&
      !this.#judgement.hasAccusations;
    this.#writer.sendShort(from, { kind: 'short-ack', seq, wantsPing: !isAgreed });
    if (isAgreed) this.#sync.agreed(now);
  }

  /**
   * True if the sender should start a full sync: this node lacks its current identity, or knows a later start with
   * its id.
   */
  #isStranger(sender: Identity): boolean {
    const record = this.#roster.get(sender.id);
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
    if (this.#relays.acked(seq, sender)) return;
    if (this.#leaving) return this.#goodbyeHeard(this.#leaving, seq, sender.id, now);
    this.#refusals.acked(seq);
    const newcomer = this.#newcomers.answered(seq, sender.id, now);
    if (newcomer) this.#judgement.welcome(newcomer, now);
    const isAnswer = newcomer !== undefined || this.#prober.isAbout(seq, sender.id);
    this.#prober.acked(seq, sender.id, 'acked', now);
    if (!isAnswer) return;
    this.#judgement.clearSuspicion(sender.id);
    if (stranger || this.#isStranger(sender)) this.#sync.beginWithStranger(from, now);
  }

  #goodbyeHeard(leaving: Leaving, seq: number, by: NodeId, now: Instant): void {
    leaving.acked(seq, by);
    if (leaving.isOver(now)) this.#left(leaving);
  }

  // ── Streams ──────────────────────────────────────────────────────────────────────────────────────────────────────

  #onFrame(stream: StreamId, from: Address, bytes: Uint8Array, now: Instant): void {
    const conversation = this.#streams.get(stream);
    if (stream > 0 && !conversation) return;
    if (
      conversation?.purpose === 'inquiry' ||
      conversation?.purpose === 'namesake' ||
      conversation?.purpose === 'namesake-metadata'
    )
      return this.#answered(stream, conversation, from, bytes, now);
    if (!conversation && this.#context.phase === 'idle') return this.#declineFrame(stream, from, bytes, now);
    const packet = this.#decode(from, bytes, 'stream', conversation !== undefined, now);
    if (typeof packet === 'string') return this.#refuseFrame(stream, packet, now);
    this.#news.isPaused = conversation?.purpose === 'sync' && conversation.joining;
    this.#judgement.beginFrame();
    // Claims beyond one step of a full sync were not requested.
    let askedFor = conversation?.purpose === 'sync' ? 2 * this.#context.options.syncEntriesMax : 0;
    for (const message of packet.messages)
      if (message.kind === 'claim')
        this.#hear(message, message.id === packet.from.id || askedFor-- > 0 ? 'first-hand' : 'sync', now);
    if (conversation) this.#goOn(stream, conversation, packet, now);
    else this.#serve(stream, packet, from, now);
    this.#news.isPaused = false;
    this.#judgement.endFrame();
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
    const outcome = decodePacket(bytes, this.#cluster.header, 'stream', this.#limits);
    if (outcome.kind === 'packet') {
      this.#streams.end(stream);
      return this.#inquiry.heard(conversation, outcome.packet, now);
    }
    this.#context.reject(outcome.reason, from);
    this.#closeStream(stream);
    this.#streamOver(stream, outcome.reason, now);
  }

  /** A node that has not joined serves no stream. It lets a joining peer tell that from a wrong cluster name. */
  #declineFrame(stream: StreamId, from: Address, bytes: Uint8Array, now: Instant): void {
    const outcome = decodePacket(bytes, this.#cluster.header, 'stream', this.#limits);
    const reason = outcome.kind === 'packet' ? 'not-joined' : outcome.reason;
    this.#context.reject(reason, from);
    if (outcome.kind === 'packet' && outcome.packet.messages.some(({ kind }) => kind === 'sync-buckets'))
      this.#writer.sendEmptyFrame(stream);
    this.#refuseFrame(stream, reason, now);
  }

  #refuseFrame(stream: StreamId, reason: Rejection, now: Instant): void {
    // The header alone shows a node of another cluster or version what it has reached, so that its join fails with a
    // clear reason.
    const isStranger = reason === 'other-cluster' || reason === 'other-cluster-id' || reason === 'other-version';
    if (isStranger && !this.#streams.get(stream))
      this.#context.emit({ kind: 'send-stream', stream, bytes: this.#cluster.header });
    this.#closeStream(stream);
    this.#streamOver(stream, reason, now);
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
        case 'message':
          return this.#userMessages.hearFrame(stream, packet.from, message, from);
        case 'sync-buckets':
          return this.#sync.serveBuckets(stream, packet, message.fingerprints, now);
        case 'sync-wants':
          return this.#sync.serveWants(stream, packet.from.id, message.ids, now);
        case 'metadata-pull':
          return this.#pulls.serve(stream, message);
        default:
          this.#context.reject('misplaced', from);
          return this.#closeStream(stream);
      }
    }
    // The frame contains no request that this node answers.
    this.#closeStream(stream);
  }

  #servePing(
    stream: StreamId,
    ping: Extract<WireMessage, { kind: 'ping' }>,
    sender: Identity,
    from: Address,
    now: Instant,
  ): void {
    if (ping.target === this.#id)
      return this.#writer.sendFrame(stream, [
        encodeMessage({ kind: 'ack', seq: ping.seq, unknownSender: this.#isStranger(sender) }),
        ...this.#judgement.claimAgainst(sender.id, now),
      ]);
    this.#context.reject('misdirected', from);
    this.#closeStream(stream);
  }

  /** Handles a frame on a stream that this node opened. */
  #goOn(stream: StreamId, conversation: StreamPurpose, { from, messages }: Packet, now: Instant): void {
    const message = messages.find(({ kind }) => kind !== 'claim' && kind !== 'cluster-id');
    switch (conversation.purpose) {
      case 'sync':
        if (message?.kind === 'sync-digest') return this.#sync.compare(stream, conversation, from, message, now);
        if (message?.kind === 'sync-done') return this.#sync.done(stream, conversation, from.id, now);
        this.#closeStream(stream);
        return this.#streamOver(stream, messages.length === 0 ? 'not-joined' : 'an unexpected answer', now);
      case 'probe':
        this.#streams.end(stream);
        if (this.#leaving && message?.kind === 'ack')
          return this.#goodbyeHeard(this.#leaving, message.seq, from.id, now);
        if (message?.kind === 'ack' && message.seq === conversation.seq && this.#prober.isAbout(message.seq, from.id)) {
          this.#prober.acked(conversation.seq, from.id, 'acked-by-stream', now);
          this.#judgement.clearSuspicion(from.id);
        }
        return;
      case 'verify':
        this.#streams.end(stream);
        if (
          message?.kind === 'ack' &&
          message.seq === conversation.seq &&
          this.#own.isSupersededBy(conversation.claim, from)
        )
          return this.#superseded(from.generation, conversation.to);
        return this.#own.raiseIncarnationAbove(conversation.claim, now);
      case 'metadata':
        this.#streams.end(stream);
        if (message?.kind === 'metadata' && from.id === conversation.id) this.#pulls.pulled(from.id, message);
        return;
      case 'inquiry':
      case 'namesake':
      case 'namesake-metadata':
        // Handled by `#answered`, before any claim is processed.
        return;
      case 'message':
        this.#streams.end(stream);
        return message?.kind === 'received'
          ? this.#context.complete(conversation.request)
          : this.#context.refuse(conversation.request, 'unavailable', 'the peer sent an unexpected response');
      default:
        return unreachable(conversation);
    }
  }

  #superseded(generation: number, address: Address): void {
    this.#context.emit(withEpoch({ kind: 'superseded' as const, generation, address }));
    this.#silence('superseded', `a newer process runs as ${this.#id}`);
  }

  #closeStream(stream: StreamId): void {
    this.#context.emit({ kind: 'close-stream', stream });
  }

  #streamLate(stream: StreamId, now: Instant): void {
    this.#closeStream(stream);
    this.#streamOver(stream, `no response within ${this.#context.options.streamTimeoutMs} ms`, now);
  }

  /** Handles a stream of this node that ended before it served its purpose. */
  #streamOver(stream: StreamId, reason: string, now: Instant): void {
    const conversation = this.#streams.over(stream);
    switch (conversation?.purpose) {
      case undefined:
        return;
      case 'sync':
        return this.#joining.contacted(conversation.to, reason);
      case 'verify':
        return this.#own.raiseIncarnationAbove(conversation.claim, now);
      case 'message':
        return this.#context.refuse(conversation.request, 'unavailable', `the message was not acknowledged: ${reason}`);
      case 'inquiry':
      case 'namesake':
      case 'namesake-metadata':
        return this.#inquiry.over(conversation, reason);
      case 'probe':
        this.#leaving?.streamFailed(conversation.seq, reason);
        this.#refusals.streamFailed(conversation.seq, reason, now);
        return this.#prober.streamFailed(conversation.seq);
      // Metadata is pulled again later.
      case 'metadata':
        return;
      default:
        return unreachable(conversation);
    }
  }

  // ── Recovery from isolation ──────────────────────────────────────────────────────────────────────────────────────

  #contactTheMissing(now: Instant): void {
    const {
      options: { reconnectMs: contactMs },
      phase,
      random,
    } = this.#context;
    this.#contactAt = plusMs(now, (0.5 + random.float()) * (this.#isolated ? contactMs / 2 : contactMs));
    if (phase !== 'joined') return;
    const address = this.#contacts.choose(this.#roster.table, random);
    if (address !== undefined) this.#sync.begin(address, false, now);
  }

  #nextSeedRound(now: Instant): void {
    this.#contactSeeds(this.#seeds.nextRound(now), now);
    if (this.#context.phase === 'joined') this.#context.emit({ kind: 'resolve-seeds' });
  }

  /** However fast the seeds change, they leave streams for the probes. */
  #contactSeeds(seeds: readonly Address[], now: Instant): void {
    if (this.#context.phase !== 'joined') return;
    for (const seed of seeds) if (this.#streams.count('sync') < 2 * seedsPerJoin) this.#sync.begin(seed, false, now);
  }

  #noticeIsolation(): void {
    if (this.#context.phase !== 'joined') return;
    const alone = this.#roster.table.reachable.size === 0;
    if (alone === this.#isolated) return;
    // A node that is alone from the start, without seeds to look for, is not isolated.
    if (
      alone &&
      (this.#joining.isUnderWay || (this.#seeds.missing.length === 0 && this.#roster.table.tombstones.size === 0))
    )
      return;
    this.#isolated = alone;
    // Conclusions that this node drew while it was isolated are probably wrong. They must not be the first gossip
    // that other members receive from it, because those members would declare each other dead.
    if (alone) this.#news.keepOnly(this.#id);
    this.#context.emit({ kind: alone ? 'isolated' : 'rejoined' });
  }

  #forgetOnDemand(request: RequestId, id: NodeId, now: Instant): void {
    const record = this.#roster.get(id);
    if (!record || id === this.#id || isReachable(record.member))
      return this.#context.refuse(request, 'invalid_argument', `${id} is not a dead or left member`);
    if (record.member.state === 'dead') this.#judgement.markLeft(record, now);
    this.#context.complete(request);
  }

  // ── Event-loop delay ─────────────────────────────────────────────────────────────────────────────────────────────

  /** A long overdue wake shows that the process could not run, whatever the current event is. */
  #noticeStall(now: Instant): void {
    const due = this.nextWake();
    if (due === undefined) return;
    const lateMs = msBetween(later(due, this.#lastHandled), now);
    if (lateMs > this.#context.options.stallMs) this.#stalled(lateMs, now);
  }

  #stalled(ms: number, now: Instant): void {
    if (!this.#context.isActive) return;
    this.#context.stats.stalls++;
    this.#context.adjustHealth(stallWeight(ms, this.#context.options.timeoutMs));
    this.#stalls.stalled(ms, now);
    this.#own.stalled(ms, now);
  }

  /** The sockets are drained. The time in which this node could not receive is added to all deadlines. */
  #judgeAgain(now: Instant): void {
    const lostMs = this.#stalls.release(now);
    if (lostMs === 0) return;
    this.#suspicions.postpone(lostMs);
    this.#relays.postpone(lostMs);
    this.#streams.postpone(lostMs);
    this.#prober.extendDeadline(now);
  }
}

/** The initial view: only this node. */
function rosterOf(context: SwimContext, { address, metadata }: SwimSelf, identity: Identity): VersionedMembers {
  const roster = new VersionedMembers(context, identity.id);
  const own = metadata && metadata.length > 0 ? ownMetadata(1, metadata) : noMetadata;
  roster.table.put({
    member: { ...identity, address, state: 'alive', metadata: own },
    by: undefined,
    since: instant(0),
    agedMs: 0,
    metadataHash: metadataHash(own.bytes),
  });
  return roster;
}
