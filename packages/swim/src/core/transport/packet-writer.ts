import type { NodeId } from '@engram/kernel';
import type { ClusterIdentity } from '../membership/cluster-identity.js';
import { assemblePacket, encodeMessage, encodeSender, encodeTerms, packetOverhead } from './codec.js';
import { ownTerms } from './terms.js';
import type { Terms } from './wire.js';
import type { Address, Identity } from '../membership/member.js';
import type { StreamId } from '../messages.js';
import { encodeShortProbe, shortName, type ShortProbe } from '../membership/short-probe.js';
import type { VersionedMembers } from '../membership/versioned-members.js';
import type { SwimContext } from '../swim-context.js';

/** Messages that are piggybacked on datagrams with free room; see `GossipQueue`. */
export interface PiggybackSource {
  readonly isEmpty: boolean;
  take(room: number): readonly Uint8Array[];
}

/** Creates the packets of this node: the sender, the messages, and gossip in the remaining room. */
export class PacketWriter {
  /** The terms in the latest frame that was received. Every frame but the first of a stream responds to that one. */
  askerTerms: Terms | undefined;
  readonly #context: SwimContext;
  readonly #cluster: ClusterIdentity;
  readonly #roster: VersionedMembers;
  readonly #riding: PiggybackSource;
  /** This node's encoded identity, with which every packet begins. */
  #sender: Uint8Array;

  constructor(
    context: SwimContext,
    cluster: ClusterIdentity,
    roster: VersionedMembers,
    self: Identity,
    riding: PiggybackSource,
  ) {
    this.#context = context;
    this.#cluster = cluster;
    this.#roster = roster;
    this.#sender = encodeSender(self);
    this.#riding = riding;
  }

  setSender(self: Identity): void {
    this.#sender = encodeSender(self);
  }

  /** Bytes that one datagram has for messages. */
  get room(): number {
    const { datagramBytesMax, datagramOverheadBytes } = this.#context.options;
    return datagramBytesMax - datagramOverheadBytes - packetOverhead(this.#sender);
  }

  /**
   * The size limit of an answer. A member that has answered this node from that address may receive whole datagrams.
   * Any other address receives no more bytes than it sent.
   */
  budget(id: NodeId, from: Address, askedBytes: number): number {
    const isProven = this.#roster.table.isProven(id) && this.#roster.known(id).member.address === from;
    return isProven ? this.room + packetOverhead(this.#sender) : askedBytes;
  }

  ping(seq: number, target: NodeId): Uint8Array {
    return encodeMessage({ kind: 'ping', seq, target, view: this.#roster.table.fingerprint });
  }

  /** Whether a ping or an ack of this node would carry nothing else. */
  get hasNoNews(): boolean {
    return this.#riding.isEmpty && this.#roster.table.counts.suspect === 0;
  }

  sendShortPing(to: Address, seq: number, id: NodeId): void {
    const target = shortName(id, this.#cluster.header);
    this.sendShort(to, { kind: 'short-ping', seq, target, view: this.#roster.table.fingerprint });
  }

  sendShort(to: Address, probe: ShortProbe): void {
    this.#sendDatagram(to, encodeShortProbe(probe));
  }

  /** Sends the messages, with as much gossip as fits. */
  sendWithNews(to: Address, messages: readonly Uint8Array[]): void {
    this.#send(to, [...messages, ...this.#riding.take(this.room - bytesOf(messages))]);
  }

  /** Sends only these messages. Does nothing if there are none. */
  send(to: Address, messages: readonly Uint8Array[]): void {
    if (messages.length > 0) this.#send(to, messages);
  }

  /**
   * Sends the answer, then the messages of `first` that fit, then gossip. Sends nothing if the answer exceeds the
   * budget. An answer offers short probes.
   */
  answer(to: Address, answer: Uint8Array, first: readonly Uint8Array[], budget: number): void {
    const room = Math.min(this.room, budget - packetOverhead(this.#sender));
    if (answer.length > room) return this.#context.count('unproven');
    const messages = [answer];
    for (const message of first) if (bytesOf(messages) + message.length <= room) messages.push(message);
    messages.push(...this.#riding.take(room - bytesOf(messages)));
    this.#sendDatagram(to, assemblePacket(this.#cluster.header, this.#sender, messages, true));
  }

  sendFrame(stream: StreamId, messages: readonly Uint8Array[]): void {
    this.#respond(stream, [...this.#cluster.clusterIdMessage, ...messages]);
  }

  /** A refusal. It has no messages, so the peer learns neither members nor a cluster id. */
  sendEmptyFrame(stream: StreamId): void {
    this.#respond(stream, []);
  }

  /** The first frame of a stream. Any release may run at its address. It has the full cluster id, if that is known. */
  frame(messages: readonly Uint8Array[]): Uint8Array {
    const terms = encodeTerms(ownTerms(this.#context.options), false);
    return this.#frame([...this.#cluster.clusterIdMessage, ...messages, terms]);
  }

  #respond(stream: StreamId, messages: readonly Uint8Array[]): void {
    const terms = this.askerTerms ? [encodeTerms(ownTerms(this.#context.options), true)] : [];
    this.#context.emit({ kind: 'send-stream', stream, bytes: this.#frame([...messages, ...terms]) });
  }

  #send(to: Address, messages: readonly Uint8Array[]): void {
    this.#sendDatagram(to, assemblePacket(this.#cluster.header, this.#sender, messages));
  }

  #sendDatagram(to: Address, bytes: Uint8Array): void {
    this.#context.stats.datagramsSent++;
    this.#context.emit({ kind: 'send-datagram', to, bytes });
  }

  #frame(messages: readonly Uint8Array[]): Uint8Array {
    return assemblePacket(this.#cluster.header, this.#sender, messages, true);
  }
}

export function bytesOf(messages: readonly Uint8Array[]): number {
  return messages.reduce((sum, message) => sum + message.length, 0);
}
