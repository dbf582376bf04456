import { instant, msBetween, plusMs, type Instant, type NodeId } from '@engram/kernel';
import type { BroadcastLog } from './broadcast-log.js';
import type { EarlierMember } from './earlier-member.js';
import { segmentBytesMax, type Segment } from './update.js';

/** One process of another member. */
export interface Peer {
  readonly name: NodeId;
  readonly generation: number;
  /** On the ring, clockwise from this node. */
  readonly distance: number;
  readonly knownSince: Instant;
  /** Present once the process has shown that it runs an earlier release. */
  earlier: EarlierMember | undefined;
}

/** What a peer has yet to confirm of one log. */
export interface Debt {
  /** Where the peer's copy ends. A guess until the peer has responded. */
  next: number;
  /** The debt is paid when the peer's copy reaches this sequence number. */
  goal: number;
}

/** What this node owes to one peer. A link has one call at a time, and repeats it until the peer responds. */
export class Link {
  readonly peer: Peer;
  /** The log that has waited longest is first. */
  readonly debts = new Map<BroadcastLog, Debt>();
  /** For a branch of the tree: the distance of the next branch. */
  arcEnd: number | undefined;
  /** When the call in progress began. */
  busySince: Instant | undefined;
  #failures = 0;
  #retryAt = instant(0);

  constructor(peer: Peer) {
    this.peer = peer;
  }

  get isFailing(): boolean {
    return this.#failures > 0;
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
    this.#failures = 0;
  }

  failed(now: Instant, periodMs: number): void {
    this.busySince = undefined;
    this.#retryAt = plusMs(now, periodMs * Math.min(1, 2 ** this.#failures / 16));
    this.#failures++;
  }

  /** The segments of the next update. It exceeds `bytesMax` only if it has a single entry. */
  nextUpdate(bytesMax: number, nowMs: number): Map<BroadcastLog, Segment> {
    const segments = new Map<BroadcastLog, Segment>();
    let room = bytesMax;
    for (const [log, { next, goal }] of this.debts) {
      const first = Math.max(next, log.first);
      const entries = next < goal ? log.read(first, room - segmentBytesMax) : [];
      room -= entries.reduce((sum, entry) => sum + entry.encodedBytes, segmentBytesMax);
      if (room < 0 && segments.size > 0) break;
      segments.set(log, {
        origin: log.origin,
        session: log.session,
        first,
        droppedAgeMs: first > 0 && first === log.first ? ageMs(log.sentMs(first - 1), nowMs) : undefined,
        arc: this.carries(log) ? Math.min(this.arcEnd!, log.arc) - this.peer.distance : undefined,
        entries: entries.map(({ topic, bytes, sentMs }) => ({ topic, bytes, ageMs: ageMs(sentMs, nowMs) })),
      });
    }
    return segments;
  }
}

function ageMs(sentMs: number, nowMs: number): number {
  return Math.floor(nowMs - sentMs);
}
