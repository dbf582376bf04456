/** What the buttons Pin, Unpin, Correct and Forget do, without a browser. */
import { EngramClient, type Memory } from '@engram/client';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import type * as Forgetting from '../page/forgetting.js';
import type * as Pins from '../page/pins.js';
import type * as Versions from '../page/versions.js';
import { httpNode, type HttpNode } from './http-node.js';

let node: HttpNode;
let client: EngramClient;
let forgetting: typeof Forgetting;
let pins: typeof Pins;
let versions: typeof Versions;
beforeAll(async () => {
  node = await httpNode();
  const origin = await node.server.listen({ host: '127.0.0.1', port: 0 });
  client = new EngramClient(origin);
  const absolute = fetch;
  vi.stubGlobal('fetch', (path: string, init: RequestInit) =>
    absolute(new URL(path, origin), { ...init, signal: null }),
  );
  vi.stubGlobal('location', { origin });
  vi.stubGlobal('sessionStorage', { getItem: () => null });
  forgetting = await import('../page/forgetting.js');
  pins = await import('../page/pins.js');
  versions = await import('../page/versions.js');
});
afterAll(() => (vi.unstubAllGlobals(), node.close()));

/** Returns how many exchanges of chats go too. */
async function forget(memory: Memory): Promise<number> {
  const going = await forgetting.goingWith(memory);
  await forgetting.forget(memory, going);
  return going.exchanges;
}

const latest = async (space: string) => (await client.recall('gate', { space })).memories[0]!.memory;

test('after Pin and Unpin, every version expires when the memory would have', async () => {
  const [space, metadata] = ['expiring', { 'engram.expires_at': '2200-01-01T00:00:00Z' }];
  await client.remember('The gate is closed', { space, metadata });
  await pins.togglePin(await latest(space));
  expect((await latest(space)).tags).toEqual(['pinned']);
  await pins.togglePin(await latest(space));
  const version = { tags: [], metadata };
  expect((await client.list({ space })).memories).toMatchObject([version, version]);
  expect((await client.recall('gate', { space })).memories).toHaveLength(1);
});

test('a memory of an early release, whose expiry is no time, can be pinned', async () => {
  const space = 'early';
  await client.remember('The gate is open', { space });
  await pins.togglePin({ ...(await latest(space)), metadata: { 'engram.expires_at': '2200-01-01' } });
  expect((await latest(space)).tags).toEqual(['pinned']);
});

const pinned = { tags: ['pinned'], metadata: { 'engram.expires_at': '2200-01-01T00:00:00Z' } };
const idsIn = async (space: string) => (await client.list({ space })).memories.map(({ id }) => id);

async function storedByChat(space: string) {
  await client.remember('User: Note it', { space, id: 'turn.a.1-0', metadata: { engram_stated: ['gate'] } });
  return client.remember('The gate is closed', { space, id: 'gate', ...pinned });
}

test('the exchange that stored a fact outlasts Unpin, and goes with Forget', async () => {
  await pins.togglePin(await storedByChat('chat'));
  expect(await idsIn('chat')).toEqual(['turn.a.1-0.1', 'unpinned-gate']);
  expect([await forget(await latest('chat')), await idsIn('chat')]).toEqual([1, []]);
});

test('Unpin changes nothing if that exchange was corrected', async () => {
  const [space, metadata] = ['corrected', { 'engram.supersedes': 'turn.a.1-0' }];
  const fact = await storedByChat(space);
  await client.remember('User: Note that', { space, id: 'fix', metadata });
  await expect(pins.togglePin(fact)).rejects.toThrow('would lose');
  expect(await idsIn(space)).toEqual(['fix', 'gate', 'turn.a.1-0']);
});

test('Unpin does not end the opt-out of a project', async () => {
  const [space, id] = ['opted-out', 'engram-opt-out.1'];
  await pins.togglePin(await client.remember('Opted out', { space, id, ...pinned }));
  expect(await idsIn(space)).toContain(id);
});

test('Forget takes the versions that Pin and Unpin have made', async () => {
  const space = 'toggled';
  await client.remember('The gate is closed', { space, metadata: pinned.metadata });
  for (let toggles = 0; toggles < 3; toggles++) await pins.togglePin(await latest(space));
  await forget(await latest(space));
  expect(await idsIn(space)).toEqual([]);
});

test('Forget takes an earlier version, and leaves a memory that only has the same text', async () => {
  const space = 'restated';
  await client.remember('The gate is closed', { space, id: 'monday', whenMs: 1_000 });
  await client.remember('The gate is closed', { space, id: 'sunday' });
  const metadata = { 'engram.supersedes': 'monday' };
  await forget(await client.remember('The gate is closed', { space, id: 'friday', metadata }));
  expect(await idsIn(space)).toEqual(['sunday']);
});

test('Forget says when a key has got another value', async () => {
  const [first, second] = [await client.put('gate', 'open'), await client.put('gate', 'closed')];
  await expect(forget(first)).rejects.toThrow('was not forgotten');
  expect([await forget(second), await client.getByKey('gate')]).toEqual([0, undefined]);
});

const textsIn = async (space: string) =>
  (await client.recall('gate', { space })).memories.map(({ memory }) => memory.content);

test.each(['id', 'key'])('a stale list neither corrects nor pins a memory with an outdated %s', async (kind) => {
  const [space, content] = [`stale-${kind}`, 'The gate is open'];
  const shown = await (kind === 'id' ? client.remember(content, { space }) : client.put('gate', content, { space }));
  await versions.correct(shown, { content: 'The gate is closed' });
  await versions.correct(shown, { content: 'The gate is closed' });
  const message = 'This memory has changed, and now says “The gate is closed”.';
  await expect(versions.correct(shown, { content: 'The gate is gone' })).rejects.toMatchObject({ message });
  await expect(pins.togglePin(shown)).rejects.toMatchObject({ message });
  expect(await textsIn(space)).toEqual(['The gate is closed']);
});

test('a stale list does not store a forgotten memory again', async () => {
  const space = 'stale-forgotten';
  const shown = await client.remember('The gate is open', { space });
  await client.forget(shown.id, { space });
  await expect(versions.correct(shown, { content: 'The gate is closed' })).rejects.toThrow('has been forgotten');
  expect(await idsIn(space)).toEqual([]);
});

test('of two corrections at the same moment, one is stored', async () => {
  const space = 'rivals';
  const shown = await client.remember('The gate is open', { space });
  const results = await Promise.allSettled(
    ['red', 'blue'].map((is) => versions.correct(shown, { content: `The gate is ${is}` })),
  );
  expect(results.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected']);
  expect(await textsIn(space)).toHaveLength(1);
});

test('a correction from a list that lacks a pin keeps the pin', async () => {
  const space = 'pinned-meanwhile';
  const shown = await client.remember('The gate is open', { space });
  for (const _click of [1, 2]) await pins.togglePin(shown);
  await versions.correct(shown, { content: 'The gate is closed' });
  expect((await client.recall('gate', { space })).memories).toMatchObject([{ memory: { tags: ['pinned'] } }]);
  expect(await idsIn(space)).toHaveLength(3);
});

test('Forget takes nothing if the memory was corrected while the page asked', async () => {
  const space = 'corrected-meanwhile';
  const shown = await client.remember('The gate is open', { space });
  const going = await forgetting.goingWith(shown);
  await versions.correct(shown, { content: 'The gate is closed' });
  await expect(forgetting.forget(shown, going)).rejects.toThrow('was not forgotten');
  expect(await idsIn(space)).toHaveLength(2);
});
