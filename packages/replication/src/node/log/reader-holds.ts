import { nowMs, type Clock } from '@engram/kernel';

/** An iterator that its program has forgotten must not keep entries for ever. */
const idleMsMax = 60_000;

/** Keeps the entries after a position for one reader. */
export interface ReaderHold {
  /** The reader has got this far. */
  moveTo(position: number): void;
  /** The reader waits for the log, which may take any time. */
  wait(): void;
  release(): void;
}

/** The entries that the active readers of this replica have yet to read. A trim from another replica waits for them. */
export class ReaderHolds {
  readonly #clock: Clock;
  readonly #holds = new Set<{ position: number; endsAtMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  take(position: number): ReaderHold {
    this.#expire();
    const held = { position, endsAtMs: 0 };
    const keepFor = (ms: number): void => {
      held.endsAtMs = nowMs(this.#clock) + ms;
      this.#holds.add(held);
    };
    keepFor(idleMsMax);
    return {
      moveTo(next) {
        held.position = next;
        keepFor(idleMsMax);
      },
      wait: () => keepFor(Infinity),
      release: () => this.#holds.delete(held),
    };
  }

  /** The position that all active readers have passed. */
  passed(): number {
    this.#expire();
    let passed = Infinity;
    for (const { position } of this.#holds) passed = Math.min(passed, position);
    return passed;
  }

  #expire(): void {
    const now = nowMs(this.#clock);
    for (const held of this.#holds) if (held.endsAtMs <= now) this.#holds.delete(held);
  }
}
