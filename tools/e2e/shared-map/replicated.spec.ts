/** `replicated()` and `expiresAt()` in virtual time. */
import { ObservedSet } from '@engram/conflict';
import { openSharedMap } from '@engram/gossip';
import { describe, expect, test } from 'vitest';
import { World } from './world.js';

function watched(promise: Promise<void>) {
  const state = { isDone: false };
  void promise.then(() => (state.isDone = true));
  return state;
}

describe.each([true, false])('with a merge: %s', (hasMerge) => {
  function open(world: World, index: number, more = {}) {
    const options = { ...world.optionsOf(index), ...more };
    return world.settle(hasMerge ? openSharedMap<number>(Math.max, options) : openSharedMap<number>(options));
  }

  test('a write is confirmed by its push, with no further message', async () => {
    const world = new World(1, 2);
    const [map] = [await open(world, 0), await open(world, 1)];
    await world.run(1_000);
    const before = world.sentMessages;
    map.set('key', 1);
    await world.settle(map.replicated());
    expect(world.sentMessages - before).toBe(1);
  });

  test('no time confirms a write during a cut, and no later push stands for it', async () => {
    const world = new World(1, 2);
    const [map, peer] = [await open(world, 0), await open(world, 1)];
    world.machines[1].isCutOff = true;
    map.set('missed', 1);
    const first = watched(map.replicated());
    await world.run(40_000);
    expect(first.isDone).toBe(false);
    world.machines[1].isCutOff = false;
    map.set('later', 1);
    const keys = map.replicated().then(() => [...peer.keys()].sort());
    expect([await world.settle(keys), first.isDone]).toEqual([['later', 'missed'], true]);
  });

  test('the content of the file counts as written', async () => {
    const world = new World(1, 2);
    const before = await open(world, 0);
    before.set('key', 1);
    await world.settle(before.saved());
    world.crash(0);
    const waiting = watched((await open(world, 0)).replicated());
    await world.run(2_000);
    expect(waiting.isDone).toBe(false);
    await open(world, 1);
    await world.run(2_000);
    expect(waiting.isDone).toBe(true);
  });

  test('a key that is overwritten faster than a slow link sends it is confirmed', async () => {
    const world = new World(1, 2);
    const [map, peer] = [await open(world, 0, { messageBytesMax: 1 }), await open(world, 1)];
    world.roundTripMs = 100;
    let found;
    for (let value = 1; value < 200 && !found; value++) {
      for (const key of 'abc') map.set(key, value);
      if (value === 20) void map.replicated().then(() => (found = [...'abc'].map((key) => peer.get(key) >= 20)));
      await world.run(10);
    }
    expect(found).toEqual([true, true, true]);
  });

  test.each([1, 2, 3])('under loss and cuts, a peer has each write that is confirmed: seed %i @slow', async (seed) => {
    const world = new World(seed, 3);
    const { random } = world;
    const [map, ...peers] = [
      await open(world, 0, { messageBytesMax: 150 }),
      await open(world, 1),
      await open(world, 2),
    ];
    world.lossRate = 0.2;
    const written = new Map<string, number>();
    const calls = [];
    for (let value = 1; value <= 300; value++) {
      if (random.chance(0.05)) random.pick(world.machines).isCutOff = true;
      if (random.chance(0.05)) for (const machine of world.machines) machine.isCutOff = false;
      const key = `key ${random.below(30)}`;
      map.set(key, value);
      written.set(key, value);
      const due = [...written];
      const lacking = () => due.filter(([each, least]) => !peers.some((peer) => peer.get(each) >= least));
      if (random.chance(0.3)) calls.push(map.replicated().then(lacking));
      await world.run(random.pick([0, 0, 10, 500]));
    }
    for (const machine of world.machines) machine.isCutOff = false;
    expect((await world.settle(Promise.all(calls))).flat()).toEqual([]);
  });

  test('a key has the same remaining time by a right clock and by a wrong one', async () => {
    const world = new World(1, 3);
    world.machines[2].clockAheadMs = 3_600_000;
    const maps = [await open(world, 0), await open(world, 1), await open(world, 2)];
    await world.run(5_000);
    maps[0].set('brief', 1, { ttlMs: 10_000 });
    maps[0].set('lasting', 1);
    await world.run(4_000);
    for (const [at, map] of maps.entries()) {
      const wallMs = 1_800_000_000_000 + world.nowMs + world.machines[at].clockAheadMs;
      expect(Math.abs(map.expiresAt('brief') - wallMs - 6_000)).toBeLessThanOrEqual(100);
      expect([map.expiresAt('lasting'), map.expiresAt('unknown')]).toEqual([undefined, undefined]);
      expect([...map.entries({ prefix: 'b' })]).toEqual([['brief', 1]]);
    }
    await world.run(6_200);
    expect(maps.map((map) => [map.expiresAt('brief'), ...map.entries({ prefix: 'b' })])).toEqual(
      Array(3).fill([undefined]),
    );
  });

  test('a further set moves the deadline by the rule of its kind of map', async () => {
    const world = new World(1, 1);
    const map = await open(world, 0);
    const nowMs = 1_800_000_000_000 + world.nowMs;
    const deadlines = [{ ttlMs: 5_000 }, { ttlMs: 1_000 }, {}].map((options) => {
      map.set('key', 1, options);
      return map.expiresAt('key');
    });
    expect(deadlines).toEqual(hasMerge ? Array(3).fill(nowMs + 5_000) : [nowMs + 5_000, nowMs + 1_000, undefined]);
  });
});

test('a tied key expires with the last of its ties', async () => {
  const world = new World(1, 2);
  const maps = await world.settle(Promise.all([0, 1].map((at) => openSharedMap(world.optionsOf(at)))));
  const endMs = 1_800_000_000_000 + world.nowMs + 9_000;
  maps[0].set('user', 0, { tied: true, ttlMs: 9_000 });
  await world.run(100);
  maps[1].set('user', 1, { tied: true, ttlMs: 1_000 });
  await world.run(100);
  expect(maps.map((map) => map.expiresAt('user'))).toEqual([endMs, endMs]);
});

test('a delta that the peer cannot apply yet is not confirmed', async () => {
  const world = new World(1, 3);
  const maps = await world.settle(Promise.all([0, 1, 2].map((at) => openSharedMap(ObservedSet, world.optionsOf(at)))));
  const add = (at: number, item: string) => maps[at].update('key', (set) => set.add('actor', item));
  for (let count = 0; count < 100; count++) add(0, `item ${count}`);
  await world.run(2_000);
  // The second delta builds on the first, which the only peer that stays in reach lacks.
  world.delayMsOf = (to, _bytes, from) => (from === 1 && to === 2 ? 60_000 : 0);
  add(1, 'first');
  await world.run(100);
  world.machines[1].isCutOff = true;
  add(0, 'second');
  expect(await world.settle(maps[0].replicated().then(() => maps[2].get('key').has('second')))).toBe(true);
});
