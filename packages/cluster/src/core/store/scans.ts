import type { Binary } from './rows.js';

const prefixesMax = 8;

/**
 * The sorted keys of the scans that are under way in one partition, so that a page costs only its own keys.
 *
 * Invariant: a list was made after the first page of every scan that uses it, so it has each key that exists throughout that
 * scan. A first page therefore replaces the list, and so does a new epoch, whose first pages another node may have served.
 */
export class Scans {
  readonly #sorted = new Map<Binary, readonly Binary[]>();
  #epoch: number | undefined;

  /** Yields the keys with the prefix that follow `last`, which is empty for a first page. Some may be gone by now. */
  *keysAfter(last: Binary, prefix: Binary, keys: readonly Binary[], epoch: number | undefined): Iterable<Binary> {
    if (epoch !== this.#epoch) this.#sorted.clear();
    this.#epoch = epoch;
    const sorted = (last !== '' && this.#sorted.get(prefix)) || keys.filter((key) => key.startsWith(prefix)).sort();
    this.#sorted.delete(prefix);
    this.#sorted.set(prefix, sorted);
    if (this.#sorted.size > prefixesMax) this.#sorted.delete(this.#sorted.keys().next().value!);
    for (let at = firstAbove(last, sorted); at < sorted.length; at++) yield sorted[at]!;
    this.#sorted.delete(prefix);
  }
}

function firstAbove(key: Binary, sorted: readonly Binary[]): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (sorted[middle]! <= key) low = middle + 1;
    else high = middle;
  }
  return low;
}
