/** Shared maps of the built releases among those of today. */
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import * as types from '@engram/conflict';
import * as today from '@engram/gossip';
import { expect, onTestFinished, test } from 'vitest';
import { buildRelease } from '../../releases/build-release.js';

/** Opens maps of sets with today's code, or with that of 915489ee. */
async function openSets(code: 'today' | 'released', options: today.SharedMapOptions = {}) {
  const load = (name: string) =>
    import(pathToFileURL(join(buildRelease('915489ee'), `packages/${name}/dist/index.js`)).href);
  const { openSharedMap }: typeof today = code === 'today' ? today : await load('gossip');
  const { ObservedSet }: typeof types = code === 'today' ? types : await load('conflict');
  const map = await openSharedMap<types.ObservedSet<number>>(ObservedSet, options);
  onTestFinished(() => map.close());
  const add = (actor: string, from: number, count = 1): void =>
    void map.update('key', (set) =>
      Array.from({ length: count }).reduce<typeof set>((all, _, at) => all.add(actor, from + at), set),
    );
  return { map, add, count: () => map.get('key')?.value.length };
}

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
