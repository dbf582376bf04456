/** Rollouts of a shared map without a directory, between the last release and today's code. */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import * as today from '@engram/gossip';
import { createHost, partsOf } from '@engram/kernel/internal/node';
import { systemHost } from '@engram/kernel/node';
import * as swimOfToday from '@engram/swim';
import { describe, expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../harness/free-ports.js';
import { buildRelease } from '../../releases/build-release.js';
import { lastRelease } from '../../releases/releases.js';

async function open({ openSharedMap }: typeof today, options: today.SharedMapOptions = {}) {
  const map = await openSharedMap<number | string>((a, b) => (a > b ? a : b), options);
  onTestFinished(() => map.close());
  return map;
}
type MergedMap = Awaited<ReturnType<typeof open>>;

/** Records of every tree, and values of which few fit into one response. */
function fill(map: MergedMap): void {
  for (let key = 0; key < 5_000; key++) map.set(`key ${key}`, key, key % 5 === 0 ? { ttlMs: 600_000 } : {});
  for (let key = 0; key < 60; key++) map.set(`large ${key}`, 'x'.repeat(30_000));
  for (let key = 0; key < 100; key++) map.delete(`key ${key}`);
  for (let key = 0; key < 10; key++) map.set(`key ${key}`, -1);
}

const lastingOf = (map: MergedMap) => new Map([...map].filter(([key]) => !key.startsWith('lively')));

function keepWriting(map: MergedMap): () => void {
  let count = 0;
  const timer = setInterval(() => {
    count += 1;
    map.set('lively', count);
    map.set(`lively ${count}`, 1, { ttlMs: 200 });
  }, 1);
  return () => clearInterval(timer);
}

const load = (name: string) =>
  import(pathToFileURL(join(buildRelease(lastRelease), `packages/${name}/dist/index.js`)).href);
const released: typeof today = await load('gossip');
const releasedSwim: typeof swimOfToday = await load('swim');

describe('beside the last release', () => {
  test('a map opens with all the content of a released one that keeps changing', async () => {
    const old = await open(released);
    fill(old);
    onTestFinished(keepWriting(old));
    const next = await open(today, { peers: [old.address] });
    expect(lastingOf(next)).toEqual(lastingOf(old));
    expect(next.status().loadedFrom).toBe(old.address);
  });

  test('a released map opens with all the content of one of today, and both get later changes', async () => {
    const present = await open(today);
    fill(present);
    const old = await open(released, { peers: [present.address] });
    await expect.poll(() => old.size).toBe(present.size);
    old.set('from the release', 1);
    present.set('from today', 1);
    await expect.poll(() => present.has('from the release')).toBe(true);
    await expect.poll(() => old.has('from today')).toBe(true);
    expect(lastingOf(old)).toEqual(lastingOf(present));
  });

  test('a map that closes hands over to a released one that keeps changing', async () => {
    const old = await open(released);
    const leaving = await open(today);
    fill(leaving);
    onTestFinished(keepWriting(old));
    leaving.setPeers([old.address]);
    await leaving.close();
    expect(lastingOf(old)).toEqual(lastingOf(leaving));
    expect(leaving.status().handedOver).toBe(true);
  });

  test('a map opens with values of a released one that together exceed the limit of a response', async () => {
    const old = await open(released);
    for (let key = 0; key < 200; key++) old.set(`${key}`, key % 10 === 0 ? 'x'.repeat(1_500_000) : key);
    expect((await open(today, { peers: [old.address] })).size).toBe(200);
  });
});

type OpenKind = (code: typeof today, options: today.LastWriteMapOptions) => Promise<AnyKind>;
type AnyKind = today.LiveMap<number> | today.LastWriteMap<number>;

const kinds: [string, OpenKind][] = [
  ['with', (code, options) => code.openSharedMap<number>(Math.max, options)],
  ['without', (code, options) => code.openSharedMap<number>(options)],
];

/** A process with a map, which over swim has the swim of the same release. */
async function startProcess(code: typeof today, openKind: OpenKind, link: string, listen: string, peers: string[]) {
  const { createSwim } = code === today ? swimOfToday : releasedSwim;
  const swim = link === 'swim' ? await createSwim({ cluster: 'shop', listen, peers }) : undefined;
  await swim?.join();
  const map = await openKind(code, swim ? { swim } : { listen, peers });
  const reports: string[] = [];
  map.on('peer-reported', ({ reason }) => reports.push(reason));
  let stopped: Promise<void> | undefined;
  const stop = () => (stopped ??= map.close().then(() => swim?.leave().then(() => swim.close())));
  onTestFinished(stop);
  return { map, swim, reports, stop };
}

const kindsAndLinks = kinds.flatMap(([kind, openKind]) =>
  ['their own port', 'swim'].map((link) => [kind, link, openKind] as const),
);

test.for(kindsAndLinks)(
  'three maps %s a merge, over %s, are upgraded and rolled back under writes, and lose nothing',
  async ([, link, openKind]) => {
    const soon = { timeout: 20_000 };
    const peers = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
    const running = new Map<string, Awaited<ReturnType<typeof startProcess>>>();
    const allReports: string[][] = [];
    const expected: Record<string, number> = {};
    let writes = 0;
    const write = ({ map }: { map: AnyKind }): void => {
      writes += 1;
      const key = `key ${writes}`;
      map.set(key, writes);
      if (writes % 7 === 0) map.delete(key);
      else expected[key] = writes;
    };
    const timer = setInterval(() => running.forEach(write), 2);
    onTestFinished(() => clearInterval(timer));

    for (const code of [released, today, released])
      for (const listen of peers) {
        const leaving = running.get(listen);
        running.delete(listen);
        await leaving?.stop();
        const started = await startProcess(code, openKind, link, listen, peers);
        running.set(listen, started);
        allReports.push(started.reports);
        await sleep(200);
        if (code !== today) continue;
        const latest = Object.keys(expected).slice(-6);
        await started.map.replicated();
        const others = [...running.values()].filter((other) => other !== started);
        expect(latest.filter((key) => !others.some(({ map }) => map.has(key)))).toEqual([]);
      }
    clearInterval(timer);

    expect(writes).toBeGreaterThan(20);
    for (const { map } of running.values()) await expect.poll(() => Object.fromEntries(map), soon).toEqual(expected);
    expect(allReports.flat()).toEqual([]);
  },
);

test.for(kindsAndLinks)(
  'a map %s a merge, over %s, loses no push to a peer that was rolled back without a word',
  async ([, link, openKind]) => {
    const peers = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
    const peer = await startProcess(today, openKind, link, peers[0]!, peers);
    const { map } = await startProcess(today, openKind, link, peers[1]!, peers);
    await peer.map.close();
    // The released map knows no peer, and so sends nothing by itself.
    const { swim } = peer;
    const withoutMembers = swim && {
      name: swim.name,
      address: swim.address,
      members: { reachable: [] },
      on: () => () => undefined,
      request: swim.request.bind(swim),
      handle: swim.handle.bind(swim),
    };
    await using rolledBack = await openKind(
      released,
      withoutMembers ? { swim: withoutMembers } : { listen: peers[0]! },
    );
    const reports: unknown[] = [];
    rolledBack.on('peer-reported', (report) => reports.push(report));
    map.set('key', 1);
    await map.replicated();
    expect([rolledBack.get('key'), reports]).toEqual([1, []]);
  },
);

test.for(kinds)('a released map %s a merge gets the keys of a slow clock that is outvoted', async ([, openKind]) => {
  const soon = { timeout: 20_000 };
  const peers = (await freePorts(4)).map((port) => `127.0.0.1:${port}`);
  const maps: AnyKind[] = [];
  onTestFinished(async () => void (await Promise.all(maps.map((map) => map.close()))));
  const start = async (code: typeof today, options = {}): Promise<AnyKind> => {
    const map = await openKind(code, { listen: peers[maps.length]!, peers, ...options });
    maps.push(map);
    return map;
  };
  const parts = { ...partsOf(systemHost), wallClockMs: () => Date.now() - 3_600_000 };
  const old = await start(released);
  old.set('old', 1, { ttlMs: 600_000 });
  const slow = await start(today, { host: createHost(parts, systemHost) });
  slow.set('slow', 2, { ttlMs: 600_000 });
  await start(today);
  await start(today);

  for (const map of maps) await expect.poll(() => Object.fromEntries(map), soon).toEqual({ old: 1, slow: 2 });
  slow.set('brief', 3, { ttlMs: 2_000 });
  await expect.poll(() => old.has('brief'), soon).toBe(true);
  await expect.poll(() => old.has('brief'), soon).toBe(false);
  old.delete('slow');
  for (const map of maps) await expect.poll(() => Object.fromEntries(map), soon).toEqual({ old: 1 });
});
