/** Deltas, expiry, collected deletes and stored actors under faults. `MAP_SEEDS=300` runs more seeds. */
import { ObservedSet } from '@engram/conflict';
import { openSharedMap, type LiveMap, type SharedMapOptions, type WriteOptions } from '@engram/gossip';
import { expect, test } from 'vitest';
import { seeds } from '../../testing/test-tier.js';
import { World } from './world.js';

type Sets = LiveMap<ObservedSet<number>, never>;
const range = (length: number): number[] => Array.from({ length }, (_, at) => at);
const open = (world: World, index: number, options: SharedMapOptions = {}): Promise<Sets> =>
  world.settle(openSharedMap<ObservedSet<number>>(ObservedSet, { ...world.optionsOf(index), ...options }));
async function openAll(world: World, options?: SharedMapOptions): Promise<Sets[]> {
  const maps: Sets[] = [];
  for (const index of world.machines.keys()) maps.push(await open(world, index, options));
  return maps;
}
const add = (map: Sets, key: string, items: number[], options?: WriteOptions): unknown =>
  map.update(key, (set) => items.reduce((all, item) => all.add(map.actorFor(key), item), set), options);
const contentOf = (map: Sets): string => JSON.stringify([...map].sort(([a], [b]) => (a < b ? -1 : 1)));

test.each(seeds(...range(Number(process.env['MAP_SEEDS'] ?? 8))))(
  'what was saved stays, what was removed stays away, and all become equal: seed %i',
  async (seed) => {
    const world = new World(seed, 3);
    const { random, machines } = world;
    for (const machine of machines) machine.clockAheadMs = random.below(2_000);
    const options = { collectDeletes: seed % 4 > 0 };
    const maps = await openAll(world, options);
    const reports: string[] = [];
    const rewound = new Set<number>();
    const isTrue = (index: number, peer: number, reason: string): boolean => {
      if (reason.includes('its file lacks')) return rewound.has(index);
      const [, ms, relation] = /clock is at least (\d+) ms (\w+)/.exec(reason) ?? [];
      const aheadMs = machines[peer]!.clockAheadMs - machines[index]!.clockAheadMs;
      return Number(ms) <= (relation === 'ahead' ? aheadMs : -aheadMs);
    };
    const watch = (map: Sets, index: number): unknown =>
      map.on('peer-reported', ({ peer, reason }) => isTrue(index, Number(peer), reason) || reports.push(reason));
    maps.forEach(watch);
    // All create the large value at once. In some seeds it expires, and each write renews it.
    const large = seed % 4 === 3 ? { ttlMs: 600_000 } : {};
    for (const [at, map] of maps.entries())
      add(
        map,
        'large',
        range(20).map((item) => -1 - item - 20 * at),
        large,
      );

    /** Whether an item of the large value, or a key, must exist at the end. It is absent here while that is open. */
    const model = new Map<number | string, boolean>();
    const removed = new Set<number | string>();
    const promise = (map: Sets, what: number | string, exists: boolean): void => {
      if (!exists && !removed.has(what)) model.delete(what);
      if (!exists) removed.add(what);
      void map.saved().then(() => exists !== removed.has(what) && model.set(what, exists));
    };
    const lossRate = (world.lossRate = random.pick([0, 0.1, 0.3]));
    const snapshots = machines.map((_, index) => [world.snapshot(index)]);
    /** What only one disk has cannot outlast that disk, so the peers get everything first. */
    const rewind = async (index: number): Promise<void> => {
      world.lossRate = 0;
      for (const machine of machines) machine.isCutOff = false;
      await world.run(30_000);
      world.lossRate = lossRate;
      const isDamaged = seed % 3 === 2;
      if (isDamaged) world.damage(index, random.pick(['deleted', 'cut', 'corrupted']));
      else if (random.chance(0.5)) world.loseTail(index);
      else random.pick(snapshots[index]!)();
      rewound.add(index);
      for (const machine of machines) machine.isCutOff = random.chance(0.4);
      maps[index] = await open(world, index, options).catch((error) => {
        if (!isDamaged || error.code !== 'store_damaged') throw error;
        world.damage(index, 'deleted');
        return open(world, index, options);
      });
      watch(maps[index], index);
    };
    for (let step = 0; step < 80; step++) {
      const index = random.below(3);
      if (random.chance(0.2)) snapshots[index]!.push(world.snapshot(index));
      if (random.chance(0.025)) await rewind(index);
      const map = maps[index]!;
      const action = random.pick(['add', 'add', 'add', 'remove', 'create', 'delete', 'brief', 'reuse', 'cut', 'crash']);
      // A first deadline or a renewal, perhaps of a key that another process has deleted.
      for (const key of [...map.keys()].filter((name, at) => name.startsWith('key') && (at + step) % 8 === 0))
        add(map, key, [step], { ttlMs: 600_000 });
      if (action === 'add') {
        add(map, 'large', [step], large);
        promise(map, step, true);
      } else if (action === 'remove' && map.get('large')?.value.length) {
        const item = random.pick(map.get('large')!.value);
        map.update('large', (set) => set.remove(map.actorFor('large'), item), large);
        promise(map, item, false);
      } else if (action === 'create') {
        add(map, `key ${step}`, [step], random.chance(0.3) ? { ttlMs: 600_000 } : {});
        promise(map, `key ${step}`, true);
      } else if (action === 'delete') {
        for (const key of [...map.keys()].filter((name) => name.startsWith('key') && random.chance(0.3))) {
          map.delete(key);
          promise(map, key, false);
        }
      } else if (action === 'brief') add(map, 'brief', [step], { ttlMs: 1 + random.below(5_000) });
      else if (action === 'reuse') {
        if (random.chance(0.5)) map.delete('reused');
        add(map, 'reused', [step], random.chance(0.3) ? { ttlMs: 3_000 } : {});
        expect(map.get('reused')!.has(step)).toBe(true);
      } else if (action === 'cut') machines[index]!.isCutOff = random.chance(0.5);
      else if (action === 'crash') {
        world.crash(index);
        machines[index]!.isCutOff ||= random.chance(0.3);
        watch((maps[index] = await open(world, index, options)), index);
      }
      await world.run(random.pick([0, 5, 20, 40, 100, 1_000]));
    }
    world.lossRate = 0;
    for (const machine of machines) machine.isCutOff = false;
    await world.run(60_000);

    // A map that is read from its file alone must be equal too.
    world.crash(0);
    machines[0]!.isCutOff = true;
    for (const map of [...maps, await open(world, 0)]) {
      const has = (what: number | string): boolean =>
        typeof what === 'string' ? map.has(what) : map.get('large')!.has(what);
      expect([...model].filter(([what, exists]) => has(what) !== exists)).toEqual([]);
      expect([contentOf(map), map.size, map.has('brief')]).toEqual([contentOf(maps[0]!), [...map].length, false]);
    }
    expect([model.size > 10, reports]).toEqual([true, []]);
  },
);

test.each(seeds(...range(Number(process.env['MAP_SEEDS'] ?? 8))))(
  'a value that nobody renews lasts for its window and no longer, although clocks differ: seed %i',
  async (seed) => {
    const world = new World(seed, 3);
    const { random } = world;
    const [ttlMs, skewMs] = [3_000, random.pick([50, 300, 1_000, 2_000])];
    // Processes that have not heard of each other's creation yet share the later deadline. They sync before they send.
    const spreadMs = 500;
    for (const machine of world.machines) machine.clockAheadMs = random.below(skewMs);
    const maps = await openAll(world, { collectDeletes: random.chance(0.5) });
    const firstHits = new Map<Sets, number>();
    while (world.nowMs < 4 * ttlMs) {
      const writer = random.pick(maps);
      if (!writer.has('hits')) firstHits.set(writer, world.nowMs);
      add(writer, 'hits', [world.nowMs], writer.has('hits') ? {} : { ttlMs });
      expect(writer.get('hits')!.has(world.nowMs)).toBe(true);
      await world.run(random.pick([20, 100, 400]));
      const shown = maps.flatMap((map) => map.get('hits')?.value ?? []);
      expect(world.nowMs - Math.min(...shown)).toBeLessThanOrEqual(ttlMs + skewMs + spreadMs);
      for (const [map, atMs] of firstHits)
        if (world.nowMs < atMs + ttlMs - skewMs) expect(map.get('hits')?.has(atMs)).toBe(true);
    }
  },
);

test('while all change one large value, neither pushes, comparisons nor files carry it whole', async () => {
  const world = new World(1, 3);
  const maps = await openAll(world, { intervalMs: 200 });
  add(maps[0]!, 'large', range(3_000));
  await world.run(1_000);
  for (const map of maps) add(map, 'large', [0]);
  await world.run(1_000);
  world.sentBytes = world.writtenBytes = 0;
  for (const step of range(100)) {
    add(maps[step % 3]!, 'large', [step % 7]);
    await world.run(20);
  }
  await world.run(1_000);
  expect(new Set(maps.map(contentOf)).size).toBe(1);
  // A change goes to two peers, and at most two spare copies follow.
  expect(world.sentBytes / 100).toBeLessThan(1_200);
  expect(world.writtenBytes / 300).toBeLessThan(300);
});

test.each([
  ['keeps its actor if its peers answer', false, 1],
  ['takes a new actor if it is cut off', true, 12],
])('after a crash, no peer has a write that the file lacks, and the map %s', async (_name, isCutOff, actors) => {
  const world = new World(1, 5);
  const peer = await open(world, 1);
  for (const index of [2, 3, 4]) await open(world, index);
  const reports: unknown[] = [];
  for (const round of range(12)) {
    world.machines[0]!.isCutOff = isCutOff;
    const map = await open(world, 0);
    map.on('peer-reported', (report) => reports.push(report));
    add(map, 'key', [round]);
    await world.settle(map.saved());
    world.machines[0]!.isCutOff = false;
    await world.run(1_500);
    expect(peer.get('key')!.has(round)).toBe(true);
    add(map, 'key', [100 + round]);
    await world.run(30);
    world.crash(0);
  }
  expect(Object.keys(peer.get('key')!.toJSON().known!)).toHaveLength(actors);
  expect(reports).toEqual([]);
});

test('a process that returns after an hour brings back no deleted or expired key, and ends no renewed one', async () => {
  const world = new World(1, 3);
  const [first, away] = [await open(world, 0, { collectDeletes: true }), await open(world, 1)];
  const expired: string[] = [];
  first.on('expired', ({ keys }) => expired.push(...keys));
  for (const key of ['deleted', 'again', 'shortened']) add(first, key, [1]);
  for (const key of ['expired', 'renewed']) add(first, key, [1], { ttlMs: 5_000 });
  await world.run(1_000);
  world.machines[1]!.isCutOff = true;
  for (const key of ['deleted', 'offline']) add(away, key, [3]);
  await world.settle(away.close());
  for (const key of ['deleted', 'again']) first.delete(key);
  add(first, 'again', [2]);
  add(first, 'shortened', [2], { ttlMs: 10_000 });
  add(first, 'renewed', [2], { ttlMs: 7_200_000 });
  for (const machine of world.machines) machine.clockAheadMs = 3_600_000;
  await world.run(10_000);
  expect(expired).toEqual(['expired', 'shortened']);

  // It meets only a process that has never had those keys.
  const heir = await open(world, 2);
  world.crash(0);
  world.machines[1]!.isCutOff = false;
  const returned = await open(world, 1);
  expect(returned.has('deleted')).toBe(false);
  await world.run(1_000);
  for (const map of [returned, heir])
    expect(Object.fromEntries([...map].map(([key, set]) => [key, set.value]))).toEqual({
      again: [2],
      offline: [3],
      renewed: [1, 2],
    });
});
