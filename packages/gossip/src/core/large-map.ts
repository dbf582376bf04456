/** Up to this size there is one `Map`, and so the order of insertion. */
const firstSizeMax = 65_536;
const shardCount = 32;

/**
 * A `Map` that never stalls the event loop for long. A `Map` rehashes all its keys at once when it doubles, which takes 100 ms
 * at half a million. So further keys are spread over shards, whose shares differ so that they double at different times.
 */
export class LargeMap<Value> {
  readonly #first = new Map<string, Value>();
  readonly #shards: Map<string, Value>[] = [];
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(key: string): Value | undefined {
    return this.#first.get(key) ?? (this.#shards.length === 0 ? undefined : this.#shardOf(key).get(key));
  }

  has(key: string): boolean {
    return this.get(key) !== undefined;
  }

  /** @param value Not undefined. */
  set(key: string, value: Value): void {
    if (this.#shards.length === 0 && this.#first.size === firstSizeMax)
      for (let at = 0; at < shardCount; at++) this.#shards.push(new Map());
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
    return this.#shards.length === 0 || this.#first.has(key) ? this.#first : this.#shardOf(key);
  }

  #shardOf(key: string): Map<string, Value> {
    let hash = 0;
    for (let at = 0; at < key.length; at++) hash = Math.imul(hash ^ key.charCodeAt(at), 0x9e3779b1);
    return this.#shards[shardByPrefix[hash >>> 20]!]!;
  }
}

/** The last shard gets about twice as many keys as the first. */
const shardByPrefix = /* @__PURE__ */ Uint8Array.from(
  { length: 4_096 },
  (_, prefix) => shardCount * Math.log2(1 + prefix / 4_096),
);
