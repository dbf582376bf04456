import { nowMs, type Clock } from '@engram/kernel';

/** Long enough for several groups of writes. */
const windowMs = 100;

/** The share of its time that the main thread has been at work lately, or has waited for a processor. */
export class BusyShare {
  readonly #clock: Clock;
  #sinceMs: number;
  #idleMs: number;
  #share = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#sinceMs = nowMs(clock);
    this.#idleMs = clock.idleMs?.() ?? 0;
  }

  /** From 0 to 1. A simulated node counts as busy, so that simulations cover what busy nodes do. */
  read(): number {
    const atMs = nowMs(this.#clock);
    if (atMs - this.#sinceMs < windowMs) return this.#share;
    const idleMs = this.#clock.idleMs?.() ?? 0;
    this.#share = Math.max(0, 1 - (idleMs - this.#idleMs) / (atMs - this.#sinceMs));
    [this.#sinceMs, this.#idleMs] = [atMs, idleMs];
    return this.#share;
  }
}
