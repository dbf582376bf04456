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
import { assert } from '@engram/kernel/internal/core';
import { earliest } from '@engram/kernel/internal/timing';
import { Deadlines } from '../deadlines.js';
import type { Member } from '../membership/member.js';
import type { SwimCore } from '../swim.js';
import { payloadBytesMax } from '../transport/terms.js';
import { BroadcastLog, clockMs } from './broadcast-log.js';
import { BroadcastStore, type Delivery } from './broadcast-store.js';
import { GossipCursors } from './gossip-cursors.js';
import { Handover } from './handover.js';
import type { Link, Peer } from './link.js';
import { Links } from './links.js';
import { exceeds, withOmissions } from './omissions.js';
import { Repairs } from './repairs.js';
import { ringSize } from './ring.js';
import { askLater, type Broadcast, type Limit, type Segment, type Status, type UpdateResponse } from './update.js';

export type BroadcastCoreEvent =
  | ({ readonly kind: 'broadcast' } & Broadcast)
  /** Causes `deliver`. `at` is when the update arrived. */
  | { readonly kind: 'update-received'; readonly segments: readonly Segment[]; readonly at: Instant }
  /** Every `send-update` ends with this event. */
  | ({ readonly kind: 'update-finished'; readonly id: number } & UpdateResponse)
  | { readonly kind: 'member-changed'; readonly member: Member; readonly isForgotten: boolean }
  /** This node is about to leave; see `isHandedOver`. It seeks a successor from `seekAt` on. */
  | { readonly kind: 'leaving'; readonly seekAt: Instant }
  | { readonly kind: 'left' };

export type BroadcastEffect =
  | { readonly kind: 'send-update'; readonly id: number; readonly to: NodeId; readonly segments: readonly Segment[] }
  /** A member does not get a broadcast because of its size. */
  | ({ readonly kind: 'withheld'; readonly origin: NodeId; readonly to: NodeId; readonly bytes: number } & Limit)
  /** `ends` is the response to the update. */
  | { readonly kind: 'deliver'; readonly deliveries: readonly Delivery[]; readonly ends: readonly number[] }
  /** `number` is the same at every member that copies this broadcast. */
  | ({ readonly kind: 'gossip-copy'; readonly origin: NodeId; readonly number: number } & Broadcast);

export interface BroadcastLimits {
  /** How many of the next members on the ring are all links. Up to this many others get a broadcast from its sender. */
  readonly nearest: number;
  /** How much memory the broadcasts of all senders may take, and for how long. */
  readonly keptBytesMax: number;
  readonly keptMs: number;
  /** New broadcasts wait while most links are this far behind. */
  readonly aheadBytesMax: number;
}

export const broadcastLimits: BroadcastLimits = {
  nearest: 32,
  keptBytesMax: 64 * 2 ** 20,
  keptMs: 60_000,
  aheadBytesMax: 2 ** 20,
};

/** A newcomer gets this much of what was sent before its join, so that it can repair members that were away. */
const newcomerBytesMax = 2 ** 16;
const callBytesMax = 262_144;
/** The pause between two rounds, for each link. A higher rate makes updates larger instead of more frequent. */
const roundMsPerLink = 0.25;
/** The news of a join reaches all members within this many intervals of gossip. */
const joinGossips = 10;

interface Call {
  readonly link: Link;
  readonly at: Instant;
  readonly logs: readonly BroadcastLog[];
  readonly isBackfill: boolean;
}

type Membership = Pick<SwimCore, 'phase' | 'options' | 'self' | 'stats' | 'joinedAt' | 'isJoining' | 'stateAgeMs'>;

/**
 * Replicates the log of each sender to all members. New entries go down a tree (see `ring.ts`), which is fast, but
 * misses members while views differ or a member fails.
 *
 * The promise rests on one invariant: whatever this node has of a log, each of its neighbours on the ring has confirmed,
 * is owed, or will be asked about by `Repairs`. So what one member has reaches all, as entries or as a reported gap.
 * A newcomer skips most of what was sent before its join. While others keep that, its two sides are neighbours too.
 */
export class BroadcastCore implements Core<BroadcastCoreEvent, BroadcastEffect> {
  readonly #membership: Membership;
  readonly #limits: BroadcastLimits;
  readonly #store: BroadcastStore;
  readonly #links: Links;
  readonly #repairs: Repairs;
  readonly #calls = new Map<number, Call>();
  readonly #retries = new Deadlines<Link>();
  /** The links that may have something to send at the end of this event. */
  readonly #ready = new Set<Link>();
  /** The logs that the next round passes on, each with its first new entry. */
  readonly #fresh = new Map<BroadcastLog, number>();
  /** Present while this node leaves. */
  #handover: Handover | undefined;
  #roundAt = instant(0);
  #expiryAt: Instant | undefined;
  #nextId = 1;
  #effects: BroadcastEffect[] = [];

  constructor(membership: Membership, random: Random, limits: BroadcastLimits = broadcastLimits) {
    const { options } = membership;
    const own = new BroadcastLog(membership.self().id, random.uint32() * 2 ** 20 + random.below(2 ** 20));
    own.arc = ringSize;
    own.sharedEnd = 0;
    this.#membership = membership;
    this.#limits = limits;
    this.#store = new BroadcastStore(own, {
      bytesMax: limits.keptBytesMax,
      sendersMax: options.membersMax,
      keptMs: limits.keptMs,
    });
    this.#links = new Links(own.origin, limits.nearest);
    this.#repairs = new Repairs(options.periodMs);
  }

  /** How many broadcasts of this node the slowest link has not confirmed. */
  get queued(): number {
    const { first, end } = this.#store.own;
    return end - Math.max(first, Math.min(end, ...this.#links.branches.map((link) => this.#ownCursor(link))));
  }

  /** The members that get this node's broadcasts from the node itself. */
  receivers(): NodeId[] {
    // The links are chosen only once there is a broadcast. Until then, no change of them owes anything.
    if (this.#store.isUnused) this.#links.refresh();
    return this.#links.branches.map(({ peer }) => peer.name);
  }

  /** A link that is known to get broadcasts only by gossip. */
  get gossipingMember(): NodeId | undefined {
    return this.#links.branches.find(({ peer }) => peer.gossip)?.peer.name;
  }

  /** Whether this node, after `leaving`, may end without the loss of a broadcast. */
  get isHandedOver(): boolean {
    return !this.#fresh.has(this.#store.own) && (this.#handover?.isComplete ?? true);
  }

  /** Whether a leave has run out of patience. Each further broadcast would prolong it. */
  get isSeekingSuccessor(): boolean {
    return this.#handover?.isSeeking ?? false;
  }

  status(now: Instant): Status {
    const joinedAgoMs = msBetween(this.#membership.joinedAt, now);
    return { joinedAgoMs, isPartial: this.#store.isPartial(clockMs(now)), isLeaving: this.#handover !== undefined };
  }

  /** The faster half of the responsive links sets the pace. Other links do so only if none is responsive. */
  hasRoom(now: Instant): boolean {
    const { own } = this.#store;
    const { aheadBytesMax } = this.#limits;
    if (own.bytes < aheadBytesMax) return true;
    const { periodMs } = this.#membership.options;
    const all = this.#links.branches;
    const responsive = all.filter((link) => !link.peer.gossip && link.isResponsive(now, periodMs));
    const pacers = responsive.length > 0 ? responsive : all;
    return 2 * pacers.filter((link) => own.bytesFrom(this.#ownCursor(link)) < aheadBytesMax).length >= pacers.length;
  }

  handle(event: BroadcastCoreEvent | Wake, now: Instant): readonly BroadcastEffect[] {
    this.#absorb(event, now);
    if (!this.#store.isUnused) this.#proceed(now);
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  nextWake(): Instant | undefined {
    const { dueMs } = this.#repairs;
    const repairAt = dueMs === Infinity ? undefined : plusMs(instant(0), Math.ceil(dueMs));
    const roundAt = this.#fresh.size > 0 ? this.#roundAt : undefined;
    const handoverAt = this.#store.isUnused ? undefined : this.#handover?.nextDeadline;
    return earliest(this.#retries.next, roundAt, repairAt, this.#expiryAt, handoverAt);
  }

  #absorb(event: BroadcastCoreEvent | Wake, now: Instant): void {
    switch (event.kind) {
      case 'broadcast':
        this.#store.appendOwn(event, clockMs(now));
        return this.#grew(this.#store.own, this.#store.own.end - 1);
      case 'update-received':
        return this.#receive(event.segments, event.at, now);
      case 'update-finished':
        return this.#finishUpdate(this.#takeCall(event.id), event, now);
      case 'member-changed':
        return this.#memberChanged(event.member, event.isForgotten, now);
      case 'leaving':
        return this.#beginHandover(event.seekAt, now);
      case 'left':
        this.#handover = undefined;
        return;
      case 'wake':
        return this.#wake(now);
      default:
        return unreachable(event);
    }
  }

  #memberChanged(member: Member, isForgotten: boolean, now: Instant): void {
    if (member.id === this.#store.own.origin) return;
    this.#links.memberChanged(member, isForgotten, this.#membership.stateAgeMs(member.id, now), now);
  }

  #beginHandover(seekAt: Instant, now: Instant): void {
    const { own, filled } = this.#store;
    this.#handover = new Handover(
      own,
      [...filled, ...this.#store.skipped(clockMs(now))],
      this.#links,
      seekAt,
      clockMs(now) - this.#limits.keptMs,
    );
    this.#askNeighbours(this.#repairs.takeAll());
  }

  #receive(segments: readonly Segment[], at: Instant, now: Instant): void {
    const joinedMs = clockMs(this.#membership.joinedAt);
    const deliveries: Delivery[][] = [];
    const ends: number[] = [];
    for (const segment of segments) {
      if (segment.isBackfill) {
        ends.push(this.#receiveBackfill(segment, at));
        continue;
      }
      const endBefore = this.#store.find(segment)?.end ?? 0;
      deliveries.push(this.#store.accept(segment, clockMs(at), joinedMs));
      const log = this.#store.find(segment);
      ends.push(log ? this.#responseTo(segment, log, now) : 0);
      if (!log || log === this.#store.own) continue;
      if (segment.arc !== undefined && segment.arc !== log.arc) {
        log.arc = segment.arc;
        this.#passOn(log, endBefore);
      }
      if (segment.arc !== undefined) this.#expectMore(log, segment, at, now);
      if (log.end > endBefore) this.#grew(log, endBefore);
    }
    this.#effects.push({ kind: 'deliver', deliveries: deliveries.flat(), ends });
  }

  /** Returns where the log begins. The members that lack its new entries need not be neighbours. */
  #receiveBackfill(segment: Segment, at: Instant): number {
    const log = this.#store.find(segment);
    if (!log) return 0;
    const firstBefore = log.first;
    this.#store.backfill(log, segment, clockMs(at));
    if (log.first < firstBefore) for (const link of this.#links.all) if (!link.peer.gossip) this.#ask(link, log);
    return log.first;
  }

  /**
   * An overloaded member must not get everything from its neighbours too. So the later the tree brings a log, the
   * longer it may take for the next segment.
   */
  #expectMore(log: BroadcastLog, { first, entries }: Segment, at: Instant, now: Instant): void {
    if (entries.length === 0 || first > log.end) return;
    const lateMs = Math.min(entries[0]!.ageMs + msBetween(at, now), this.#limits.keptMs / 8);
    log.fedUntilMs = clockMs(now) + this.#membership.options.periodMs + 2 * lateMs;
  }

  #responseTo({ arc, first, entries }: Segment, log: BroadcastLog, now: Instant): number {
    const isRepair = arc === undefined && (entries.length > 0 || first > log.end);
    return isRepair && clockMs(now) < log.fedUntilMs ? askLater(log.end) : log.end;
  }

  #grew(log: BroadcastLog, from: number): void {
    this.#repairs.grew(log, from);
    this.#passOn(log, from);
  }

  #passOn(log: BroadcastLog, from: number): void {
    if (!this.#fresh.has(log)) this.#fresh.set(log, from);
  }

  #wake(now: Instant): void {
    if (this.#expiryAt !== undefined && this.#expiryAt <= now) {
      this.#store.dropOlderThan(clockMs(now) - this.#limits.keptMs);
      this.#expiryAt = undefined;
    }
    // Only a wake copies to gossip, because only then does the size of the gossip queue include all earlier copies.
    const copied = new Set<Broadcast>();
    for (const link of this.#retries.due(now)) {
      if (link.peer.gossip) this.#copyToGossip(link, link.peer.gossip, copied, now);
      else this.#ready.add(link);
    }
  }

  /** Ends every event: turns what is due into debts of links, and lets the links send. */
  #proceed(now: Instant): void {
    if (this.#store.filled.size > 0) this.#expiryAt ??= plusMs(now, this.#limits.keptMs / 16);
    if (this.#repairs.dueMs <= clockMs(now)) this.#askNeighbours(this.#repairs.takeDue(clockMs(now)));
    const changes = this.#links.refresh();
    if (this.#fresh.size > 0 && this.#roundAt <= now) this.#startRound(now);
    for (const link of changes?.branches ?? []) this.#askBranch(link);
    for (const link of changes?.neighbours ?? []) this.#askNewNeighbour(link, now);
    this.#seekSuccessor(now);
    // A node that has left keeps its debts for its next join.
    if (this.#membership.phase !== 'joined') return;
    for (const link of this.#ready) this.#send(link, now);
    this.#ready.clear();
  }

  #seekSuccessor(now: Instant): void {
    const handover = this.#handover;
    if (!handover) return;
    const { own } = this.#store;
    for (const link of handover.takeCandidates(this.#fresh.get(own) ?? own.end, now))
      for (const [log, end] of handover.ends) this.#owe(link, log, end, end);
    const heir = handover.chooseHeir(now, this.#membership.options.periodMs);
    if (heir) this.#ready.add(heir);
    for (const [link, logs] of handover.takeAbandoned()) this.#reportGaps(link, logs);
  }

  /** What this node has skipped counts as dropped, so the link gets a gap and then the entries after it. */
  #reportGaps(link: Link, logs: Iterable<BroadcastLog>): void {
    for (const log of logs) {
      log.skippedUntilMs = -Infinity;
      this.#ask(link, log);
    }
  }

  #startRound(now: Instant): void {
    const { own } = this.#store;
    if (this.#hasNobodyToRepair(now)) own.sharedEnd = own.end;
    const busy = new Set<Link>();
    for (const [log, from] of this.#fresh) {
      for (const link of this.#links.branches) {
        if (!link.carries(log)) break;
        this.#owe(link, log, from, log.end);
        busy.add(link);
      }
    }
    this.#fresh.clear();
    this.#roundAt = plusMs(now, roundMsPerLink * busy.size);
  }

  /** A newcomer then needs no copy. Members that a join has yet to find count, and so do those that may only be cut off. */
  #hasNobodyToRepair(now: Instant): boolean {
    if (this.#membership.isJoining || !this.#links.branches.every(({ peer }) => peer.gossip)) return false;
    return this.#links.deadSince(clockMs(now) - this.#limits.keptMs).length === 0;
  }

  #askBranch(link: Link): void {
    for (const log of [...this.#store.filled, this.#store.own])
      if (link.carries(log) || (log.isBackfilled && !link.peer.gossip)) this.#ask(link, log);
  }

  /** The neighbour may have been away for as long as a dead member is remembered. */
  #askNewNeighbour(link: Link, now: Instant): void {
    for (const log of this.#store.activeSince(clockMs(now) - this.#membership.options.deadMs)) this.#ask(link, log);
  }

  #askNeighbours(goals: ReadonlyMap<BroadcastLog, number>): void {
    for (const link of this.#links.neighbours) for (const [log, goal] of goals) this.#owe(link, log, goal, goal);
  }

  #ask(link: Link, log: BroadcastLog): void {
    if (log.end > 0) this.#owe(link, log, this.#fresh.get(log) ?? log.end, log.end);
  }

  #owe(link: Link, log: BroadcastLog, next: number, goal: number): void {
    link.owe(log, next, goal);
    this.#ready.add(link);
  }

  #send(link: Link, now: Instant): void {
    if (link.busySince !== undefined || !this.#links.has(link)) return;
    // A member of version 2 tells no limit, and may have the same low one as this node.
    const bytesMax = Math.min(
      callBytesMax,
      payloadBytesMax(this.#membership.options),
      link.limit?.bytesMax ?? Infinity,
    );
    const backfill = this.#handover?.nextBackfill(link, bytesMax, now);
    if (backfill) return this.#sendUpdate(link, backfill, true, now);
    if (link.debts.size === 0) return;
    if (link.retryAt > now) return this.#retries.set(link, link.retryAt);
    if (link.peer.gossip) return this.#retries.setIfEarlier(link, now);
    this.#store.own.version = this.#membership.self();
    const pastBytesMax = newcomerBytesMax / Math.max(1, this.#store.filled.size);
    this.#sendUpdate(link, link.nextUpdate(bytesMax, pastBytesMax, clockMs(now)), false, now);
  }

  #sendUpdate(link: Link, whole: ReadonlyMap<BroadcastLog, Segment>, isBackfill: boolean, now: Instant): void {
    const id = this.#nextId++;
    const to = link.peer.name;
    const segments: Segment[] = [];
    for (const [log, segment] of whole) {
      const large = link.limit && segment.entries.find((entry) => exceeds(link, entry));
      if (large)
        this.#effects.push({ kind: 'withheld', origin: log.origin, to, bytes: large.bytes.length, ...link.limit! });
      segments.push(withOmissions(link, log, segment));
    }
    link.busySince = now;
    this.#calls.set(id, { link, at: now, logs: [...whole.keys()], isBackfill });
    this.#effects.push({ kind: 'send-update', id, to, segments });
  }

  #takeCall(id: number): Call {
    const call = this.#calls.get(id);
    assert(call, 'a call finishes once', { id });
    this.#calls.delete(id);
    return call;
  }

  #finishUpdate(
    { link, at, logs, isBackfill }: Call,
    { result, status, isRefused, hasTerms = false, limit }: UpdateResponse,
    now: Instant,
  ): void {
    if (limit && limit.bytesMax < (link.limit?.bytesMax ?? Infinity)) {
      link.limit = limit;
      link.peer.hasTerms = hasTerms;
      link.busySince = undefined;
      this.#ready.add(link);
      return;
    }
    if (result === 'gossip') {
      const spreadMs = joinGossips * this.#membership.options.gossipMs;
      link.peer.gossip = new GossipCursors(clockMs(link.peer.knownSince) - spreadMs);
      // Repairs are only for members that can say what they lack.
      for (const log of link.debts.keys()) if (!link.carries(log)) link.debts.delete(log);
      this.#links.conditionChanged();
      return this.#finish(link, true, now);
    }
    const isConfirmed = status !== undefined && typeof result !== 'string' && result.length === logs.length;
    if (!isConfirmed) {
      // An ordinary question takes the place of a backfill, so that the link is tried again.
      if (isBackfill) for (const log of logs) this.#ask(link, log);
      return this.#finish(link, false, now, isRefused);
    }
    link.peer.hasTerms = hasTerms;
    this.#learn(link.peer, status, at);
    for (const [index, log] of logs.entries()) {
      if (isBackfill) this.#handover?.backfilled(link, log, result[index]!);
      else this.#confirm(link, log, result[index]!, now);
    }
    if (!status.isLeaving && !this.#fresh.has(this.#store.own)) this.#handover?.stays(link);
    this.#finish(link, true, now);
  }

  #learn(peer: Peer, status: Status, askedAt: Instant): void {
    peer.joinedMs = Math.max(joinedMsOf(status, askedAt), peer.joinedMs ?? -Infinity);
    if (peer.isPartial !== status.isPartial) this.#links.conditionChanged();
    peer.isPartial = status.isPartial;
    peer.isLeaving = status.isLeaving;
  }

  #confirm(link: Link, log: BroadcastLog, response: number, now: Instant): void {
    const end = response < 0 ? askLater(response) : response;
    link.peer.confirmed.set(log, end);
    log.sharedEnd = Math.max(log.sharedEnd, end);
    if (link.needsSkipped(log, end, clockMs(now))) {
      this.#handover?.exclude(link, log);
      return this.#postpone(link, log, now);
    }
    // A node that leaves cannot ask later, and may be the only one that has these entries.
    if (response >= 0 || end < (this.#handover?.ends.get(log) ?? 0)) return link.confirm(log, end);
    // The link has become a branch for this log during the call. Its next segment is no repair.
    if (!link.carries(log)) this.#postpone(link, log, now);
  }

  #postpone(link: Link, log: BroadcastLog, now: Instant): void {
    this.#repairs.askAgain(log, link.debts.get(log)?.goal ?? log.end, clockMs(now));
    link.debts.delete(log);
  }

  #finish(link: Link, hasSucceeded: boolean, now: Instant, isRefused = false): void {
    if (link.isFailing === hasSucceeded) this.#links.conditionChanged();
    if (hasSucceeded) link.succeeded();
    else link.failed(now, this.#membership.options.periodMs, isRefused);
    this.#ready.add(link);
  }

  /** Copies as much as the gossip queue has room for. `copied` has the copies of this wake. */
  #copyToGossip(link: Link, cursors: GossipCursors, copied: Set<Broadcast>, now: Instant): void {
    const { phase, options } = this.#membership;
    if (phase !== 'joined' || !this.#links.has(link)) return;
    const room = options.broadcastsMax - this.#membership.stats().broadcastsQueued;
    for (const log of [...link.debts.keys()]) {
      let next = cursors.next(log);
      for (; next < log.end; next++) {
        const entry = log.get(next)!;
        if (entry.isCopied || entry.isOmitted || entry.bytes.length > options.broadcastBytesMax) continue;
        if (copied.size >= room) break;
        copied.add(entry);
        entry.isCopied = true;
        const number = (log.session + next) % 2 ** 32;
        this.#effects.push({ kind: 'gossip-copy', origin: log.origin, number, topic: entry.topic, bytes: entry.bytes });
      }
      cursors.advance(log, next);
      link.confirm(log, next);
    }
    if (link.debts.size > 0) this.#retries.set(link, plusMs(now, options.gossipMs / 4));
  }

  #ownCursor(link: Link): number {
    const { own } = this.#store;
    return Math.min(link.debts.get(own)?.next ?? own.end, this.#fresh.get(own) ?? own.end);
  }
}

/** The response was written after `askedAt`, so this errs towards an earlier join. A thousandth allows for clock drift. */
function joinedMsOf({ joinedAgoMs }: Status, askedAt: Instant): number {
  return clockMs(askedAt) - 1.001 * joinedAgoMs;
}
