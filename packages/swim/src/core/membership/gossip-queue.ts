import { instant, plusMs, type Instant, type NodeId, type Random } from '@engram/kernel';
import { later } from '../instants.js';
import { bytesOf, type PiggybackSource } from '../transport/packet-writer.js';
import { retransmitLimit, PiggybackQueue } from './piggyback-queue.js';
import type { VersionedMembers } from './versioned-members.js';
import { ProbeOrder } from './probe-order.js';
import type { SwimContext } from '../swim-context.js';

/** For each of this many queued broadcasts, an interval has `gossipTo` further targets. */
const broadcastsPerFanOut = 16;
const furtherFanOutsMax = 15;

/**
 * Claims about members and broadcasts that must spread to all members. They are piggybacked on probes and answers,
 * and sent in datagrams of their own every `gossipMs` while the queue is not empty.
 */
export class GossipQueue implements PiggybackSource {
  readonly #context: SwimContext;
  readonly #roster: VersionedMembers;
  readonly #claims = new PiggybackQueue<NodeId>();
  readonly #broadcasts = new PiggybackQueue<string>();
  readonly #rounds: ProbeOrder;
  #gossipAt: Instant | undefined;
  #gossipedAt = instant(0);
  /** True while this node processes a seed's answer to its join. The other members know these claims already. */
  isPaused = false;

  constructor(context: SwimContext, roster: VersionedMembers, random: Random) {
    this.#context = context;
    this.#roster = roster;
    this.#rounds = new ProbeOrder(random);
  }

  get claimsQueued(): number {
    return this.#claims.size;
  }
  get broadcastsQueued(): number {
    return this.#broadcasts.size;
  }
  get isEmpty(): boolean {
    return this.#claims.size + this.#broadcasts.size === 0;
  }
  /** Undefined while there is nothing to send. */
  get gossipAt(): Instant | undefined {
    return this.#gossipAt;
  }

  /** Puts the current claim about a member at the front of the queue. */
  enqueue(id: NodeId, now: Instant): void {
    if (!this.#context.isActive) return;
    const self = this.#roster.self.member.id;
    if (this.isPaused && id !== self) return;
    this.#claims.put(id, this.#roster.claimBytes(id, now));
    this.#gossipSoon(now);
  }

  /**
   * Queues the claim unless it is queued already, so that a member that is behind does not move old claims ahead of
   * new ones.
   */
  enqueueIfAbsent(id: NodeId, now: Instant): void {
    if (!this.#claims.has(id)) this.enqueue(id, now);
  }

  /** Queues one message for all members, under a unique key. */
  broadcast(key: string, message: Uint8Array, now: Instant): void {
    this.#broadcasts.put(key, message);
    this.#gossipSoon(now);
  }

  hasBroadcast(key: string): boolean {
    return this.#broadcasts.has(key);
  }

  dropMostTravelledBroadcast(): void {
    this.#broadcasts.dropMostTransmitted();
  }

  /** Adds a target of gossip. */
  add(id: NodeId): void {
    this.#rounds.add(id);
  }

  /** Removes a target of gossip. */
  remove(id: NodeId): void {
    this.#rounds.remove(id);
  }

  forget(id: NodeId): void {
    this.#claims.delete(id);
    this.#rounds.remove(id);
  }

  keepOnly(id: NodeId): void {
    this.#claims.keepOnly(id);
  }

  clear(): void {
    this.#gossipAt = undefined;
    this.#claims.clear();
    this.#broadcasts.clear();
  }

  /** The targets of this interval. Each of them receives the result of one `take`. */
  nextTargets(now: Instant): ReadonlySet<NodeId> {
    this.#gossipedAt = now;
    const listeners = new Set<NodeId>();
    for (let i = 0; i < Math.min(this.#context.options.gossipTo, this.#rounds.size); i++)
      listeners.add(this.#rounds.next() as NodeId);
    return listeners;
  }

  /**
   * Further datagrams of this interval, so that a backlog of broadcasts is sent faster. They carry no claims, whose
   * transmissions must stay spread over time.
   */
  takeBacklog(room: number): readonly { readonly to: NodeId; readonly messages: readonly Uint8Array[] }[] {
    const fanOuts = Math.min(furtherFanOutsMax, Math.floor(this.#broadcasts.size / broadcastsPerFanOut));
    return Array.from({ length: this.#rounds.size > 0 ? fanOuts * this.#context.options.gossipTo : 0 }, () => ({
      to: this.#rounds.next() as NodeId,
      messages: this.#takeBroadcasts(room),
    }));
  }

  /** Must be called after sending to the targets. */
  planNextGossip(now: Instant): void {
    const isMore = !this.isEmpty && this.#roster.table.reachable.size > 0;
    this.#gossipAt = isMore ? plusMs(now, this.#context.options.gossipMs) : undefined;
  }

  /** Claims come first, but waiting broadcasts always get a quarter of the room, so that neither starves the other. */
  take(room: number): Uint8Array[] {
    const claims = this.#claims.take(this.#broadcasts.size > 0 ? Math.floor(room * 0.75) : room, this.#rides);
    return [...claims, ...this.#takeBroadcasts(room - bytesOf(claims))];
  }

  /** Full syncs repair missed claims, but nothing repairs a missed broadcast, so it is transmitted twice as often. */
  #takeBroadcasts(room: number): Uint8Array[] {
    return this.#broadcasts.take(room, 2 * this.#rides);
  }

  get #rides(): number {
    return retransmitLimit(this.#roster.reachableCount, this.#context.options.retransmitMult);
  }

  #gossipSoon(now: Instant): void {
    const { gossipMs } = this.#context.options;
    // Wait a tenth of an interval to collect the messages of one burst.
    this.#gossipAt ??= later(plusMs(now, gossipMs / 10), plusMs(this.#gossipedAt, gossipMs));
  }
}
