import type { BroadcastLog } from './broadcast-log.js';

/**
 * Decides when the neighbours are asked whether they have what this node has: when the tree has had a period to
 * deliver it. That time counts from the sending, so a repair runs through a whole arc without further pauses.
 */
export class Repairs {
  readonly #periodMs: number;
  /** For each log, the first broadcast that the neighbours were not asked about. */
  readonly #unchecked = new Map<BroadcastLog, number>();
  #dueMs = Infinity;

  constructor(periodMs: number) {
    this.#periodMs = periodMs;
  }

  /** By `clockMs`. Infinite while there is nothing to ask about, so that an idle cluster is silent. */
  get dueMs(): number {
    return this.#dueMs;
  }

  grew(log: BroadcastLog, from: number): void {
    if (!this.#unchecked.has(log)) this.#plan(log, from);
  }

  /** A neighbour has put off the question whether its copy reaches `goal`. */
  askAgain(log: BroadcastLog, goal: number, nowMs: number): void {
    this.#unchecked.set(log, Math.min(goal - 1, this.#unchecked.get(log) ?? goal));
    this.#dueMs = Math.min(this.#dueMs, nowMs + this.#periodMs / 2);
  }

  /** How far each log must have reached the neighbours. It includes half a period more, so that checks are shared. */
  takeDue(nowMs: number): Map<BroadcastLog, number> {
    return this.#takeBefore(nowMs - this.#periodMs / 2);
  }

  takeAll(): Map<BroadcastLog, number> {
    return this.#takeBefore(Infinity);
  }

  #takeBefore(beforeMs: number): Map<BroadcastLog, number> {
    const goals = new Map<BroadcastLog, number>();
    this.#dueMs = Infinity;
    for (const [log, from] of this.#unchecked) {
      const goal = log.firstSince(beforeMs);
      if (goal > from) goals.set(log, goal);
      if (goal < log.end) this.#plan(log, Math.max(from, goal));
      else this.#unchecked.delete(log);
    }
    return goals;
  }

  #plan(log: BroadcastLog, from: number): void {
    this.#unchecked.set(log, from);
    this.#dueMs = Math.min(this.#dueMs, log.sentMs(from) + this.#periodMs);
  }
}
