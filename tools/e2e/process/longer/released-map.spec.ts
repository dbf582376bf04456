/** Shared maps of the built releases among those of today. */
import { randomBytes } from 'node:crypto';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import * as types from '@engram/conflict';
import * as today from '@engram/gossip';
import { expect, onTestFinished, test } from 'vitest';
import { buildRelease } from '../../releases/build-release.js';

test('a released map keeps synchronizing, takes a key that was set again for deleted, and sees no bytes', async () => {
  const entry = join(buildRelease('38f1757c'), 'packages/gossip/dist/index.js');
  const released = (await import(pathToFileURL(entry).href)) as typeof today;
  const key = randomBytes(32).toString('base64');
  const reports: string[] = [];
  async function start({ openSharedMap }: typeof today, options: today.SharedMapOptions) {
    const map = await openSharedMap<unknown>((a, b) => ((a as number) > (b as number) ? a : b), { key, ...options });
    map.on('peer-reported', ({ reason }) => reports.push(reason));
    onTestFinished(() => map.close());
    return map;
  }
  const equalTo = (map: today.SharedMap<unknown>, { address }: { address: string }) =>
    new Promise<void>((resolve) => map.on('equal', ({ peer }) => peer === address && resolve()));
  const rarely = { intervalMs: 3_600_000, quietMaxMs: 3_600_000 };
  const old = await start(released, { intervalMs: 50, quietMaxMs: 50 });
  const a = await start(today, { peers: [old.address], ...rarely });
  await equalTo(a, old);
  const b = await start(today, { peers: [a.address], ...rarely });
  await equalTo(b, a);

  // Nobody compares now, so these arrive as pushes.
  b.set('new', 1);
  b.set('again', 9);
  await expect.poll(() => Object.fromEntries(old)).toEqual({ new: 1, again: 9 });
  b.delete('again');
  b.set('again', 2);
  b.set('bytes', Uint8Array.of(1));
  await expect.poll(() => Object.fromEntries(old)).toEqual({ new: 1 });

  old.setPeers([a.address]);
  old.set('old', 1);
  old.delete('new');
  await expect.poll(() => Object.fromEntries(b)).toEqual({ old: 1, again: 2, bytes: Uint8Array.of(1) });
  await equalTo(old, a);
  await equalTo(await start(today, { peers: [old.address] }), old);
  expect([Object.fromEntries(old), reports]).toEqual([{ old: 1 }, []]);
});

/** Opens maps of sets with today's code, or with that of 915489ee. */
async function openSets(code: 'today' | 'released', options: today.SharedMapOptions = {}) {
  const load = (name: string) =>
    import(pathToFileURL(join(buildRelease('915489ee'), `packages/${name}/dist/index.js`)).href);
  const { openSharedMap }: typeof today = code === 'today' ? today : await load('gossip');
  const { ObservedSet }: typeof types = code === 'today' ? types : await load('conflict');
  const map = await openSharedMap<types.ObservedSet<number>>(ObservedSet, options);
  const reports: string[] = [];
  map.on('peer-reported', ({ reason }) => reports.push(reason));
  onTestFinished(() => map.close());
  const add = (actor: string, from: number, count = 1): void =>
    void map.update('key', (set) =>
      Array.from({ length: count }).reduce<typeof set>((all, _, at) => all.add(actor, from + at), set),
    );
  return { map, reports, add, count: () => map.get('key')?.value.length };
}

test('a large value converges through a map of 915489ee, and beside one', async () => {
  const rarely = { intervalMs: 3_600_000, quietMaxMs: 3_600_000 };
  const a = await openSets('today', rarely);
  a.add('a', 0, 100);
  const b = await openSets('today', { peers: [a.map.address], ...rarely });
  const old = await openSets('released', { peers: [b.map.address], ...rarely });
  await expect.poll(old.count).toBe(100);
  const c = await openSets('today', { peers: [old.map.address], ...rarely });
  expect(c.count()).toBe(100);
  const all = [a, b, old, c];
  for (const [at, { add }] of all.entries()) add(`actor ${at}`, 100 + at);
  a.map.update('key', (set) => set.remove('a', 0));
  await expect.poll(() => all.map(({ count }) => count())).toEqual([103, 103, 103, 103]);
  const compare = async ({ map }: typeof a, other: typeof a): Promise<void> => {
    map.setPeers([]);
    map.setPeers([other.map.address]);
    await new Promise((resolve) => map.on('equal', resolve));
  };
  await compare(old, a);
  await compare(b, old);
  expect(all.flatMap(({ reports }) => reports)).toEqual([]);

  b.map.update('brief', (set) => set.add('b', 1), { ttlMs: 600_000 });
  await compare(old, b);
  await expect.poll(() => b.reports).toEqual([expect.stringContaining('a release before 0.3.0')]);
  expect([[...old.map.keys()], old.reports]).toEqual([['key'], []]);

  b.map.setPeers([a.map.address, old.map.address]);
  b.map.update('key', (set) => set, { ttlMs: 600_000 });
  old.map.delete('key');
  await expect.poll(() => all.filter(({ map }) => map.has('key')).length).toBe(0);
});

test('a file goes from 915489ee to today and back, until it has something that the release does not know', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'engram-map-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  for (const [round, code] of (['released', 'today', 'released', 'today'] as const).entries()) {
    const { map, add, count } = await openSets(code, { directory });
    add('a', 0, 100);
    await map.saved();
    add('a', 100 + round);
    expect(count()).toBe(101 + round);
    if (round === 3) add(map.actorFor('key'), 0);
    await map.close();
  }
  await expect(openSets('released', { directory })).rejects.toThrow('has format 2');
});

test.each([false, true])('915489ee opens what a crash leaves, unless saveDeltas is on: %s', async (saveDeltas) => {
  const directory = mkdtempSync(join(tmpdir(), 'engram-map-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const { map, add } = await openSets('today', { directory, saveDeltas });
  for (const from of [0, 100]) {
    add('a', from, 100);
    await map.saved();
  }
  cpSync(join(directory, 'map.map'), join(directory, 'crashed/map.map'));
  const opened = openSets('released', { directory: join(directory, 'crashed') });
  if (saveDeltas) await expect(opened).rejects.toThrow('has format 2');
  else expect((await opened).count()).toBe(200);
});

const loadLastRelease = async () =>
  (await import(pathToFileURL(join(buildRelease('c714e0d3'), 'packages/gossip/dist/index.js')).href)) as typeof today;

function closedAtEnd<Open extends { close(): Promise<void> }>(map: Open): Open {
  onTestFinished(() => map.close());
  return map;
}

test('a file of c714e0d3 opens, and its map synchronizes with one of that release', async () => {
  const released = await loadLastRelease();
  const directory = mkdtempSync(join(tmpdir(), 'engram-map-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const before = await released.openSharedMap(Math.max, { directory });
  for (const key of ['kept', 'deleted']) before.set(key, 1);
  before.set('expiring', 2, { ttlMs: 3_600_000 });
  before.delete('deleted');
  await before.close();

  const old = closedAtEnd(await released.openSharedMap(Math.max));
  old.set('old', 3);
  const upgraded = await today.openSharedMap(Math.max, { directory, peers: [old.address] });
  expect(Object.fromEntries(upgraded)).toEqual({ kept: 1, expiring: 2, old: 3 });
  upgraded.set('new', 4);
  await upgraded.close();
  const content = { kept: 1, expiring: 2, old: 3, new: 4 };
  expect(Object.fromEntries(old)).toEqual(content);
  const rolledBack = await released.openSharedMap(Math.max, { directory });
  await rolledBack.close();
  expect(Object.fromEntries(rolledBack)).toEqual(content);
});

test('a map without a merge does not open beside a map of c714e0d3', async () => {
  const old = closedAtEnd(await (await loadLastRelease()).openSharedMap(Math.max));
  old.set('key', 1);
  await expect(today.openSharedMap({ peers: [old.address] })).rejects.toMatchObject({
    code: 'invalid_options',
    message: expect.stringContaining('merge'),
  });
  expect([...old]).toEqual([['key', 1]]);
});

test('a map without a merge reports a map of c714e0d3 that joins it, and takes none of its keys', async () => {
  const map = closedAtEnd(await today.openSharedMap());
  const reported = new Promise((resolve) => map.on('peer-reported', ({ reason }) => resolve(reason)));
  const old = closedAtEnd(await (await loadLastRelease()).openSharedMap(Math.max, { peers: [map.address] }));
  old.set('key', 1);
  expect(await reported).toContain('merge');
  await old.close();
  expect(map.size).toBe(0);
});

test('c714e0d3 refuses the file of a map without a merge', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'engram-map-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  await (await today.openSharedMap({ directory })).close();
  await expect((await loadLastRelease()).openSharedMap(Math.max, { directory })).rejects.toThrow('has format 3');
});
