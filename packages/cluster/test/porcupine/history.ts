/** Makes random calls of the store, and records them by key for Porcupine. */
import type { EngramError, Random } from '@engram/kernel';
import type { Store, StoreEntry } from '../../src/index.js';

/** Values are positive, and 0 stands for an absent key. They hardly repeat, so the model compares them in place of versions. */
export interface Call {
  readonly verb: 'get' | 'set' | 'delete' | 'add';
  readonly value?: number;
  readonly expected?: number;
  /** The value that this call creates must not expire sooner. */
  readonly livesUntilMs?: number;
  readonly began: number;
  ended?: number;
  endedAtMs?: number;
  /** Undefined while the outcome is unknown. */
  result?: number;
}

const callsPerKey = 60;
/** Each open call multiplies the orders that the checker must try. */
const openPerKey = 6;
/** Monotonic clocks drift, and those that count as right differ a little. */
const shortestTtl = (ttlMs: number): number => 0.9 * ttlMs - 10;

export class History {
  readonly calls = new Map<string, Call[]>();
  readonly counts = { 'store calls': 0, 'store calls refused': 0, 'store calls in doubt': 0 };
  /** Whether every other read relies on the lease of its primary. */
  readsUnderLease = false;
  readonly #random: Random;
  readonly #nowMs: () => number;
  readonly #busyKeys: (string | undefined)[];
  readonly #lastRead = new Map<string, StoreEntry<number>>();
  readonly #reading = new Map<string, number>();
  #keys = 0;
  #events = 0;
  readonly #watches = new Set<() => void>();

  constructor(random: Random, nowMs: () => number, busyKeys = 3) {
    this.#random = random;
    this.#nowMs = nowMs;
    this.#busyKeys = Array.from({ length: busyKeys });
  }

  /** Rejects like the call. */
  async callAtRandom(store: Store<number>, timeoutMs = 10_000): Promise<unknown> {
    const [random, key] = [this.#random, this.#pickKey()];
    const value = 1 + random.uint32();
    const ttlMs = random.pick([undefined, undefined, 200, 3_000, 3_600_000]);
    const made = { value, ...(ttlMs && { livesUntilMs: this.#nowMs() + shortestTtl(ttlMs) }) };
    const { value: expected = 0, version: ifVersion = 0 } = this.#lastRead.get(key) ?? {};
    const write = (call: Omit<Call, 'began'>, make: () => Promise<number | boolean>) => () =>
      this.#write(key, call, make);
    const increment = write({ verb: 'add', ...made }, () => store.increment(key, value, { ttlMs, timeoutMs }));
    const get = (): Promise<unknown> => this.read(store, key, timeoutMs);
    this.counts['store calls']++;
    return random.pick([
      ...[get, get, get, get, get, increment, increment, increment],
      write({ verb: 'set', ...made }, () => store.set(key, value, { ttlMs, timeoutMs })),
      write({ verb: 'set', ...made, expected: 0 }, () => store.set(key, value, { ttlMs, ifAbsent: true, timeoutMs })),
      write({ verb: 'set', ...made, expected }, () => store.set(key, value, { ttlMs, ifVersion, timeoutMs })),
      write({ verb: 'delete' }, () => store.delete(key, { timeoutMs })),
      write({ verb: 'delete', expected }, () => store.delete(key, { ifVersion, timeoutMs })),
      write({ verb: 'add', value }, () => store.update(key, (present = 0) => present + value, { timeoutMs })),
      async () => (random.chance(0.5) ? this.scan(store, key, timeoutMs) : this.#watch(store, key)),
    ])();
  }

  newKey(): string {
    const key = `key${this.#keys++}.`;
    this.calls.set(key, []);
    return key;
  }

  write(store: Store<number>, verb: 'add' | 'set', key: string, timeoutMs: number): Promise<void> {
    const value = 1 + this.#random.uint32();
    return this.#write(key, { verb, value }, () =>
      store[verb === 'add' ? 'increment' : 'set'](key, value, { timeoutMs }),
    );
  }

  async read(store: Store<number>, key: string, timeoutMs: number): Promise<void> {
    const began = this.#events++;
    this.#reading.set(key, (this.#reading.get(key) ?? 0) + 1);
    const entry = await store
      .getEntry(key, { timeoutMs, ...(this.readsUnderLease && began % 2 === 0 && { consistency: 'lease' }) })
      .finally(() => this.#reading.set(key, this.#reading.get(key)! - 1));
    if (entry) this.#lastRead.set(key, entry);
    this.#saw(key, began, entry?.value);
  }

  /** A scan counts as a read of each key with the prefix. Returns the keys that it found. */
  async scan(store: Store<number>, prefix = '', timeoutMs = 10_000): Promise<string[]> {
    const [began, found] = [this.#events++, new Map<string, number>()];
    for await (const [key, value] of store.scan(prefix, { timeoutMs })) found.set(key, found.has(key) ? -1 : value);
    for (const key of this.calls.keys()) if (key.startsWith(prefix)) this.#saw(key, began, found.get(key));
    return [...found.keys()];
  }

  /** Ends the watches, so that nothing more is recorded. */
  end(): void {
    for (const stop of this.#watches) stop();
  }

  /** Stops using and judging keys whose loss a recovery has reported. */
  giveUp(isLost: (key: string) => boolean): void {
    for (const key of this.calls.keys()) if (isLost(key)) this.calls.delete(key);
  }

  #watch(store: Store<number>, key: string): void {
    let [began, reports] = [this.#events++, 0];
    const stop = store.watch(key, (value) => {
      this.#saw(key, began, value);
      began = this.#events++;
      if (++reports === 3 && this.#watches.delete(stop)) stop();
    });
    this.#watches.add(stop);
  }

  #saw(key: string, began: number, result = 0): void {
    this.calls.get(key)?.push({ verb: 'get', began, ended: this.#events++, endedAtMs: this.#nowMs(), result });
  }

  async #write(key: string, asked: Omit<Call, 'began'>, make: () => Promise<number | boolean>): Promise<void> {
    const [calls, call] = [this.calls.get(key)!, { ...asked, began: this.#events++ }];
    calls.push(call);
    try {
      const result = Number(await make());
      Object.assign(call, { ended: this.#events++, endedAtMs: this.#nowMs(), result });
    } catch (error) {
      const isInDoubt = (error as EngramError).details?.['indeterminate'] === true;
      if (!isInDoubt) calls.splice(calls.indexOf(call), 1);
      this.counts[isInDoubt ? 'store calls in doubt' : 'store calls refused']++;
      throw error;
    }
  }

  #pickKey(): string {
    const slot = this.#random.below(this.#busyKeys.length);
    const key = this.#busyKeys[slot] ?? '';
    const calls = this.calls.get(key);
    const open = (calls?.filter(({ result }) => result === undefined).length ?? 0) + (this.#reading.get(key) ?? 0) / 2;
    if (calls && calls.length < callsPerKey && open < openPerKey) return key;
    return (this.#busyKeys[slot] = this.newKey());
  }
}
