import { LargeMap } from './large-map.js';

interface Link<Value> {
  readonly key: string;
  /** Undefined once it is deleted. */
  value: Value | undefined;
  /** A deleted link keeps it, so that an iterator finds its way back into the list. */
  previous: Link<Value> | undefined;
  next: Link<Value> | undefined;
}

/** A `LargeMap` that iterates in the order of insertion at any size. Its iterators are live, as those of a `Map`. */
export class OrderedLargeMap<Value> {
  readonly #links = new LargeMap<Link<Value>>();
  readonly #head: Link<Value> = { key: '', value: undefined, previous: undefined, next: undefined };
  #last = this.#head;
  /** The link that was visited or set last. Its key is usually the next that is asked for, and a lookup misses the CPU's caches. */
  #recent = this.#head;

  get(key: string): Value | undefined {
    const recent = this.#recent;
    return recent.value !== undefined && recent.key === key ? recent.value : this.#links.get(key)?.value;
  }

  has(key: string): boolean {
    return this.#links.has(key);
  }

  /** @param value Not undefined. */
  set(key: string, value: Value): void {
    const known = this.#links.get(key);
    if (known !== undefined) {
      known.value = value;
      return;
    }
    const link = { key, value, previous: this.#last, next: undefined };
    this.#links.set(key, link);
    this.#last.next = link;
    this.#last = link;
    this.#recent = link;
  }

  delete(key: string): void {
    const link = this.#links.get(key);
    if (link === undefined) return;
    this.#links.delete(key);
    const { previous, next } = link;
    previous!.next = next;
    if (next === undefined) this.#last = previous!;
    else next.previous = previous;
    link.value = undefined;
    link.next = undefined;
    this.#recent = this.#head;
  }

  *[Symbol.iterator](): IterableIterator<[key: string, value: Value]> {
    for (let link = this.#head.next; link !== undefined; link = link.next) {
      this.#recent = link;
      yield [link.key, link.value!];
      while (link.value === undefined && link.previous !== undefined) link = link.previous;
    }
  }
}
