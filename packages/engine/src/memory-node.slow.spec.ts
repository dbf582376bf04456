import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { openMemoryNode, type MemoryNodeHandle, type MemoryNodeOptions } from './index.js';

let root: string;
let open: MemoryNodeHandle[];

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'engram-memory-node-'));
  open = [];
});
afterEach(async () => {
  await Promise.all(open.map((node) => node.close()));
  rmSync(root, { recursive: true, force: true });
});

const silent = { info: () => undefined, warn: () => undefined, error: () => undefined };

async function start(id: string, options: Partial<MemoryNodeOptions> = {}): Promise<MemoryNodeHandle> {
  const node = await openMemoryNode({
    name: id,
    directory: join(root, id),
    preset: 'fast',
    policies: { partitions: 16 },
    log: silent,
    ...options,
  });
  open.push(node);
  return node;
}

/** Three nodes that have formed one cluster. */
async function three(): Promise<readonly [MemoryNodeHandle, MemoryNodeHandle, MemoryNodeHandle]> {
  const first = await start('a', { expect: 3 });
  const seeds = { expect: 3, peers: [first.address] };
  const nodes = [first, await start('b', seeds), await start('c', seeds)] as const;
  await Promise.all(nodes.map((node) => node.ready()));
  return nodes;
}

const contents = (answer: { readonly memories: readonly { readonly memory: { readonly content: string } }[] }) =>
  answer.memories.map(({ memory }) => memory.content);

test('a node alone remembers over a restart', async () => {
  const node = await start('a');
  await node.ready();
  await node.remember('The ferry leaves at nine from pier 4', { space: 'travel', id: 'ferry', tags: ['boat'] });
  await node.close();

  const again = await start('a');
  await again.ready();
  expect(contents(await again.recall('When does the ferry leave?', { space: 'travel' }))).toEqual([
    'The ferry leaves at nine from pier 4',
  ]);
  expect(await again.get('ferry', { space: 'travel' })).toMatchObject({ tags: ['boat'] });
});

test('a list of spaces that is empty or lacks a name does not stand for the default space', async () => {
  const node = await start('a');
  await node.ready();
  await node.remember('The ferry leaves at nine');
  expect(contents(await node.recall('ferry', { space: [] }))).toEqual([]);
  for (const space of [[undefined], new Array(1), null, new Set()])
    await expect(node.recall('ferry', { space } as never)).rejects.toMatchObject({ code: 'invalid_argument' });
  await expect(node.list({ metadata: new Map([['user', 'ada']]) } as never)).rejects.toThrow('metadata');
});

test('a node forgets by filter once that is confirmed, and deletes a space for good', async () => {
  const options = {
    name: 'a',
    directory: join(root, 'a'),
    preset: 'fast',
    policies: { partitions: 16 },
    log: silent,
  } as const;
  const node = await openMemoryNode(options);
  open.push(node);
  await node.ready();
  const space = 'users';
  for (const id of ['ada', 'bob']) await node.remember(`${id} likes tea`, { space, id, tags: [id] });
  await expect(node.forgetMatching({ tags: ['ada'] } as never, { space, confirm: true })).rejects.toThrow(/tags/);
  expect(await node.forgetMatching({ tag: 'ada' }, { space })).toMatchObject({ matched: 1, forgotten: 0 });
  expect(await node.forgetMatching({ tag: 'ada' }, { space, confirm: true })).toMatchObject({ forgotten: 1 });
  expect(await node.finalizeUpgrade()).toBe(false);
  expect(await node.deleteSpace(space)).toEqual({ memories: 1 });
  await node.remember('ada likes coffee', { space, id: 'ada' });
  await node.close();

  const again = await start('a');
  await again.ready();
  expect(contents(await again.recall('likes', { space }))).toEqual(['ada likes coffee']);
});

test('every node sees what was remembered through any other', async () => {
  const nodes = await three();
  for (const [index, node] of nodes.entries())
    await node.remember(`Note number ${index} about tea`, { space: `space-${index}`, id: `note-${index}` });

  for (const node of nodes) {
    for (const index of nodes.keys())
      expect(contents(await node.recall('tea', { space: `space-${index}` }))).toEqual([
        `Note number ${index} about tea`,
      ]);
    // A follower can answer for a slow primary here, and may lack the last 2 s.
    await vi.waitFor(async () => {
      const found = await node.recall('tea', { space: '*' });
      expect(contents(found).sort()).toEqual([0, 1, 2].map((index) => `Note number ${index} about tea`));
      expect(found).toMatchObject({ partial: false, missing: [] });
    }, 60_000);
    expect((await node.list({ space: 'space-1' })).memories).toHaveLength(1);
    expect((await node.spaces()).spaces.map(({ space }) => space)).toEqual([
      'default',
      'space-0',
      'space-1',
      'space-2',
    ]);
  }
  expect(await nodes[0].forget('note-2', { space: 'space-2', dryRun: true })).toBe(true);
  expect(await nodes[0].get('note-2', { space: 'space-2' })).toBeDefined();
  expect(await nodes[0].forget('note-2', { space: 'space-2' })).toBe(true);
  for (const node of nodes) expect(await node.get('note-2', { space: 'space-2' })).toBeUndefined();
});

test('a call during a failover waits for the new primary, and nothing acknowledged is lost', async () => {
  const [first, second, third] = await three();
  const spaces = Array.from({ length: 12 }, (_, index) => `space-${index}`);
  for (const space of spaces) await first.remember(`before ${space}`, { space });
  await first.close();

  for (const space of spaces) await second.remember(`after ${space}`, { space });
  for (const space of spaces)
    expect((await third.list({ space })).memories.map(({ content }) => content)).toEqual([
      `before ${space}`,
      `after ${space}`,
    ]);
});

test('what does not exist is empty, and not an error', async () => {
  const node = await start('a');
  await node.ready();
  await node.remember('Marta likes tea', { space: 'people' });

  expect(await node.get('nothing')).toBeUndefined();
  expect(await node.forget('nothing', { space: 'unknown' })).toBe(false);
  expect(await node.list({ space: 'unknown' })).toEqual({ memories: [], partial: false });
  expect(contents(await node.recall('tea', { space: 'unknown' }))).toEqual([]);
  expect(contents(await node.recall('tea', { space: ['unknown', 'people'] }))).toEqual(['Marta likes tea']);
});

test('a repeated call with the same id changes nothing, and another text under it is refused', async () => {
  const node = await start('a');
  await node.ready();
  const stored = await node.remember('Marta likes tea', { id: 'marta' });

  expect(await node.remember('Marta likes tea', { id: 'marta' })).toEqual(stored);
  await expect(node.remember('Marta likes coffee', { id: 'marta' })).rejects.toMatchObject({ code: 'id_conflict' });
});

test.each([
  ['an unknown option', (node: MemoryNodeHandle) => node.remember('x', { tag: 'a' } as never), 'tag'],
  ['an invalid space', (node: MemoryNodeHandle) => node.remember('x', { space: 'A b' }), '3 to 64 characters'],
  ['a text of another type', (node: MemoryNodeHandle) => node.remember(7 as never), 'content'],
  ['an empty cue', (node: MemoryNodeHandle) => node.recall(' '), 'cue'],
  ['an unknown level', (node: MemoryNodeHandle) => node.remember('x', { ack: 'most' as never }), 'ack'],
  ['no cue', (node: MemoryNodeHandle) => node.recall(undefined as never), 'cue'],
  ['a timeout as text', (node: MemoryNodeHandle) => node.recall('x', { timeoutMs: '5000' as never }), 'timeoutMs'],
  [
    'an embedding as JSON writes it',
    (node: MemoryNodeHandle) => node.remember('x', { embedding: { 0: 1 } as never }),
    'array of numbers',
  ],
  ['a limit out of range', (node: MemoryNodeHandle) => node.recall('x', { limit: 0 }), 'limit'],
])('%s is refused with a message that names it', async (_name, call, message) => {
  const node = await start('a');
  await node.ready();
  await expect(call(node)).rejects.toThrow(message);
});

test('vectors may be plain arrays, as models return them', async () => {
  const node = await start('a');
  await node.ready();
  await node.remember('north', { id: 'north', embedding: [0, 1] });
  await node.remember('east', { id: 'east', embedding: [1, 0] });
  const { memories } = await node.recall({ embedding: [0.9, 0.1] });
  expect(memories[0]).toMatchObject({ id: 'east', memory: { embedding: Float32Array.of(1, 0) } });
});

test('every node finds the patterns of a space', async () => {
  const nodes = await three();
  for (const day of [1, 2, 3])
    await nodes[0].remember(`Glacier near the volcano, day ${day}`, { space: 'ice', whenMs: Date.UTC(2026, 2, day) });
  for (const node of nodes) expect(await node.patterns({ space: 'ice' })).toMatchObject([{ label: 'glacier volcano' }]);
  expect(await nodes[0].patterns({ space: 'nowhere' })).toEqual([]);
});

test('a replica that may lack writes refuses to get and list, or says so where any replica may answer', async () => {
  const [first, second, third] = await three();
  await first.remember('one', { id: 'one' });
  expect(await third.list()).toMatchObject({ partial: false, memories: [{ id: 'one' }] });
  await third.close();
  await first.remember('two', { id: 'two' });
  await Promise.all([first.close(), second.close()]);

  const alone = await start('c');
  const timeoutMs = 1_000;
  for (const read of [() => alone.get('one', { timeoutMs }), () => alone.list({ timeoutMs })])
    await expect(read()).rejects.toMatchObject({ code: 'unavailable', hint: expect.stringContaining('`any`') });
  expect(await alone.get('one', { consistency: 'any' })).toMatchObject({ content: 'one', partial: true });
  expect(await alone.list({ consistency: 'any' })).toMatchObject({ memories: [{ id: 'one' }], partial: true });
  await expect(alone.get('one', { consistency: 'all' })).rejects.toMatchObject({ code: 'invalid_options' });
});

test('a call ends with its own timeout, and a node that closes leaves none open', async () => {
  const [first, second, third] = await three();
  await Promise.all([second.close(), third.close()]);
  const timed = async (timeoutMs: number): Promise<number> => {
    const startedAt = performance.now();
    await expect(first.remember('x', { timeoutMs })).rejects.toMatchObject({ name: 'EngramError' });
    return performance.now() - startedAt;
  };
  expect(await timed(300)).toBeLessThan(900);
  expect(await timed(4_000)).toBeGreaterThan(3_000);
  const pending = [first.remember('y'), first.value('lock').change(() => 'mine'), first.value('lock').read()];
  const settled = Promise.allSettled(pending);
  await first.close();
  expect((await settled).map(({ status }) => status)).toEqual(['rejected', 'rejected', 'rejected']);
});

test('a second node with the same id does not start, and the first one stays', async () => {
  const node = await start('a');
  await node.ready();
  await expect(start('a', { directory: join(root, 'copy'), peers: [node.address], expect: 1 })).rejects.toMatchObject({
    code: 'id_conflict',
  });
  await node.remember('still here');
  expect(node.failure).toBeUndefined();
});

test('a closed node refuses calls, and its directory and ports can be used again', async () => {
  const node = await start('a');
  await node.ready();
  const { address } = node;
  await Promise.all([node.close(), node.close()]);

  await expect(node.remember('x')).rejects.toMatchObject({ code: 'shutting_down' });
  const again = await start('a', { listen: address });
  await again.ready();
  expect(again.address).toBe(address);
});

test('a port that is taken is reported, and leaves nothing open', async () => {
  const node = await start('a');
  await expect(start('b', { listen: node.address, expect: 1 })).rejects.toMatchObject({ code: 'address_in_use' });
  await start('b');
});

test('a node watches the RAM of its program only if it is given a limit', async () => {
  const ofProgram = Buffer.alloc(2 ** 27, 1);
  const [watching, other] = [await start('a', { maxRamBytes: ofProgram.length }), await start('b')];
  await Promise.all([watching.ready(), other.ready()]);

  await expect(watching.remember('too much')).rejects.toMatchObject({ code: 'capacity_exhausted' });
  await expect(other.remember('this fits')).resolves.toMatchObject({ content: 'this fits' });
  await expect(start('c', { maxRamBytes: ofProgram.at(-1)! })).rejects.toThrow(/maxRamBytes/);
});

test('a node counts its calls by method', async () => {
  const node = await start('a');
  await node.ready();
  await node.remember('The ferry leaves at nine');
  await expect(node.recall('ferry', { limit: 0 })).rejects.toThrow('limit');
  expect(node.metrics()).toMatchObject({
    isReady: true,
    partitions: { primary: 16, withoutMajority: 0 },
    calls: { remember: { resolved: 1 }, recall: { rejected: 1 } },
  });
});
