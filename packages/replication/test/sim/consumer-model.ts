import type { LogModel } from './log-model.js';

/** What the handlers of one named consumer did, on all replicas. */
export class ConsumerModel {
  /** The highest position that a handler has finished. */
  finished = 0;
  repeats = 0;
  readonly #model: LogModel;
  readonly #begun = new Set<number>();
  #inHand = 0;

  constructor(model: LogModel) {
    this.#model = model;
  }

  began(position: number): void {
    if (this.#begun.has(position)) {
      this.repeats++;
      this.#model.count('repeats of the consumer');
      return;
    }
    this.#model.check(position > this.#inHand, `the consumer got ${position} for the first time after ${this.#inHand}`);
    this.#model.check(this.finished >= this.#inHand, `the consumer got ${position} before it finished ${this.#inHand}`);
    this.#begun.add(position);
    this.#inHand = position;
  }

  ended(position: number): void {
    this.finished = Math.max(this.finished, position);
  }

  finish(faults: number): void {
    for (const position of this.#model.positions)
      this.#model.check(this.#begun.has(position), `the consumer skipped ${position}`);
    this.#model.check(this.repeats <= faults, `the consumer repeated ${this.repeats} entries in ${faults} faults`);
  }
}
