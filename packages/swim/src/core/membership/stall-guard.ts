import { msBetween, plusMs, type Instant } from '@engram/kernel';

/**
 * After a stall of the event loop, no member is suspected or declared dead until the sockets are drained: they may
 * contain the missing answers. Adds up the time in which this node could not receive.
 */
export class StallGuard {
  readonly #graceMs: number;
  #until: Instant | undefined;
  #since: Instant | undefined;
  #stalledMs = 0;

  constructor(graceMs: number) {
    this.#graceMs = graceMs;
  }

  /** End of the grace period; undefined if there is none. */
  get until(): Instant | undefined {
    return this.#until;
  }

  /** Records a stall that has just ended. Another stall during the grace period adds to it. */
  stalled(ms: number, now: Instant): void {
    this.#since ??= now;
    this.#until = plusMs(now, this.#graceMs);
    this.#stalledMs += ms;
  }

  /** Ends the grace period. Returns the milliseconds in which this node could not receive; 0 without a grace period. */
  release(now: Instant): number {
    if (this.#since === undefined) return 0;
    const lostMs = this.#stalledMs + msBetween(this.#since, now);
    this.#until = undefined;
    this.#since = undefined;
    this.#stalledMs = 0;
    return lostMs;
  }
}
