import { mix32 } from './hash.js';
import { InFlight } from './in-flight.js';

interface Entry<Key, Value> {
  readonly key: Key;
  value: Value;
}

/**
 * Stands in for a Map of texts that are new in each request, such as ids. It keeps the order of their arrival.
 *
 * Node.js 26 internalizes each string that a Map or a Set is asked about. It stays in the old generation and in V8's table of strings
 * until a full collection, which walks that table twice while all requests wait. So this map is asked about hashes instead.
 */
export class TextMap<Key extends string, Value> {
  /** An entry is under the hash of its key. If that was taken, it is a *twin*, and under the key itself. */
  readonly #entries = new InFlight<number | string, Entry<Key, Value>>();
  /** How many twins have each hash. */
  #twins: Map<number, number> | undefined;
  readonly #hashOf: (text: string) => number;

  /** @param hashOf A test can pass a poor one. */
  constructor(hashOf = hashOfText) {
    this.#hashOf = hashOf;
  }

  get size(): number {
    return this.#entries.size;
  }

  has(key: Key): boolean {
    return this.size > 0 && this.#find(key, this.#hashOf(key)) !== undefined;
  }

  get(key: Key): Value | undefined {
    return this.size > 0 ? this.#find(key, this.#hashOf(key))?.value : undefined;
  }

  set(key: Key, value: Value): this {
    const hash = this.#hashOf(key);
    const known = this.#find(key, hash);
    if (known !== undefined) {
      known.value = value;
      return this;
    }
    const isTwin = this.#entries.has(hash);
    if (isTwin) this.#countTwins(hash, 1);
    this.#entries.set(isTwin ? key : hash, { key, value });
    return this;
  }

  delete(key: Key): boolean {
    const hash = this.#hashOf(key);
    const known = this.#find(key, hash);
    if (known === undefined) return false;
    const isTwin = this.#entries.get(hash) !== known;
    if (isTwin) this.#countTwins(hash, -1);
    return this.#entries.delete(isTwin ? key : hash);
  }

  clear(): void {
    this.#entries.clear();
    this.#twins = undefined;
  }

  /** @param visit Must not change the map. */
  forEach(visit: (value: Value, key: Key, map: this) => void, thisArg?: unknown): void {
    for (const [key, value] of this) visit.call(thisArg, value, key, this);
  }

  [Symbol.iterator](): IterableIterator<[Key, Value]> {
    return this.entries();
  }

  /** @yields until the next change */
  *entries(): IterableIterator<[Key, Value]> {
    for (const { key, value } of this.#entries.view.values()) yield [key, value];
  }

  /** @yields until the next change */
  *keys(): IterableIterator<Key> {
    for (const { key } of this.#entries.view.values()) yield key;
  }

  /** @yields until the next change */
  *values(): IterableIterator<Value> {
    for (const { value } of this.#entries.view.values()) yield value;
  }

  #find(key: Key, hash: number): Entry<Key, Value> | undefined {
    const first = this.#entries.get(hash);
    if (first?.key === key) return first;
    return this.#twins?.has(hash) === true ? this.#entries.get(key) : undefined;
  }

  #countTwins(hash: number, by: 1 | -1): void {
    const twins = (this.#twins ??= new Map());
    const count = (twins.get(hash) ?? 0) + by;
    if (count === 0) twins.delete(hash);
    else twins.set(hash, count);
  }
}

export type ReadonlyTextMap<Key extends string, Value> = Omit<TextMap<Key, Value>, 'set' | 'delete' | 'clear'>;

/** V8 has no secret for the hash of a number, so a client could otherwise fill one bucket. */
// oxlint-disable-next-line core/no-restricted-properties -- Only the time of a look-up depends on it.
const secret = (Math.random() * 2 ** 32) | 0;

/** Of 30 bits, which V8 keeps without an allocation. */
function hashOfText(text: string): number {
  let hash = secret ^ text.length;
  // The last character of an odd number is paired with itself.
  for (let at = 0, last = text.length - 1; at <= last; at += 2) {
    const pair = text.charCodeAt(at) | (text.charCodeAt(Math.min(at + 1, last)) << 16);
    hash = Math.imul(hash ^ pair, 0x9e3779b1);
    hash ^= hash >>> 15;
  }
  return mix32(hash) >>> 2;
}
