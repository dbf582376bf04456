import { after, type Clock } from '@engram/kernel';
import type { TextReader } from '../../core/backlog/unread-texts.js';

const stepMs = 50;
/** Once the writes have stopped, nothing is gained by waiting, and the next recalls would have to do the work. */
const stepAtRestMs = 1;
/** All spaces have had their turn after about this many steps. More texts of one space at a time cost less CPU time each. */
const stepsPerRound = 40;

/**
 * Indexes the new texts of spaces in small steps between requests. A space that waited for a full batch would index it during a
 * write, on all replicas at once, and spaces that grow at the same rate would all do so at the same time.
 */
export class BackgroundIndexing {
  readonly #clock: Clock;
  /** In the order in which they began to wait. */
  readonly #waiting = new Set<TextReader>();
  #cancelStep: (() => void) | undefined;
  #hasNewText = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The space has got a text. */
  add(space: TextReader): void {
    this.#waiting.add(space);
    this.#hasNewText = true;
    this.#scheduleStep(stepMs);
  }

  close(): void {
    this.#cancelStep?.();
    this.#waiting.clear();
  }

  #scheduleStep(inMs: number): void {
    this.#cancelStep ??= after(this.#clock, inMs, () => this.#step());
  }

  #step(): void {
    this.#cancelStep = undefined;
    const nextInMs = this.#hasNewText ? stepMs : stepAtRestMs;
    this.#hasNewText = false;
    let left = Math.max(1, Math.round(this.#waiting.size / stepsPerRound));
    for (const space of this.#waiting) {
      if (left-- === 0) return this.#scheduleStep(nextInMs);
      this.#waiting.delete(space);
      space.readTexts();
    }
  }
}
