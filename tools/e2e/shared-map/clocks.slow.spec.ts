/** One wrong clock costs no write, and keys expire on time. `MAP_SEEDS=300` runs more seeds. */
import { Counter } from '@engram/conflict';
import { openSharedMap, type LastWriteMap, type LiveMap, type SharedMapOptions } from '@engram/gossip';
import { describe, expect, test } from 'vitest';
import { seeds } from '../../testing/test-tier.js';
import { World } from './world.js';

type AnyMap = LiveMap<number> | LastWriteMap<number>;
const range = (length: number): number[] => Array.from({ length }, (_, at) => at);
const hourMs = 3_600_000;

function open(world: World, index: number, hasMerge: boolean, more: SharedMapOptions = {}): Promise<AnyMap> {
  const options = { ...world.optionsOf(index), ...more };
  return world.settle<AnyMap>(hasMerge ? openSharedMap(Math.max, options) : openSharedMap<number>(options));
}

const keysOf = (maps: readonly AnyMap[]): string[] => maps.map((map) => [...map.keys()].sort().join());
const isOffer = (bytes: Uint8Array): boolean => Buffer.from(bytes).includes('"kind":"offer"');

/** The clocks of 2 and 3 are a minute ahead. The map goes by the earlier ones, and has a key that lasts for 9 s more. */
async function openEvenlySplit(hasMerge: boolean): Promise<{ world: World; maps: AnyMap[] }> {
  const world = new World(1, 4);
  for (const index of [2, 3]) world.machines[index]!.clockAheadMs = 60_000;
  const maps: AnyMap[] = [];
  for (const index of range(4)) maps.push(await open(world, index, hasMerge));
  // All ask each other again, and learn that the first majority is gone.
  await world.run(31_000);
  for (const map of maps) map.set('brief', 1, { ttlMs: 500 });
  await world.run(1_000);
  maps[0]!.set('key', 1, { ttlMs: 10_000 });
  await world.run(1_000);
  return { world, maps };
}

describe.each([false, true])('with a merge: %s', (hasMerge) => {
  test.each([-hourMs, hourMs].flatMap((aheadMs) => [0, 1].map((wrong) => [aheadMs, wrong])))(
    'two processes agree, and a third takes no key from them: a clock is %i ms ahead in process %i',
    async (aheadMs, wrong) => {
      const world = new World(1, 3);
      world.machines[wrong]!.clockAheadMs = aheadMs;
      const maps: AnyMap[] = [];
      for (const index of [0, 1]) {
        maps.push(await open(world, index, hasMerge));
        maps[index]!.set(`brief ${index}`, 1, { ttlMs: 3_000 });
        maps[index]!.set(`long ${index}`, 1, { ttlMs: 600_000 });
      }
      await world.run(1_000);
      expect(keysOf(maps)).toEqual(Array(2).fill('brief 0,brief 1,long 0,long 1'));
      await world.run(2_500);
      expect(keysOf(maps)).toEqual(Array(2).fill('long 0,long 1'));
      maps.push(await open(world, 2, hasMerge));
      await world.run(1_000);
      expect(keysOf(maps)).toEqual(Array(3).fill('long 0,long 1'));
    },
  );

  test('what a slow clock has written alone lasts for its ttl when it meets the others', async () => {
    const world = new World(1, 3);
    Object.assign(world.machines[2]!, { clockAheadMs: -hourMs, isCutOff: true });
    const maps = [await open(world, 0, hasMerge), await open(world, 1, hasMerge), await open(world, 2, hasMerge)];
    maps[2]!.set('key', 1, { ttlMs: 60_000 });
    if (!hasMerge) maps[2]!.set('tied', 1, { ttlMs: 60_000, tied: true });
    world.machines[2]!.isCutOff = false;
    await world.run(59_000);
    expect(keysOf(maps)).toEqual(Array(3).fill(hasMerge ? 'key' : 'key,tied'));
    await world.run(1_500);
    expect(keysOf(maps)).toEqual(['', '', '']);
  });

  test('a key follows a step once, although it overtakes the news that its sender has made that step', async () => {
    const world = new World(1, 3);
    world.machines[0]!.clockAheadMs = -hourMs;
    const maps = [await open(world, 0, hasMerge), await open(world, 1, hasMerge)];
    maps[0]!.set('before', 1, { ttlMs: 60_000 });
    await world.run(1_000);
    world.delayMsOf = (to, bytes) => (to === 0 && /"kind":"(ask|offer)"/.test(Buffer.from(bytes).toString()) ? 400 : 0);
    const third = open(world, 2, hasMerge);
    await world.run(200);
    maps[1]!.set('after', 1, { ttlMs: 59_000 });
    maps.push(await third);
    await world.run(55_000);
    expect(keysOf(maps)).toEqual(Array(3).fill('after,before'));
    await world.run(6_000);
    expect(keysOf(maps)).toEqual(['', '', '']);
  });

  test('a key follows no step to the time of its writer, which has started again unnoticed', async () => {
    const world = new World(1, 3);
    world.machines[0]!.clockAheadMs = -hourMs;
    const maps = [await open(world, 0, hasMerge), await open(world, 1, hasMerge)];
    await world.run(1_000);
    world.crash(1);
    world.machines[1]!.isCutOff = true;
    maps[1] = await open(world, 1, hasMerge);
    // With the new process it is a majority, of which the slow clock hears last.
    world.machines[0]!.side = 1;
    world.machines[1]!.isCutOff = false;
    maps.push(await open(world, 2, hasMerge));
    await world.run(1_000);
    world.delayMsOf = (to, _bytes, from) => (to + from === 2 ? 8_000 : 0);
    world.machines[0]!.side = 0;
    maps[0]!.set('sign of life', 1, { ttlMs: 1_000 });
    await world.run(2_000);
    maps[1].set('key', 1, { ttlMs: 60_000 });
    await world.run(58_000);
    expect(keysOf(maps)).toEqual(Array(3).fill('key'));
    await world.run(3_000);
    expect(keysOf(maps)).toEqual(['', '', '']);
  });

  test('a slow clock follows a step whose news is lost, so that its keys reach the others', async () => {
    const world = new World(1, 3);
    world.machines[0]!.clockAheadMs = -hourMs;
    const maps = [await open(world, 0, hasMerge), await open(world, 1, hasMerge)];
    maps[0]!.set('busy', 0);
    await world.run(1_000);
    world.delayMsOf = (to, bytes, from) => (to + from === 2 || Buffer.from(bytes).includes('"news"') ? hourMs : 0);
    world.machines[0]!.side = 1;
    maps.push(await open(world, 2, hasMerge));
    world.machines[0]!.side = 0;
    for (const turn of range(15)) {
      maps[turn % 2]!.set('busy', turn);
      await world.run(1_000);
    }
    maps[0]!.set('key', 1, { ttlMs: 3_000 });
    await world.run(1_000);
    expect(maps[1]!.has('key')).toBe(true);
  });

  test('a clock that goes back does not move the time, although its only peer has just opened', async () => {
    const world = new World(1, 2);
    const first = await open(world, 0, hasMerge);
    first.set('key', 1, { ttlMs: 5_000 });
    world.roundTripMs = 50;
    const maps = [first, await open(world, 1, hasMerge)];
    await world.run(1_000);
    world.machines[0]!.clockAheadMs = -hourMs;
    await world.run(3_000);
    expect(keysOf(maps)).toEqual(['key', 'key']);
    await world.run(1_500);
    expect(keysOf(maps)).toEqual(['', '']);
  });

  test('a process that has heard only a part of evenly split clocks does not move the time', async () => {
    const { world, maps } = await openEvenlySplit(hasMerge);
    world.crash(3);
    // The other fast clock answers first, and the two look like a majority when the others ask.
    world.delayMsOf = (to, bytes) => {
      const text = Buffer.from(bytes).toString();
      if (to !== 3) return 0;
      if (text.includes('"kind":"ask"')) return 100;
      return /"clock":\[\d+,0,/.test(text) ? 200 : 0;
    };
    maps[3] = await open(world, 3, hasMerge);
    await world.run(7_000);
    expect(keysOf(maps)).toEqual(Array(4).fill('key'));
    await world.run(3_000);
    expect(keysOf(maps)).toEqual(['', '', '', '']);
  });

  test('a key follows a step once, although the first to make it starts again before its peers have followed', async () => {
    const { world, maps } = await openEvenlySplit(hasMerge);
    world.crash(0);
    // It takes the time of the map from 1, and then finds a majority with 2. The others wait for the answer of 0.
    world.delayMsOf = (to, bytes, from) => (to === 3 && from === 2 && isOffer(bytes) ? 100 : 0);
    for (const _ of range(2)) {
      world.crash(3);
      maps[3] = await open(world, 3, hasMerge);
      await world.run(1_000);
    }
    await world.run(5_500);
    expect(keysOf(maps.slice(1))).toEqual(Array(3).fill('key'));
    await world.run(2_500);
    expect(keysOf(maps.slice(1))).toEqual(['', '', '']);
  });

  test('a fast clock that starts first after a stop of all takes no key from the other file', async () => {
    const world = new World(1, 2);
    const [first] = [await open(world, 0, hasMerge), await open(world, 1, hasMerge)];
    first.set('key', 1, { ttlMs: 60_000 });
    await world.run(1_000);
    for (const index of [0, 1]) world.crash(index);
    world.machines[0]!.clockAheadMs = hourMs;
    const maps = [await open(world, 0, hasMerge), await open(world, 1, hasMerge)];
    await world.run(20_000);
    expect(keysOf(maps)).toEqual(['key', 'key']);
  });

  test.each([1, 2, 3])('keys expire when all %i clocks leap, as after a sleep of their machine', async (count) => {
    const world = new World(1, count);
    const maps: AnyMap[] = [];
    for (const index of range(count)) maps.push(await open(world, index, hasMerge));
    maps[0]!.set('key', 1, { ttlMs: 600_000 });
    await world.run(1_000);
    for (const machine of world.machines) machine.clockAheadMs = hourMs;
    await world.run(11_000);
    expect(keysOf(maps)).toEqual(Array(count).fill(''));
  });
});

test('the key of a fast clock that has founded a map without a merge ends on time, once that clock is outvoted', async () => {
  const world = new World(1, 3);
  world.machines[0]!.clockAheadMs = hourMs;
  const maps = [await open(world, 0, false)];
  maps[0]!.set('key', 1, { ttlMs: 20_000 });
  for (const index of [1, 2]) maps.push(await open(world, index, false));
  await world.run(19_000);
  expect(keysOf(maps)).toEqual(['key', 'key', 'key']);
  await world.run(1_100);
  expect(keysOf(maps)).toEqual(['', '', '']);
});

test('an addition counts in a key that was created again by a clock which could not be asked', async () => {
  const world = new World(1, 2);
  world.machines[1]!.clockAheadMs = -1_500;
  world.hidesClocks = true;
  const right = await world.settle(openSharedMap(Counter, world.optionsOf(0)));
  const slow = await world.settle(openSharedMap(Counter, world.optionsOf(1)));
  const count = (map: typeof right, by: number): unknown =>
    map.update('hits', (hits) => hits.increment(map.actorFor('hits'), by), map.has('hits') ? {} : { ttlMs: 10_000 });
  count(right, 100);
  await world.run(10_000);
  count(right, 10);
  await world.run(400);
  expect(slow.get('hits')!.value).toBe(110);
  count(slow, 1);
  await world.run(3_000);
  expect([right, slow].map((map) => map.get('hits')!.value)).toEqual([11, 11]);
});

const sweep = seeds(...range(Number(process.env['MAP_SEEDS'] ?? 8)));

test.each(sweep)('keys outlast their writers and the wrong clock that founded the map: seed %i', async (seed) => {
  const world = new World(seed, 5);
  const { random, machines } = world;
  world.roundTripMs = random.pick([0, 50, 300]);
  const hasMerge = seed % 2 === 1;
  const isSlow = seed % 8 < 6;
  machines[0]!.clockAheadMs = random.pick([5_000, 60_000, hourMs]) * (isSlow ? -1 : 1);
  const more = random.chance(0.5) ? {} : { directory: undefined };
  const slackMs = 3 * world.roundTripMs + 500;
  const maps = new Map<number, AnyMap>();
  const writes: { readonly key: string; readonly endMs: number }[] = [];
  const write = (map: AnyMap): void => {
    const key = `key ${writes.length}`;
    map.set(key, 1, { ttlMs: 40_000 });
    writes.push({ key, endMs: world.nowMs + 40_000 });
  };
  const start = async (index: number): Promise<void> => {
    maps.set(index, await open(world, index, hasMerge, more));
    write(maps.get(index)!);
  };
  const stop = async (index: number): Promise<void> => {
    if (random.chance(0.5)) await world.settle(maps.get(index)!.close());
    else await world.run(slackMs);
    maps.delete(index);
    world.crash(index);
  };

  await start(0);
  await start(1);
  if (random.chance(0.3)) {
    await stop(1);
    await start(1);
  }
  await stop(random.below(2));
  await world.run(random.pick([0, 1_000, 5_000]));
  for (const index of [2, 3, 4]) await start(index);
  // These writes cross the step, and must follow it exactly once.
  for (let turn = 0; turn < 40; turn++) {
    write(random.pick([...maps.values()]));
    await world.run(100);
  }
  await world.run(4_000);
  while (world.nowMs < writes.at(-1)!.endMs + 2 * slackMs) {
    for (const [index, map] of maps) {
      // A step back makes keys last longer.
      const misjudged = writes.filter(({ key, endMs }) =>
        map.has(key) ? isSlow && world.nowMs > endMs + slackMs : world.nowMs < endMs - slackMs,
      );
      expect(misjudged, `process ${index} at ${world.nowMs} ms`).toEqual([]);
    }
    await world.run(500);
  }
});

test.each(sweep)(
  'each key lasts for its ttl in every process, while one clock is wrong, through a rollout and a scale-down: seed %i',
  async (seed) => {
    const world = new World(seed, 2 + ((seed >> 1) % 3));
    const { random, machines } = world;
    world.roundTripMs = random.pick([0, 50, 300]);
    const hasMerge = seed % 2 === 1;
    const more = random.chance(0.5) ? {} : { directory: undefined };
    /** The time that a write takes to arrive, and by which the estimates of a clock may be off. */
    const slackMs = 3 * world.roundTripMs + 500;
    const maps = new Map<number, AnyMap>();
    const wrong = random.below(machines.length);
    const setWrongClock = (): void => {
      machines[wrong]!.clockAheadMs = random.pick([0, 1_500, 60_000, hourMs, 48 * hourMs]) * random.pick([1, -1]);
    };
    const writes: { readonly key: string; readonly atMs: number; readonly ttlMs: number }[] = [];
    const writeFor = async (ms: number): Promise<void> => {
      for (let left = ms; left > 0; left -= 500) {
        const write = { key: `key ${writes.length}`, atMs: world.nowMs, ttlMs: random.pick([3_000, 20_000]) };
        random.pick([...maps.values()]).set(write.key, 1, { ttlMs: write.ttlMs });
        writes.push(write);
        await world.run(500);
        for (const [index, map] of maps) {
          const misjudged = writes.filter(({ key, atMs, ttlMs }) => {
            const ageMs = world.nowMs - atMs;
            return map.has(key) ? ageMs > ttlMs + slackMs : ageMs > slackMs && ageMs < ttlMs - slackMs;
          });
          expect(misjudged, `process ${index} at ${world.nowMs} ms`).toEqual([]);
        }
      }
    };
    const stop = async (index: number): Promise<void> => {
      await world.settle(maps.get(index)!.close());
      maps.delete(index);
      world.crash(index);
    };

    setWrongClock();
    for (const index of machines.keys()) maps.set(index, await open(world, index, hasMerge, more));
    await world.run(5_000);
    await writeFor(5_000);
    for (const index of machines.keys()) {
      // Of two clocks, the one that started the map gives its time, and its correction is a step like any other.
      if (random.chance(0.6) && (machines.length > 2 || wrong === 1)) setWrongClock();
      await writeFor(4_000);
      await stop(index);
      await writeFor(1_000);
      maps.set(index, await open(world, index, hasMerge, more));
      await writeFor(4_000);
    }
    for (const index of random.shuffle([...machines.keys()]).slice(1)) {
      await stop(index);
      await writeFor(5_000);
    }
  },
);
