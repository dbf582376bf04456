/** A map whose file or clock is wrong says so. */
import { Counter } from '@engram/conflict';
import { openSharedMap, type SharedMapOptions, type WriteOptions } from '@engram/gossip';
import { expect, test } from 'vitest';
import { World } from './world.js';

async function open(world: World, index: number, options: SharedMapOptions = {}) {
  const reports: string[] = [];
  const map = await world.settle(
    openSharedMap(Counter, { ...world.optionsOf(index), ...options }).then((opened) => {
      opened.on('peer-reported', ({ reason }) => reports.push(reason));
      return opened;
    }),
  );
  const count = async (write?: WriteOptions): Promise<void> => {
    map.update('hits', (hits) => hits.increment(map.actorFor('hits')), write);
    await world.run(1_000);
  };
  return { map, reports, count };
}

test.each(['answers', 'is cut off', 'is no member'].flatMap((fate) => [[fate, false] as const, [fate, true] as const]))(
  'an older copy loses no write, and is reported, if the only peer that knows better %s: collectDeletes %s',
  async (fate, collectDeletes) => {
    const world = new World(1, 3);
    const [first, informed] = [await open(world, 0, { collectDeletes }), await open(world, 1), await open(world, 2)];
    await first.count();
    const restore = world.snapshot(0);
    world.machines[2]!.isCutOff = true;
    await first.count();
    restore();
    world.machines[2]!.isCutOff = false;
    world.machines[1]!.isCutOff = fate !== 'answers';
    const reachable = (fate === 'is no member' ? ['2'] : ['1', '2']).map((name) => ({ name }));
    const swim = { ...world.optionsOf(0).swim!, members: { reachable } };
    const restored = await open(world, 0, { collectDeletes, swim });
    const actor = restored.map.actorFor('hits');
    await restored.count();
    world.machines[1]!.isCutOff = false;
    await world.run(30_000);
    expect([restored, informed].map(({ map }) => map.get('hits')!.value)).toEqual([3, 3]);
    expect([restored.reports, informed.reports]).toEqual([[expect.stringContaining('its file lacks')], []]);
    expect(actor).not.toBe(first.map.actorFor('hits'));
  },
);

test.each([
  [120_000, 60_000, true],
  [800, 400, true],
  [0, 5, false],
  [300, 60_000, false],
])(
  'a clock is %i ms behind, and writes keys that last %i ms: both sides report it once, %s',
  async (behindMs, ttlMs, isReported) => {
    const world = new World(1, 2);
    world.machines[1]!.clockAheadMs = -behindMs;
    const [right, slow] = [await open(world, 0), await open(world, 1)];
    for (let round = 0; round < 12; round++) await slow.count({ ttlMs });
    expect([right.reports, slow.reports]).toEqual(
      ['ms behind', 'ms ahead'].map((words) => (isReported ? [expect.stringContaining(words)] : [])),
    );
  },
);

test('maps without a merge report clocks that make a key expire on arrival', async () => {
  const world = new World(1, 2);
  world.machines[1]!.clockAheadMs = 60_000;
  const reasons: string[] = [];
  const slow = await world.settle(openSharedMap(world.optionsOf(0)));
  const fast = await world.settle(openSharedMap(world.optionsOf(1)));
  for (const map of [slow, fast]) map.on('peer-reported', ({ reason }) => reasons.push(reason));
  slow.set('key', 1, { ttlMs: 30_000 });
  await world.run(500);
  expect(reasons).toEqual([expect.stringContaining('ms ahead of'), expect.stringContaining('ms behind')]);
});
