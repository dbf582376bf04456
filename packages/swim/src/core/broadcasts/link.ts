import { instant, msBetween, plusMs, type Instant, type NodeId } from '@engram/kernel';
import { backoffMs } from '@engram/kernel/internal/timing';
import type { BroadcastLog, LogEntry } from './broadcast-log.js';
import type { GossipCursors } from './gossip-cursors.js';
import { segmentBytesMax, type Limit, type Segment, type SegmentEntry } from './update.js';

/** What this node knows about the broadcasts that one process needs. */
export interface Progress {
  /** By `clockMs`, and never too late. Known once the process has responded. */
  joinedMs: number | undefined;
  /** Where its copies ended in its latest responses. */
  readonly confirmed: WeakMap<BroadcastLog, number>;
}

/** One process of another member. */
export interface Peer extends Progress {
  readonly name: NodeId;
  readonly generation: number;
  /** On the ring, clockwise from this node. */
  readonly distance: number;
  readonly knownSince: Instant;
  /** Present once the process has shown that it runs the membership core alone. */
  gossip: GossipCursors | undefined;
  /** These two are as in its latest `Status`. */
  isPartial: boolean;
  isLeaving: boolean;
  /** As in its latest `UpdateResponse`. */
  hasTerms: boolean;
}

/** What a peer has yet to confirm of one log. */
export interface Debt {
  /** Where the peer's copy ends. A guess until the peer has responded. */
  next: number;
  /** The debt is paid when the peer's copy reaches this sequence number. */
  goal: number;
}

/** After a connection has broken, the first refusal comes before any detour was tried. */
const refusalsNeeded = 2;
/** A newcomer gets up to this much of what only the sender has. A sender waits when its links are this far behind. */
const unsharedBytesMax = 2 ** 20;

/** What this node owes to one peer. A link has one call at a time, and repeats it until the peer responds. */
export class Link {
  readonly peer: Peer;
  /** The log that has waited longest is first. */
  readonly debts = new Map<BroadcastLog, Debt>();
  /** For a branch of the tree: the distance of the next branch. */
  arcEnd: number | undefined;
  /** When the call in progress began. */
  busySince: Instant | undefined;
  /** The limit that the latest update has exceeded. It holds for the next one only, because the route may change. */
  limit: Limit | undefined;
  #failures = 0;
  #refusals = 0;
  #retryAt = instant(0);

  constructor(peer: Peer) {
    this.peer = peer;
  }

  get isFailing(): boolean {
    return this.#failures > 0;
  }

  /** Whether the latest calls have found that no process listens at the peer's address. */
  get isAbsent(): boolean {
    return this.#refusals >= refusalsNeeded;
  }

  get retryAt(): Instant {
    return this.#retryAt;
  }

  isResponsive(now: Instant, periodMs: number): boolean {
    return !this.isFailing && (this.busySince === undefined || msBetween(this.busySince, now) < periodMs);
  }

  /** Whether the tree of this log leads over this link. */
  carries(log: BroadcastLog): boolean {
    return this.arcEnd !== undefined && this.peer.distance < log.arc;
  }

  /** `next` is where the peer's copy probably ends. If that is the goal, the peer is only asked. */
  owe(log: BroadcastLog, next: number, goal: number): void {
    const debt = this.debts.get(log);
    if (debt) debt.goal = Math.max(debt.goal, goal);
    else this.debts.set(log, { next, goal });
  }

  /** The peer's copy of the log ends at `next`. */
  confirm(log: BroadcastLog, next: number): void {
    const goal = this.debts.get(log)?.goal ?? next;
    this.debts.delete(log);
    if (next < goal) this.debts.set(log, { next, goal });
  }

  succeeded(): void {
    this.busySince = undefined;
    this.limit = undefined;
    this.#failures = 0;
    this.#refusals = 0;
  }

  failed(now: Instant, periodMs: number, isRefused: boolean): void {
    this.busySince = undefined;
    this.#retryAt = plusMs(now, backoffMs(this.#failures, periodMs / 16, periodMs));
    this.#failures++;
    this.#refusals = isRefused ? this.#refusals + 1 : 0;
  }

  /** Whether a peer whose copy ends at `next` needs entries that this node has skipped, and must get them from others. */
  needsSkipped(log: BroadcastLog, next: number, nowMs: number): boolean {
    return next < log.first && nowMs < log.skippedUntilMs && !this.#joinedAfter(log, log.first - 1);
  }

  /**
   * The segments of the next update. It exceeds `bytesMax` only if it has a single entry.
   * @param pastBytesMax How much the peer gets of each log from before its join.
   */
  nextUpdate(bytesMax: number, pastBytesMax: number, nowMs: number): Map<BroadcastLog, Segment> {
    const segments = new Map<BroadcastLog, Segment>();
    let room = bytesMax;
    for (const [log, { next, goal }] of this.debts) {
      const start = this.#startOf(log, next, pastBytesMax);
      const first = Math.max(next, start);
      const followsGap = first > 0 && first === start && !this.needsSkipped(log, first - 1, nowMs);
      const entries = next < goal ? log.read(first, room - segmentBytesMax) : [];
      room -= entries.reduce((sum, entry) => sum + entry.encodedBytes, segmentBytesMax);
      if (room < 0 && segments.size > 0) break;
      segments.set(log, {
        origin: log.origin,
        session: log.session,
        version: log.version,
        first,
        droppedAgeMs: followsGap ? ageMs(log.sentMs(first - 1), nowMs) : undefined,
        isSkipped: followsGap && (first > log.first || nowMs < log.skippedUntilMs),
        arc: this.carries(log) ? Math.min(this.arcEnd!, log.arc) - this.peer.distance : undefined,
        entries: segmentEntriesOf(entries, nowMs),
      });
    }
    return segments;
  }

  /**
   * The first entry that a peer gets if its copy ends at `next`. A newcomer skips only what a second member has.
   * Otherwise the sender's crash would leave it with later entries, which no older member could deliver.
   */
  #startOf(log: BroadcastLog, next: number, pastBytesMax: number): number {
    if (next >= log.end || !this.#joinedAfter(log, next)) return log.first;
    const pastEnd = log.firstSince(this.peer.joinedMs!);
    const unsharedBytes = Math.min(log.bytesFrom(log.sharedEnd) - log.bytesFrom(pastEnd), unsharedBytesMax);
    return log.firstWithin(pastEnd, Math.max(pastBytesMax, unsharedBytes));
  }

  #joinedAfter(log: BroadcastLog, sequence: number): boolean {
    return log.sentMs(sequence) < (this.peer.joinedMs ?? -Infinity);
  }
}

export function segmentEntriesOf(entries: readonly LogEntry[], nowMs: number): SegmentEntry[] {
  return entries.map(({ topic, bytes, isOmitted, sentMs }) => ({
    topic,
    bytes,
    isOmitted,
    ageMs: ageMs(sentMs, nowMs),
  }));
}

export function ageMs(sentMs: number, nowMs: number): number {
  return Math.floor(nowMs - sentMs);
}
