import type { Binary } from './value-column.js';

/**
 * Begins the value of a cache's entry, perhaps after the byte of escaped texts. It is MessagePack's long form of a short array,
 * which no other value has, and which format 4 reads. So the mark travels with its value through snapshots and dumps.
 */
export const evictableMark = '\xdd\0\0\0';
export const isEvictable = (value: Binary): boolean => value.startsWith(evictableMark, value[0] === '\xc1' ? 1 : 0);

/** A key begins with the length of its store's name, and that name. */
export const nameOf = (key: Binary): Binary => key.slice(1, 1 + key.charCodeAt(0));

interface Cache {
  bytes: number;
  readonly keys: Set<Binary>;
  /** The keys that it had up to a version, the oldest last. Some have been written or deleted since. */
  byAge: Binary[];
  upToVersion: number;
}

/** The bytes of each name in one partition. All that it tells follows from the rows alone, whichever way a replica has got them. */
export class NameUsage {
  readonly #lasting = new Map<Binary, number>();
  readonly #caches = new Map<Binary, Cache>();
  readonly #versionOf: (key: Binary) => number;
  #evictableBytes = 0;

  constructor(versionOf: (key: Binary) => number) {
    this.#versionOf = versionOf;
  }

  /** By name, the bytes that are never evicted. */
  get lasting(): ReadonlyMap<Binary, number> {
    return this.#lasting;
  }

  get evictableBytes(): number {
    return this.#evictableBytes;
  }

  get largestCache(): Binary {
    let [largest, most] = ['', 0];
    for (const [name, { bytes }] of this.#caches)
      if (bytes > most || (bytes === most && name < largest)) [largest, most] = [name, bytes];
    return largest;
  }

  evictableBytesOf(name: Binary): number {
    return this.#caches.get(name)?.bytes ?? 0;
  }

  /** The entry that was written longest ago. The cache must have one. */
  oldestOf(name: Binary): Binary {
    const cache = this.#caches.get(name)!;
    for (let key; (key = cache.byAge.at(-1)) !== undefined; cache.byAge.pop())
      if (cache.keys.has(key) && this.#versionOf(key) <= cache.upToVersion) return key;
    cache.byAge = [...cache.keys].sort((a, b) => this.#versionOf(b) - this.#versionOf(a));
    cache.upToVersion = this.#versionOf(cache.byAge[0]!);
    return cache.byAge.at(-1)!;
  }

  add(key: Binary, bytes: number, mayEvict: boolean): void {
    const name = nameOf(key);
    if (!mayEvict) return this.#addLasting(name, bytes);
    let cache = this.#caches.get(name);
    if (!cache) this.#caches.set(name, (cache = { bytes: 0, keys: new Set(), byAge: [], upToVersion: 0 }));
    cache.keys.add(key);
    cache.bytes += bytes;
    this.#evictableBytes += bytes;
  }

  remove(key: Binary, bytes: number): void {
    const name = nameOf(key);
    const cache = this.#caches.get(name);
    if (!cache?.keys.delete(key)) return this.#addLasting(name, -bytes);
    this.#evictableBytes -= bytes;
    if ((cache.bytes -= bytes) === 0) this.#caches.delete(name);
  }

  #addLasting(name: Binary, bytes: number): void {
    const sum = (this.#lasting.get(name) ?? 0) + bytes;
    if (sum === 0) this.#lasting.delete(name);
    else this.#lasting.set(name, sum);
  }
}
