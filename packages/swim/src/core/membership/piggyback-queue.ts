interface Entry<Key> {
  readonly key: Key;
  readonly bytes: Uint8Array;
  transmits: number;
}

/** How many entries that do not fit may be skipped before a packet is sent as it is. */
const passedOverMax = 8;

/**
 * Messages that wait to be piggybacked. The message with the fewest transmissions goes first, and the latest among
 * equals, so new messages overtake old ones. A message is dropped after its last transmission, or when a newer one
 * with the same key replaces it.
 *
 * There is one stack per number of transmissions, so `take` and `put` cost the same however many messages wait. A
 * replaced entry stays on its stack until it reaches the top.
 */
export class PiggybackQueue<Key> {
  readonly #current = new Map<Key, Entry<Key>>();
  readonly #stacks: Entry<Key>[][] = [];
  /**
   * Entries on all stacks, including replaced ones. The stacks are cleaned up when these far outnumber the current
   * ones.
   */
  #stacked = 0;

  get size(): number {
    return this.#current.size;
  }

  has(key: Key): boolean {
    return this.#current.has(key);
  }

  put(key: Key, bytes: Uint8Array): void {
    const entry = { key, bytes, transmits: 0 };
    this.#current.set(key, entry);
    this.#push(entry);
    if (this.#stacked > 2 * this.#current.size + 64) this.#sweep();
  }

  delete(key: Key): void {
    this.#current.delete(key);
  }

  clear(): void {
    this.#current.clear();
    this.#sweep();
  }

  /** Drops all other entries. */
  keepOnly(key: Key): void {
    for (const other of [...this.#current.keys()]) if (other !== key) this.#current.delete(other);
    this.#sweep();
  }

  /** Drops the entry with the most transmissions. */
  dropMostTransmitted(): void {
    for (let rides = this.#stacks.length - 1; rides >= 0; rides--) {
      for (const entry of this.#stacks[rides] ?? []) {
        if (this.#current.get(entry.key) !== entry) continue;
        this.#current.delete(entry.key);
        return;
      }
    }
  }

  /** Returns the messages for a packet with `room` bytes left. An entry is dropped after `ridesMax` transmissions. */
  take(room: number, ridesMax: number): Uint8Array[] {
    const taken: Uint8Array[] = [];
    const back: Entry<Key>[] = [];
    let left = room;
    let passedOver = 0;
    for (let rides = 0; rides < this.#stacks.length && passedOver < passedOverMax && left > 0; rides++) {
      const stack = this.#stacks[rides] as Entry<Key>[];
      while (stack.length > 0 && passedOver < passedOverMax && left > 0) {
        const entry = stack.pop() as Entry<Key>;
        this.#stacked--;
        if (this.#current.get(entry.key) !== entry) continue;
        if (entry.bytes.length > left) passedOver++;
        else {
          taken.push(entry.bytes);
          left -= entry.bytes.length;
          entry.transmits++;
        }
        // Entries return to the stacks only after the packet is complete, so that it contains no entry twice.
        if (entry.transmits < ridesMax) back.push(entry);
        else this.#current.delete(entry.key);
      }
    }
    for (let i = back.length - 1; i >= 0; i--) this.#push(back[i] as Entry<Key>);
    return taken;
  }

  #push(entry: Entry<Key>): void {
    while (this.#stacks.length <= entry.transmits) this.#stacks.push([]);
    (this.#stacks[entry.transmits] as Entry<Key>[]).push(entry);
    this.#stacked++;
  }

  #sweep(): void {
    this.#stacked = 0;
    for (const [rides, stack] of this.#stacks.entries()) {
      const kept = stack.filter((entry) => this.#current.get(entry.key) === entry);
      this.#stacks[rides] = kept;
      this.#stacked += kept.length;
    }
  }
}

/** How often each member transmits a message: enough to reach all with high probability (SWIM, section 4.1). */
export function retransmitLimit(members: number, retransmitMult: number): number {
  return retransmitMult * Math.max(1, Math.ceil(Math.log10(members + 1)));
}
