/** Bounds the keys that one change moves. */
const chunkKeysMax = 1_024;

/** A set of keys in the order of their UTF-16 code units, in which those with a common prefix are neighbours. */
export class SortedKeys {
  /** None is empty. */
  readonly #chunks: string[][] = [];

  constructor(keys: Iterable<string>) {
    const sorted = [...keys].sort();
    for (let at = 0; at < sorted.length; at += chunkKeysMax / 2)
      this.#chunks.push(sorted.slice(at, at + chunkKeysMax / 2));
  }

  /** @param key Is not in the set. */
  add(key: string): void {
    if (this.#chunks.length === 0) {
      this.#chunks.push([key]);
      return;
    }
    const index = Math.min(this.#chunkFrom(key), this.#chunks.length - 1);
    const chunk = this.#chunks[index]!;
    chunk.splice(placeOf(chunk, key), 0, key);
    if (chunk.length > chunkKeysMax) this.#chunks.splice(index + 1, 0, chunk.splice(chunkKeysMax / 2));
  }

  /** @param key Is in the set. */
  delete(key: string): void {
    const index = this.#chunkFrom(key);
    const chunk = this.#chunks[index]!;
    chunk.splice(placeOf(chunk, key), 1);
    if (chunk.length === 0) this.#chunks.splice(index, 1);
  }

  /** The iterator stays valid while the set changes. */
  *withPrefix(prefix: string): IterableIterator<string> {
    // No text lies between a key and the same with a NUL appended.
    for (let key = this.#firstFrom(prefix); key?.startsWith(prefix); key = this.#firstFrom(`${key}\0`)) yield key;
  }

  #firstFrom(key: string): string | undefined {
    const chunk = this.#chunks[this.#chunkFrom(key)];
    return chunk?.[placeOf(chunk, key)];
  }

  /** The first chunk that does not end before the key. */
  #chunkFrom(key: string): number {
    return countWhile(this.#chunks, (chunk) => chunk.at(-1)! < key);
  }
}

const placeOf = (chunk: readonly string[], key: string): number => countWhile(chunk, (other) => other < key);

/** A binary search: `isBefore` holds for the first items, and for no later one. */
function countWhile<Item>(items: readonly Item[], isBefore: (item: Item) => boolean): number {
  let low = 0;
  let high = items.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isBefore(items[middle]!)) low = middle + 1;
    else high = middle;
  }
  return low;
}
