import { nowMs, type Clock } from '@engram/kernel';

/** How long a disk may finish no write before its replica gives up its duties. */
export const stallMs = 3_000;

/** An append waits for the write in flight and then for its own, and times out after a second. */
const slowMs = 500;
/** So far below `slowMs` that no disk is fast by chance beside an equal one that is slow. */
const fastMs = 100;
const judgedWrites = 5;
/** An idle log forgets its slow writes after this time. */
const judgedForMs = 15_000;

/** Tells whether the disk has stopped finishing the writes of the log, or takes too long for most of them. */
export class DiskPace {
  readonly #clock: Clock;
  /** The latest writes, oldest first. */
  readonly #finished: { readonly endedAtMs: number; readonly tookMs: number }[] = [];
  #writes = 0;
  #waitingSinceMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isStalled(): boolean {
    return this.#writes > 0 && nowMs(this.#clock) - this.#waitingSinceMs >= stallMs;
  }

  get isSlow(): boolean {
    const sinceMs = nowMs(this.#clock) - judgedForMs;
    const slow = this.#finished.filter(({ endedAtMs, tookMs }) => endedAtMs > sinceMs && tookMs >= slowMs);
    return 2 * slow.length > judgedWrites;
  }

  get isFast(): boolean {
    return this.#finished.length > 0 && this.#finished.every(({ tookMs }) => tookMs < fastMs);
  }

  get problem(): string | undefined {
    if (this.isStalled) return `the disk has finished no write for over ${stallMs} ms`;
    return this.isSlow ? `the disk takes over ${slowMs} ms for most writes` : undefined;
  }

  began(): void {
    if (this.#writes === 0) this.#waitingSinceMs = nowMs(this.#clock);
    this.#writes++;
  }

  ended(): void {
    const endedAtMs = nowMs(this.#clock);
    this.#finished.push({ endedAtMs, tookMs: endedAtMs - this.#waitingSinceMs });
    if (this.#finished.length > judgedWrites) this.#finished.shift();
    this.#writes--;
    this.#waitingSinceMs = endedAtMs;
  }
}
