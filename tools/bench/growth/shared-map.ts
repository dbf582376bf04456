/** Three shared maps with files. A write counts until the others have it. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { openSharedMap } from '@engram/gossip';
import { libraryMember } from './library-member.js';
import {
  addressesOf,
  restartKeys,
  eventually,
  inOwnProcess,
  linear,
  type Member,
  type Site,
  type Subject,
  type Workload,
} from './subject.js';

export const sharedMap: Subject = {
  usualSize: 5_000,
  unit: 'keys',
  excuses: {
    RAM: { used: 10, because: 'a map holds its keys in RAM' },
    get: { used: 4, because: "a lookup misses the CPU's cache more often, as in a plain Map" },
    'list the keys': { used: linear, because: 'it returns all of them' },
  },
  start: inOwnProcess(import.meta.url),
  startMember: libraryMember(import.meta.url),
};

/** With the back-off, the comparisons in a minute would depend on the time since the last write, which differs between the sizes. */
const steady = { intervalMs: 5_000, quietMaxMs: 5_000 };

export async function workload(size: number, directory: string): Promise<Workload> {
  const maps = await Promise.all(
    ['a', 'b', 'c'].map((name) => openSharedMap<number>(Math.max, { ...steady, directory: join(directory, name) })),
  );
  for (const each of maps) each.setPeers(maps.map(({ address }) => address));
  const map = maps[0]!;
  let [oldest, next, serial] = [0, 0, 0];
  const someKey = (): string => `key-${oldest + ((++serial * 7_919) % size)}`;
  const add = (): unknown => map.set(`key-${next++}`, 0);
  const replace = (): void => (add(), map.delete(`key-${oldest++}`));
  const agreed = (): Promise<void> =>
    eventually(() => assert(maps.every((each) => each.size === map.size && each.has(`key-${next - 1}`))));
  const spread = async (key: string, write: (key: string) => unknown): Promise<void> => {
    write(key);
    while (maps.some((each) => each.get(key) !== map.get(key))) await pause(2);
  };
  // A larger burst would be left to the comparisons, which take far longer.
  const inBursts = async (count: number, write: (done: number) => unknown): Promise<void> => {
    for (let done = 1; done <= count; done++) {
      write(done);
      if (done % 1_000 === 0) await agreed();
    }
    await agreed();
  };
  await inBursts(size, add);
  return {
    operations: {
      get: [50_000, () => assert.notEqual(map.get(someKey()), undefined)],
      set: [20, () => spread(someKey(), (key) => map.set(key, serial))],
      update: [20, () => spread(someKey(), (key) => map.update(key, (present) => present! + 1))],
      'set and delete': [20, () => spread(`key-${oldest}`, replace)],
      'set with a ttl': [20, () => spread(`brief-${++serial}`, (key) => map.set(key, 1, { ttlMs: 1_000 }))],
      'set and save': [20, () => (map.set(someKey(), serial), map.saved())],
      'list the keys': [20, () => assert([...map.keys()].length >= size)],
    },
    // A file is rewritten when it has doubled. A day with fewer writes than that takes would pay for the rewrite of several days.
    churn: () => inBursts(size / 2, (done) => (done % 8 === 0 ? replace() : map.set(someKey(), serial))),
  };
}

export async function member({ at, ports, directory }: Site): Promise<Member> {
  const addresses = addressesOf(ports);
  const map = await openSharedMap<number>(Math.max, { directory, listen: addresses[at]! });
  const keys = Array.from({ length: restartKeys }, (_, key) => `${key}`);
  map.setPeers(addresses);
  return {
    async write(rounds) {
      for (let round = 1; round <= rounds; round++) {
        for (const key of keys) map.set(key, round);
        await map.saved();
      }
    },
    check: (rounds) => eventually(() => assert(keys.every((key) => map.get(key) === rounds))),
  };
}
