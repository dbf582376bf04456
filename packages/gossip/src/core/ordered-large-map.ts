import { LargeMap } from './large-map.js';

const pageSizeMax = 65_536;

/** A `LargeMap` that iterates in the order of insertion at any size. A key beyond the first page costs a second entry. */
export class OrderedLargeMap<Value> {
  readonly #first = new Map<string, Value>();
  /** Oldest first. Only the last one takes new keys. */
  readonly #pages = new Set([this.#first]);
  #last = this.#first;
  /** For the keys that are not on the first page. */
  readonly #pageByKey = new LargeMap<Map<string, Value>>();

  get(key: string): Value | undefined {
    return this.#first.get(key) ?? this.#pageByKey.get(key)?.get(key);
  }

  has(key: string): boolean {
    return this.get(key) !== undefined;
  }

  /** @param value Neither undefined nor null. */
  set(key: string, value: Value): void {
    const page = this.#pageOf(key) ?? this.#pageForNew(key);
    page.set(key, value);
  }

  delete(key: string): void {
    const page = this.#pageOf(key);
    if (!page) return;
    page.delete(key);
    this.#pageByKey.delete(key);
    if (page.size === 0 && page !== this.#last) this.#pages.delete(page);
  }

  *[Symbol.iterator](): IterableIterator<[key: string, value: Value]> {
    for (const page of this.#pages) yield* page;
  }

  #pageOf(key: string): Map<string, Value> | undefined {
    return this.#first.has(key) ? this.#first : this.#pageByKey.get(key);
  }

  #pageForNew(key: string): Map<string, Value> {
    if (this.#last.size === pageSizeMax) {
      this.#last = new Map();
      this.#pages.add(this.#last);
    }
    if (this.#last !== this.#first) this.#pageByKey.set(key, this.#last);
    return this.#last;
  }
}
