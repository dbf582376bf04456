/** How many changes a slow consumer may be behind. Beyond that, one item with the whole state replaces them. */
export const feedBufferMax = 1_024;

interface Versioned {
  readonly version: number;
}

/**
 * Items for one consumer of an async iterator. The buffer is bounded. If the consumer falls too far behind, one item
 * from `resync` replaces the buffered ones; it is created when the consumer asks for it. The consumer may therefore
 * miss changes, but it is told so, and never sees a wrong state. Versions ascend: after a `resync`, changes that it
 * already contains are skipped.
 */
export class ChangeFeed<Item extends Versioned> implements AsyncIterableIterator<Item> {
  readonly #bufferMax: number;
  readonly #resync: () => Item;
  readonly #onReturn: () => void;
  /** The consumer has received everything up to this version. */
  #known: number;
  #buffer: Item[] = [];
  #isBehind = false;
  #ended = false;
  #waiting: ((result: IteratorResult<Item, undefined>) => void)[] = [];

  constructor(known: number, resync: () => Item, onReturn: () => void, bufferMax: number = feedBufferMax) {
    this.#known = known;
    this.#resync = resync;
    this.#onReturn = onReturn;
    this.#bufferMax = bufferMax;
  }

  push(item: Item): void {
    if (this.#ended || item.version <= this.#known) return;
    const waiting = this.#waiting.shift();
    if (waiting) return waiting({ done: false, value: item });
    // A consumer that is behind receives the whole state later, which includes this item.
    if (this.#isBehind) return;
    this.#buffer.push(item);
    if (this.#buffer.length <= this.#bufferMax) return;
    this.#buffer = [];
    this.#isBehind = true;
  }

  /** Ends the iteration after the buffered items are delivered. */
  end(): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#onReturn();
    for (const waiting of this.#waiting.splice(0)) waiting({ done: true, value: undefined });
  }

  next(): Promise<IteratorResult<Item, undefined>> {
    if (this.#isBehind) {
      this.#isBehind = false;
      const value = this.#resync();
      this.#known = value.version;
      return Promise.resolve({ done: false, value });
    }
    const item = this.#buffer.shift();
    if (item !== undefined) return Promise.resolve({ done: false, value: item });
    if (this.#ended) return Promise.resolve({ done: true, value: undefined });
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  return(): Promise<IteratorResult<Item, undefined>> {
    this.#buffer = [];
    this.#isBehind = false;
    this.end();
    return Promise.resolve({ done: true, value: undefined });
  }

  [Symbol.asyncIterator](): this {
    return this;
  }
}
