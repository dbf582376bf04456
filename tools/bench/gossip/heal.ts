/** The bytes with which 100 shared maps heal a split, in virtual time. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { SwimCarrier } from '@engram/gossip';
import { after, EngramError, ManualClock, msBetween, Random } from '@engram/kernel';
import { createHost } from '@engram/kernel/internal/node';
import { openReplica, type Replica, type Subject } from './subjects.js';

const stepMs = 5;

/** Members in memory, whose two halves can be split. Each knows at once whom it reaches. */
class Members {
  bytes = 0;
  readonly #clock = new ManualClock();
  readonly #start = this.#clock.now();
  readonly #random = Random.fromSeed(1);
  readonly #names: readonly string[];
  readonly #handlers = new Map<string, Parameters<SwimCarrier['handle']>[0]>();
  readonly #listeners: (() => void)[] = [];
  #isSplit = false;

  constructor(count: number) {
    this.#names = Array.from({ length: count }, (_, at) => `${at}`);
  }

  get nowMs(): number {
    return msBetween(this.#start, this.#clock.now());
  }

  split(isSplit: boolean): void {
    this.#isSplit = isSplit;
    for (const listener of this.#listeners) listener();
  }

  async until(holds: () => boolean): Promise<void> {
    const endMs = this.nowMs + 600_000;
    while (!holds()) {
      if (this.nowMs > endMs) throw new Error('The maps have not become equal.');
      this.#clock.advance(stepMs);
      await nextTurn();
    }
  }

  run(ms: number): Promise<void> {
    const endMs = this.nowMs + ms;
    return this.until(() => this.nowMs >= endMs);
  }

  carrierOf(name: string): SwimCarrier {
    const clock = this.#clock;
    const random = this.#random;
    const wait = (ms: number): Promise<void> => new Promise((resolve) => after(clock, ms, resolve));
    const reaches = (other: string): boolean => !this.#isSplit || Number(name) % 2 === Number(other) % 2;
    const reachable = () => this.#names.filter(reaches).map((other) => ({ name: other }));
    const parts = {
      clock,
      backgroundClock: clock,
      wallClockMs: () => 1_800_000_000_000 + this.nowMs,
      newRandom: () => Random.fromSeed(random.uint32()),
      nextTurn: () => wait(0),
    };
    return {
      name,
      address: name,
      host: createHost(parts, { random: () => random.float(), randomUUID: () => `${random.uint32()}` }),
      members: {
        get reachable() {
          return reachable();
        },
      },
      on: (_type, listener) => {
        this.#listeners.push(listener);
        return () => undefined;
      },
      handle: (handler) => {
        this.#handlers.set(name, handler);
        return () => undefined;
      },
      request: async (to, bytes) => {
        this.bytes += bytes.length;
        await wait(stepMs);
        const handler = this.#handlers.get(to);
        if (!reaches(to)) throw new Error(`${to} is in the other half.`);
        if (!handler) throw new EngramError('route_not_found', `${to} has no map yet.`);
        const answer = await handler(bytes, { from: name });
        await wait(stepMs);
        return answer ?? new Uint8Array();
      },
    };
  }
}

export interface Heal {
  readonly differing: number;
  readonly bytes: number;
  readonly ms: number;
}

/** Splits the members once for each number of keys, of which each half writes half. Counts until 3 s after all have them. */
export async function heals(subject: Subject, count: number, keys: number, differences: readonly number[]) {
  const members = new Members(count);
  const maps: Replica[] = [];
  for (let at = 0; at < count; at++) {
    void openReplica(subject, { swim: members.carrierOf(`${at}`) }).then((map) => maps.push(map));
    await members.until(() => maps.length > at);
    if (at === 0) for (let key = 0; key < keys; key++) maps[0]!.set(`key-${key}`, key);
  }
  const results: Heal[] = [];
  for (const differing of differences) {
    const size = maps[0]!.size + differing;
    members.split(true);
    for (let key = 0; key < differing; key++) maps[key % 2]!.set(`new-${size}-${key}`, key);
    await members.run(10_000);
    const startMs = members.nowMs;
    members.bytes = 0;
    members.split(false);
    await members.until(() => maps.every((map) => map.size === size));
    const ms = members.nowMs - startMs;
    await members.run(3_000);
    results.push({ differing, bytes: members.bytes, ms });
  }
  return results;
}
