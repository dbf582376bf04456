import { every, type Clock } from '@engram/kernel';
import { tickMs } from '../../core/pool/recall-pool.js';

/** A core that decides what its threads do. */
export interface ThreadCore {
  readonly needsTicks: boolean;
  tick(): void;
  advance(): void;
}

/** Gives such a core its turns of the event loop and its ticks, and waits for the threads that it has ended. */
export class ThreadDriver {
  readonly #clock: Clock;
  readonly #core: ThreadCore;
  readonly #ending = new Set<Promise<void>>();
  #stopTicks: (() => void) | undefined;
  #isWaking = false;

  constructor(clock: Clock, core: ThreadCore) {
    this.#clock = clock;
    this.#core = core;
  }

  /** Calls `advance` once in a later turn, however often it is asked. */
  wake(): void {
    if (this.#isWaking) return;
    this.#isWaking = true;
    this.#clock.soon(() => {
      this.#isWaking = false;
      this.#core.advance();
    });
  }

  /** They stop when the core needs no more. */
  startTicks(): void {
    this.#stopTicks ??= every(this.#clock, tickMs, () => {
      this.#core.tick();
      if (!this.#core.needsTicks) this.stopTicks();
    });
  }

  stopTicks(): void {
    this.#stopTicks?.();
    this.#stopTicks = undefined;
  }

  /** Ends a thread. @param onFreed Hears that its memory is freed. */
  end(thread: { end(): void | Promise<void> }, onFreed?: () => void): void {
    const ending: Promise<void> = Promise.resolve(thread.end()).then(() => {
      this.#ending.delete(ending);
      onFreed?.();
    });
    this.#ending.add(ending);
  }

  /** Resolves when the threads that were ended so far have freed their memory. */
  async ended(): Promise<void> {
    await Promise.all(this.#ending);
  }
}
