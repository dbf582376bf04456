import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { partsOf } from '@engram/kernel/internal/node';
import { expect, onTestFinished, test } from 'vitest';
import { watchSyncs } from '../../../../tools/testing/test-syncs.js';
import { openSharedMap } from '../index.js';
import { HttpLink } from './http-link.js';
import { SwimLink, type SwimCarrier } from './swim-link.js';

async function watchedMap() {
  const root = mkdtempSync(join(tmpdir(), 'gossip-'));
  const path = join(root, 'new', 'map.map');
  const syncs = await watchSyncs(() => (existsSync(path) ? readFileSync(path, 'utf8') : undefined));
  const map = await openSharedMap<number>(Math.max, { directory: join(root, 'new') });
  onTestFinished(async () => {
    await map.close();
    rmSync(root, { recursive: true });
  });
  return { map, syncs };
}

test('a new directory is synced, a new file before it gets its name, and its directory afterwards', async () => {
  const { syncs } = await watchedMap();
  expect(syncs).toEqual([
    ['directory', undefined],
    ['file', undefined],
    ['directory', expect.any(String)],
  ]);
});

test.each(['saved', 'close'] as const)(
  '%s() resolves only when the last change is written and synced',
  async (method) => {
    const { map, syncs } = await watchedMap();
    map.set('first', 1);
    await new Promise(setImmediate);
    map.set('last', 2);
    await map[method]();
    expect(syncs.at(-1)).toEqual(['file', expect.stringContaining('last')]);
  },
);

/** A member with one peer, which takes the requests that `onRequest` does not throw for. */
function carrier(onRequest: (bytes: Uint8Array) => unknown): SwimCarrier {
  return {
    name: 'self',
    address: '',
    members: { reachable: [{ name: 'peer' }] },
    on: () => () => {},
    handle: () => () => {},
    async request(_to, bytes) {
      await onRequest(bytes);
      return new Uint8Array();
    },
  };
}

test.each(['is overtaken by a write', 'fails'])(
  'a map that keeps its actor sends only what is synced, also if a sync %s',
  async (fate) => {
    const directory = mkdtempSync(join(tmpdir(), 'gossip-'));
    const duringSync: (() => void)[] = [];
    const syncs = await watchSyncs(() => {
      duringSync.shift()?.();
      return existsSync(join(directory, 'map.map')) ? readFileSync(join(directory, 'map.map'), 'utf8') : '';
    });
    const wasSynced: Record<string, boolean> = {};
    let isPeerUp = false;
    const down = Object.assign(new Error('the peer is down'), { code: 'connection_refused' });
    const swim = carrier((bytes) => {
      if (!isPeerUp) throw down;
      for (const key of ['first', 'second'])
        if (Buffer.from(bytes).includes(key)) wasSynced[key] ??= syncs.at(-1)![1].includes(key);
    });
    const map = await openSharedMap<number>(Math.max, { directory, swim });
    onTestFinished(async () => {
      isPeerUp = false;
      down.code = 'route_not_found';
      await map.close();
      rmSync(directory, { recursive: true });
    });
    isPeerUp = true;
    map.set(map.actorFor('key'), 1);
    await map.saved();
    await new Promise(setImmediate);
    duringSync.push(() => {
      map.set('second', 1);
      if (fate === 'fails') throw new Error('the disk has failed');
    });
    map.set('first', 1);
    await expect.poll(() => Object.keys(wasSynced), { interval: 1 }).toHaveLength(2);
    expect(wasSynced).toEqual({ first: true, second: true });
  },
);

const listener = { received: () => {}, maySend: () => true, peersChanged: () => {}, refused: () => {} };

test('over HTTP, a map that cannot sync sends neither a request nor a reply', async () => {
  const [unsynced, peer] = [await HttpLink.open('map', {}), await HttpLink.open('map', {})];
  for (const link of [unsynced, peer]) onTestFinished(() => link.close());
  const heard: Uint8Array[] = [];
  unsynced.start({
    ...listener,
    maySend: async () => false,
    received: (from, bytes) => void unsynced.send(from, bytes),
  });
  peer.start({ ...listener, received: (_from, bytes) => void heard.push(bytes) });
  expect(await unsynced.send(peer.address, Uint8Array.of(0x90))).toBe('unreachable');
  expect(await peer.send(unsynced.address, Uint8Array.of(0x90))).toBe('delivered');
  expect(heard).toEqual([]);
});

test('over swim, long messages that are sent together are not mixed, and a repeated chunk is refused', async () => {
  const [chunks, heard]: Uint8Array[][] = [[], []];
  let receive!: (chunk: Uint8Array) => unknown;
  const swim = carrier((chunk) => chunks.push(chunk));
  swim.handle = (handler) => {
    receive = (chunk) => handler(chunk, { from: 'peer' });
    return () => {};
  };
  const link = new SwimLink('map', swim, partsOf(undefined));
  link.start({ ...listener, received: (_from, bytes) => void heard.push(bytes) });
  const messages = [1, 2].map((byte) => Buffer.alloc(200_000, byte));
  await Promise.all(messages.map((message) => link.send('peer', message)));
  for (const chunk of chunks) await receive(chunk);
  expect(heard.map((bytes, at) => messages[at]!.equals(bytes))).toEqual([true, true]);
  for (const chunk of chunks.slice(0, 2)) await receive(chunk);
  await expect(receive(chunks[1]!)).rejects.toMatchObject({ code: 'invalid_argument' });
});
