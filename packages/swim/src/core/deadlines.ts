import { plusMs, type Instant } from '@engram/kernel';

/**
 * Deadlines by key. `next` is cheap but may be too early, because its entry may have been deleted or postponed.
 * `due` then returns nothing and determines the next deadline again. `next` is never too late.
 */
export class Deadlines<Key> {
  readonly #at = new Map<Key, Instant>();
  #next: Instant | undefined;

  get size(): number {
    return this.#at.size;
  }

  get next(): Instant | undefined {
    return this.#next;
  }

  has(key: Key): boolean {
    return this.#at.has(key);
  }

  set(key: Key, at: Instant): void {
    this.#at.set(key, at);
    if (this.#next === undefined || at < this.#next) this.#next = at;
  }

  /** Like `set`, but never postpones. */
  setIfEarlier(key: Key, at: Instant): void {
    if (at < (this.#at.get(key) ?? Infinity)) this.set(key, at);
  }

  delete(key: Key): void {
    this.#at.delete(key);
    if (this.#at.size === 0) this.#next = undefined;
  }

  clear(): void {
    this.#at.clear();
    this.#next = undefined;
  }

  /** Removes and returns the keys that are due, in the order in which they were first set. */
  due(now: Instant): Key[] {
    if (this.#next === undefined || this.#next > now) return [];
    const due: Key[] = [];
    let next: Instant | undefined;
    for (const [key, at] of this.#at) {
      if (at <= now) due.push(key);
      else if (next === undefined || at < next) next = at;
    }
    for (const key of due) this.#at.delete(key);
    this.#next = next;
    return due;
  }

  /** Moves all deadlines by this time. */
  postpone(ms: number): void {
    for (const [key, at] of this.#at) this.#at.set(key, plusMs(at, ms));
    if (this.#next !== undefined) this.#next = plusMs(this.#next, ms);
  }
}
