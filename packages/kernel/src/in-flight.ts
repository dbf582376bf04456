const none: ReadonlyMap<never, never> = new Map<never, never>();

/**
 * A map for calls in flight, whose entries come and go thousands of times a second.
 *
 * V8 builds a new table for a Map after every few deletions. For an old Map it does so in the old generation, where each discarded
 * table keeps its entries alive until a full collection. So this one replaces its Map before that has grown old.
 */
export class InFlight<Key, Value = void> {
  #map: Map<Key, Value> | undefined;
  #deletions = 0;

  get size(): number {
    return this.#map?.size ?? 0;
  }

  /** The entries in the order of their arrival. Valid until the next change. */
  get view(): ReadonlyMap<Key, Value> {
    return this.#map ?? none;
  }

  has(key: Key): boolean {
    return this.#map?.has(key) ?? false;
  }

  get(key: Key): Value | undefined {
    return this.#map?.get(key);
  }

  set(key: Key, value: Value): void {
    (this.#map ??= new Map()).set(key, value);
  }

  delete(key: Key): boolean {
    const map = this.#map;
    if (map?.size === 1 && map.has(key)) this.clear();
    else if (!map?.delete(key)) return false;
    else if (++this.#deletions > 8 * map.size) {
      this.#map = new Map(map);
      this.#deletions = 0;
    }
    return true;
  }

  clear(): void {
    this.#map = undefined;
    this.#deletions = 0;
  }
}
