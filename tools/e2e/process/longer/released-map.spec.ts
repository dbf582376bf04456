/** The files of shared maps between the last release and today's code, and a peer that is refused. */
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import * as types from '@engram/conflict';
import * as today from '@engram/gossip';
import { instant, Random } from '@engram/kernel';
import { expect, onTestFinished, test } from 'vitest';
import { buildRelease } from '../../releases/build-release.js';
import { lastRelease, refusedRelease } from '../../releases/releases.js';

/** Opens maps of sets with today's code, or with that of the last release. */
async function openSets(code: 'today' | 'released', options: today.SharedMapOptions = {}) {
  const load = (name: string) =>
    import(pathToFileURL(join(buildRelease(lastRelease), `packages/${name}/dist/index.js`)).href);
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

test('a file goes from the last release to today and back', async () => {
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
  expect((await openSets('released', { directory })).count()).toBe(104);
});

test.each([false, true])('the last release opens what a crash leaves; saveDeltas: %s', async (saveDeltas) => {
  const directory = mkdtempSync(join(tmpdir(), 'engram-map-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const { map, add } = await openSets('today', { directory, saveDeltas });
  for (const from of [0, 100]) {
    add('a', from, 100);
    await map.saved();
  }
  cpSync(join(directory, 'map.map'), join(directory, 'crashed/map.map'));
  expect((await openSets('released', { directory: join(directory, 'crashed') })).count()).toBe(200);
});

const load = (commit: string): Promise<typeof today> =>
  import(pathToFileURL(join(buildRelease(commit), 'packages/gossip/dist/index.js')).href);

const refusal =
  'it runs a release before 0.9.0; upgrade all processes to 0.9.0 first, or stop all and start the new release on each';

function closedAtEnd<Open extends { close(): Promise<void> }>(map: Open): Open {
  onTestFinished(() => map.close());
  return map;
}

test('a file of the last release opens, and its map synchronizes with one of that release', async () => {
  const released = await load(lastRelease);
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

test('no kind of map opens from a peer of an older release, and the error names the way out', async () => {
  const old = closedAtEnd(await (await load(refusedRelease)).openSharedMap(Math.max));
  old.set('key', 1);
  const peers = [old.address];
  const error = {
    code: 'precondition_failed',
    message: `Cannot copy the map "map" from ${old.address}: ${refusal}.`,
  };
  await expect(today.openSharedMap(Math.max, { peers })).rejects.toMatchObject(error);
  await expect(today.openSharedMap({ peers })).rejects.toMatchObject(error);
  expect([...old]).toEqual([['key', 1]]);
});

test('a map that copies another peer reports the one of an older release', async () => {
  const old = closedAtEnd(await (await load(refusedRelease)).openSharedMap(Math.max));
  const source = closedAtEnd(await today.openSharedMap(Math.max));
  source.set('key', 1);
  const map = closedAtEnd(await today.openSharedMap(Math.max, { peers: [old.address, source.address] }));
  const reported = new Promise((resolve) => map.on('peer-reported', resolve));
  expect(map.status().loadedFrom).toBe(source.address);
  expect(await reported).toEqual({ peer: old.address, reason: refusal });
});

test.each([0, 1])(
  'a GossipCore of today and one of the last release become equal if number %i begins',
  async (first) => {
    const sides = [today, await load(lastRelease)].map(({ GossipCore }, side) => {
      const values = new Map(Array.from({ length: 100 }, (_, at) => [`${at + 50 * side}`, side]));
      const merge = (_tree, key, other) => values.set(key, Math.max(values.get(key) ?? 0, other)).get(key);
      const core = new GossipCore(['tree'], { get: (_tree, key) => values.get(key), merge }, Random.fromSeed(1));
      for (const key of values.keys()) core.handle({ kind: 'changed', tree: 'tree', key }, instant(0));
      return { core, values };
    });
    const events = [[first, { kind: 'peers', peers: [`${1 - first}`] }]];
    for (const [side, event] of events)
      for (const effect of sides[side].core.handle(event, instant(0))) {
        expect(effect.kind).not.toBe('peer-reported');
        if (effect.kind === 'send') events.push([1 - side, { kind: 'received', from: `${side}`, bytes: effect.bytes }]);
      }
    expect([sides[0].values.size, sides[0].values]).toEqual([150, sides[1].values]);
  },
);
