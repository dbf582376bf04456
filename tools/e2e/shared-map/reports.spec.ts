/** A map whose file or clock is wrong says so. */
import { Counter } from '@engram/conflict';
import { openSharedMap, type SharedMapOptions, type WriteOptions } from '@engram/gossip';
import { expect, onTestFinished, test, vi } from 'vitest';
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
  [120_000, true],
  [800, false],
])('maps that share their time report once that a clock is %i ms behind: %s', async (behindMs, isReported) => {
  const world = new World(1, 2);
  world.machines[1]!.clockAheadMs = -behindMs;
  const [right, slow] = [await open(world, 0), await open(world, 1)];
  for (let round = 0; round < 90; round++) await slow.count({ ttlMs: 400 });
  expect([right.reports, slow.reports]).toEqual(
    ['ms behind', 'ms ahead'].map((words) => (isReported ? [expect.stringContaining(words)] : [])),
  );
});

test('a peer that has yet to tell its clock is not blamed for the time of the map', async () => {
  const world = new World(1, 2);
  world.machines[1]!.clockAheadMs = 60_000;
  world.machines[1]!.isCutOff = true;
  const [right, fast] = [await open(world, 0), await open(world, 1)];
  world.delayMsOf = (_, bytes) => (Buffer.from(bytes).includes('"kind":"offer"') ? 500 : 0);
  world.machines[1]!.isCutOff = false;
  await right.count({ ttlMs: 30_000 });
  await world.run(2_000);
  const ofClocks = [expect.stringContaining('The map goes by one time')];
  expect([right.reports, fast.reports]).toEqual([ofClocks, ofClocks]);
});

test('a map does not open from a peer that offers no clock, and opens from one that does', async () => {
  const world = new World(1, 2);
  await (await open(world, 0)).count();
  world.olderProcess = 0;
  await expect(open(world, 1)).rejects.toMatchObject({
    code: 'precondition_failed',
    message: expect.stringContaining('upgrade all processes to 0.9.0 first'),
  });
  world.olderProcess = undefined;
  expect((await open(world, 1)).map.get('hits')!.value).toBe(1);
});

test('an open map reports once a peer that offers no clock', async () => {
  const world = new World(1, 2);
  world.olderProcess = 1;
  const [today, older] = [await open(world, 0), await open(world, 1)];
  for (let round = 0; round < 10; round++) await older.count();
  expect([today.reports, older.reports]).toEqual([[expect.stringContaining('a release before 0.9.0')], []]);
});

/** Each process goes by its own clock, as it does until a peer has answered. */
function worldOfOwnClocks(count: number): World {
  const world = new World(1, count);
  world.hidesClocks = true;
  return world;
}

const hourMs = 3_600_000;

async function openWithoutMerge(world: World, index: number) {
  const reports: { peer: string; reason: string }[] = [];
  const opening = openSharedMap(world.optionsOf(index)).then((opened) => {
    opened.on('peer-reported', (report) => reports.push(report));
    return opened;
  });
  return { map: await world.settle(opening), reports };
}

test('a clock leaps past deadlines, and its correction brings the keys back until they expire', async () => {
  const world = worldOfOwnClocks(2);
  const [right, wrong] = [await openWithoutMerge(world, 0), await openWithoutMerge(world, 1)];
  right.map.set('brief', 1, { ttlMs: 1_000 }).set('token', 1, { ttlMs: 30_000 });
  wrong.map.set('user', 1, { ttlMs: 30_000, tied: true });
  await world.run(100);
  const changes: string[] = [];
  wrong.map.on('change', ({ key, value }) => changes.push(`${key} ${value}`));
  world.machines[1]!.clockAheadMs = 60_000;
  await world.run(10_000);
  expect(wrong.map.size).toBe(0);

  world.machines[1]!.clockAheadMs = 0;
  expect([...wrong.map.keys()]).toEqual(['token', 'user']);
  await world.run(20_000);
  expect(changes.slice(3)).toEqual(['token 1', 'user 1', 'token undefined', 'user undefined']);
});

test.each([
  [hourMs, true],
  [60_000, false],
])('a write from a clock that is %i ms ahead causes one warning that names its writer: %s', async (aheadMs, warns) => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  onTestFinished(() => warn.mockRestore());
  const world = worldOfOwnClocks(4);
  const maps = [await openWithoutMerge(world, 0), await openWithoutMerge(world, 1), await openWithoutMerge(world, 2)];
  world.machines[1]!.clockAheadMs = aheadMs;
  for (const index of [1, 0, 1, 2]) {
    maps[index]!.map.set('key', index);
    await world.run(1_000);
  }
  const ifWarns = (...items: unknown[]) => (warns ? items : []);
  const ofWriter = { peer: '1', reason: expect.stringContaining('has made a write with a timestamp 60 minutes ahead') };
  expect(maps.map(({ reports }) => reports)).toEqual([ifWarns(ofWriter), [], ifWarns(ofWriter)]);
  const warnings = warn.mock.calls.filter(([, options]) => options?.code === 'ENGRAM_TIMESTAMP_AHEAD');
  const naming = expect.stringContaining('the process 1:');
  expect(warnings.map(([message]) => message)).toEqual(ifWarns(naming, naming));

  // The writer learns of it after the correction, a newcomer from its source, and a restarted process from its file.
  world.machines[1]!.clockAheadMs = 0;
  world.crash(0);
  const later = [maps[1]!, await openWithoutMerge(world, 3), await openWithoutMerge(world, 0)];
  await world.run(3_000);
  expect(later.map(({ reports }) => reports.map(({ reason }) => reason))).toEqual(
    ['it holds', 'it has sent', 'it holds'].map((words) => ifWarns(expect.stringContaining(words))),
  );
});

test('a map whose writes wait for a disk that hangs calls no peer reachable', async () => {
  const world = new World(1, 2);
  const opening = [0, 1].map((index) => openSharedMap<number>(Math.max, world.optionsOf(index)));
  const [map] = await world.settle(Promise.all(opening));
  world.machines[0].syncMsMax = 1_000_000_000;
  map.set(map.actorFor('key'), 1);

  await world.run(9_000);
  expect(map.status().peers).toEqual([{ name: '1', reachable: true }]);
  await world.run(2_000);
  expect(map.status().peers).toEqual([{ name: '1', reachable: false }]);
});
