import { DeadlineHeap } from '../deadline-heap.js';

/** Keys by a time. Unlike in a heap, a key can be removed before its time. */
export class Timetable {
  /** Most times have one key, which then needs no set. */
  readonly #keys = new Map<number, string | Set<string>>();
  readonly #times = new DeadlineHeap<number>((at) => this.#keys.has(at));

  /** The earliest time that has a key, or Infinity. */
  get next(): number {
    while (this.#times.next !== Infinity && !this.#keys.has(this.#times.next)) this.#times.take();
    return this.#times.next;
  }

  /** The keys of the earliest time. They stay until they are removed. */
  first(): readonly string[] {
    const keys = this.#keys.get(this.next) ?? [];
    return typeof keys === 'string' ? [keys] : [...keys];
  }

  add(at: number, key: string): void {
    const keys = this.#keys.get(at);
    if (keys === undefined) {
      this.#keys.set(at, key);
      this.#times.add(at, at);
    } else if (typeof keys === 'string') this.#keys.set(at, new Set([keys, key]));
    else keys.add(key);
  }

  remove(at: number, key: string): void {
    const keys = this.#keys.get(at);
    if (typeof keys === 'object') keys.delete(key);
    if (typeof keys === 'object' ? keys.size === 0 : keys === key) this.#keys.delete(at);
  }
}
