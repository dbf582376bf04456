/** Up to this size there is one `Map`, and so the order of insertion. */
const firstSizeMax = 65_536;
const shardCount = 32;
const filterBits = 20;

/**
 * A `Map` that never stalls the event loop for long. A `Map` rehashes all its keys at once when it doubles, which takes 100 ms
 * at half a million. So further keys are spread over shards, whose shares differ so that they double at different times.
 */
export class LargeMap<Value> {
  readonly #first = new Map<string, Value>();
  readonly #shards: Map<string, Value>[] = [];
  /** Once there are shards, a bit for the hash of each key of the first map. It saves most lookups there. */
  #firstHashes: Uint8Array | undefined;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(key: string): Value | undefined {
    return this.#mapOf(key).get(key);
  }

  has(key: string): boolean {
    return this.get(key) !== undefined;
  }

  /** @param value Not undefined. */
  set(key: string, value: Value): void {
    if (!this.#firstHashes && this.#first.size === firstSizeMax) this.#addShards();
    const map = this.#mapOf(key);
    const before = map.size;
    map.set(key, value);
    this.#size += map.size - before;
  }

  delete(key: string): void {
    if (this.#mapOf(key).delete(key)) this.#size -= 1;
  }

  /** The iterators are live, as those of a `Map`, except that they may miss a key that is added meanwhile. */
  *keys(): IterableIterator<string> {
    yield* this.#first.keys();
    for (const shard of this.#shards) yield* shard.keys();
  }

  *values(): IterableIterator<Value> {
    yield* this.#first.values();
    for (const shard of this.#shards) yield* shard.values();
  }

  *[Symbol.iterator](): IterableIterator<[key: string, value: Value]> {
    yield* this.#first;
    for (const shard of this.#shards) yield* shard;
  }

  #mapOf(key: string): Map<string, Value> {
    // A user may look up anything, such as the undefined address of a closed socket.
    if (!this.#firstHashes || typeof key !== 'string') return this.#first;
    const hash = hashOf(key);
    const bit = hash >>> (32 - filterBits);
    const mayBeFirst = (this.#firstHashes[bit >>> 3]! & (1 << (bit & 7))) !== 0;
    return mayBeFirst && this.#first.has(key) ? this.#first : this.#shards[shardByPrefix[hash >>> 20]!]!;
  }

  #addShards(): void {
    for (let at = 0; at < shardCount; at++) this.#shards.push(new Map());
    this.#firstHashes = new Uint8Array(2 ** filterBits / 8);
    for (const key of this.#first.keys()) {
      const bit = hashOf(key) >>> (32 - filterBits);
      this.#firstHashes[bit >>> 3]! |= 1 << (bit & 7);
    }
  }
}

function hashOf(key: string): number {
  let hash = 0;
  for (let at = 0; at < key.length; at++) hash = Math.imul(hash ^ key.charCodeAt(at), 0x9e3779b1);
  return hash;
}

/** The last shard gets about twice as many keys as the first. */
const shardByPrefix = /* @__PURE__ */ Uint8Array.from(
  { length: 4_096 },
  (_, prefix) => shardCount * Math.log2(1 + prefix / 4_096),
);
