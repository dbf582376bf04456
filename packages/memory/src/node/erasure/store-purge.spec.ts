import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseMemoryId, parseSpaceId } from '@engram/kernel';
import { open as openLmdb } from 'lmdb';
import { expect, onTestFinished, test } from 'vitest';
import { someOf } from '../../../../../tools/testing/test-tier.js';
import { rawTables } from '../database/database-copy.js';
import { completeDraft } from '../records/draft.js';
import { openMemories } from '../memories.js';
import { openMemoryStore } from '../memory-store.js';
import type { Operation, StoreOperation } from '../records/operation.js';
import { appliedRecord } from '../records/record-codec.js';
import type { MemoryStore } from '../store-contract.js';

const space = parseSpaceId('travel');
const idOf = (number: number) => parseMemoryId(`m${number}`);
const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, at) => from + at);

/** Every fiftieth is too large for a page. */
function stored(number: number, word: string): Operation {
  const content = `${word} ferry ${number} `.repeat(number % 50 === 0 ? 600 : 3);
  const draft = { space, content, tags: [word], metadata: { note: word } };
  return { kind: 'store', memory: completeDraft(draft, idOf(number), number) };
}
const forgotten = (number: number): Operation => ({ kind: 'forget', space, id: idOf(number), atMs: 1 });

function apply(store: MemoryStore, operations: readonly Operation[]): void {
  const first = store.applied.lsn + 1;
  store.apply(
    operations.map((operation, at) => ({
      lsn: first + at,
      hlc: 1n,
      partition: 0,
      epoch: 1,
      seq: first + at,
      operation,
    })),
  );
}

function newDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'engram-purge-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

async function opened(directory: string): Promise<MemoryStore> {
  const store = await openMemoryStore({ directory });
  onTestFinished(() => store.close());
  return store;
}

const filesWith = (directory: string, text: string | Buffer): string[] =>
  readdirSync(directory).filter((name) => readFileSync(join(directory, name)).includes(text));

/** Three of four memories are secret, and share their pages with the others. */
async function withSecrets(directory: string, count = 2_000): Promise<MemoryStore> {
  const store = await opened(directory);
  apply(
    store,
    range(0, count).map((number) => stored(number, number % 4 === 0 ? 'public' : 'secret')),
  );
  await store.flush();
  apply(
    store,
    range(0, count)
      .filter((number) => number % 4 !== 0)
      .map(forgotten),
  );
  await store.flush();
  return store;
}

test('a purge removes forgotten text from the file, and keeps what is written meanwhile @slow', async () => {
  const directory = newDirectory();
  const store = await withSecrets(directory);
  const file = join(directory, 'data.mdb');
  const before = statSync(file).size;
  expect(filesWith(directory, 'secret')).toEqual(['data.mdb']);

  let [isDone, written] = [false, 0];
  const purged = store.purge!.run().finally(() => (isDone = true));
  for (; !isDone; written++) {
    if (written < 200) apply(store, [stored(5_000 + written, 'later'), forgotten(4 * written)]);
    void store.flush();
    expect(store.lookup(space, idOf(1_996)).kind).toBe('memory');
    await new Promise(setImmediate);
  }
  await purged;

  expect(filesWith(directory, 'secret')).toEqual([]);
  expect(statSync(file).size).toBeLessThan(before);
  const contents = (of: MemoryStore) => ({
    summary: of.space(space),
    digest: of.digests.of(0),
    applied: of.applied,
    hits: of.recall([space], { text: 'later ferry 1996' }, { limit: 1_000 }).hits,
  });
  const expected = contents(store);
  expect(expected.summary).toMatchObject({ memories: 500, forgotten: 1_500 + Math.min(written, 200) });
  await store.close();
  expect(contents(await opened(directory))).toEqual(expected);
});

test('a rewrite keeps every record of every table, also where keys are prefixes of others @slow', async () => {
  const directory = newDirectory();
  const store = await opened(directory);
  const marked = (number: number) => ({ idempotency: { key: `k${number}`, fingerprint: 'f', expiresAtMs: 1e9 } });
  const { memory } = stored(1, 'kept') as StoreOperation;
  // Merged keys of requests have negative numbers in their table, and logged ones positive.
  store.merge(range(0, 6_000).map((number) => ({ ...forgotten(number), ...marked(number) })));
  apply(store, [
    ...range(6_000, 7_000).map((number) => ({ ...stored(number, 'public'), ...marked(number) })),
    { kind: 'delete-space', space: parseSpaceId('travel-too'), generation: 1, atMs: 1 },
    { kind: 'set-space-policy', space, policy: { ttlMs: 1_000 } },
    ...range(1, 129).map((length): Operation => {
      const id = parseMemoryId('x'.repeat(length));
      return { kind: 'conflict', memory: { ...memory, id }, others: [{ ...memory, id, content: 'lost' }] };
    }),
  ]);
  await store.close();
  const records = async (): Promise<string[]> => {
    const root = openLmdb({ path: directory, maxDbs: 8 });
    const all = [...rawTables(root)].flatMap(([name, table]) =>
      [...table.getKeys({})].map((key) => `${name} ${JSON.stringify(key)} ${table.get(key)?.toString('base64')}`),
    );
    await root.close();
    return all.filter((record) => !/^state "(clean|key-sums)"/.test(record));
  };
  const before = await records();
  const again = await opened(directory);
  await again.purge!.run();
  await again.close();
  expect(new Set(before.map((record) => record.split(' ')[0])).size).toBe(7);
  // A close that runs out of time leaves the segment to the next one.
  const isSegment = (record) => record.startsWith('state "segment/');
  const hadSegment = before.some(isSegment);
  expect((await records()).filter((record) => hadSegment || !isSegment(record))).toEqual(before);
});

test('a store remembers across restarts whether it owes a purge', async () => {
  const directory = newDirectory();
  let store = await opened(directory);
  const isOwedAfter = async (...operations: Operation[]): Promise<boolean> => {
    apply(store, operations);
    await store.close();
    store = await opened(directory);
    return store.purge!.isOwed;
  };
  expect(await isOwedAfter(stored(1, 'secret'))).toBe(false);
  expect(await isOwedAfter(forgotten(1))).toBe(true);
  await store.purge!.run();
  expect(await isOwedAfter()).toBe(false);
  expect(await isOwedAfter(stored(2, 'public'))).toBe(false);
  // The log has the text again.
  expect(await isOwedAfter(stored(1, 'secret'))).toBe(true);
});

test('a store that an earlier release has written since owes a purge', async () => {
  const directory = newDirectory();
  const store = await opened(directory);
  apply(store, [stored(1, 'public')]);
  await store.close();
  const root = openLmdb({ path: directory, maxDbs: 8 });
  await root.openDB('state', { encoding: 'binary' }).put('applied', appliedRecord.encode({ lsn: 2, hlc: 2n }));
  await root.close();
  expect((await opened(directory)).purge!.isOwed).toBe(true);
});

test.each(someOf([8, 2_000]))(
  'closing ends a purge of %i, which is still owed, and no copy stays behind',
  async (count) => {
    const directory = newDirectory();
    const store = await withSecrets(directory, count);
    const purged = store.purge!.run().catch((error: unknown) => error);
    while (!readdirSync(directory).includes('rewrite')) await new Promise(setImmediate);
    await store.close();
    expect(await purged).toMatchObject({ code: 'shutting_down' });
    expect(readdirSync(directory).sort()).toEqual(['data.mdb', 'engram.lock', 'lock.mdb']);

    mkdirSync(join(directory, 'rewrite'));
    writeFileSync(join(directory, 'rewrite', 'data.mdb'), 'what a crash has left');
    const again = await opened(directory);
    expect(readdirSync(directory).sort()).toEqual(['data.mdb', 'engram.lock', 'lock.mdb']);
    expect([again.purge!.isOwed, again.space(space)?.memories]).toEqual([true, count / 4]);
  },
);

test('late vectors survive a purge @slow', async () => {
  const store = await withSecrets(newDirectory());
  const [memory] = store.lateVectors.wanting(2, 1);
  store.lateVectors.add(memory!, Float32Array.of(1, 0));
  await store.purge!.run();
  expect(store.lateVectors.has(space, memory!.id)).toBe(true);
});

test('the memories of one process can be purged', async () => {
  const directory = newDirectory();
  const memories = await openMemories({ directory });
  onTestFinished(() => memories.close());
  await memories.remember('The ferry leaves at nine.', { id: 'kept' });
  await memories.forget((await memories.remember('The password is secret.')).id);
  await memories.purge();
  expect(filesWith(directory, 'secret')).toEqual([]);
  expect(memories.recall('ferry').map(({ id }) => id)).toEqual(['kept']);
});

test('a purge removes the words of a forgotten memory from the segments', async () => {
  const directory = newDirectory();
  const options = { directory, segmentFromMemories: 50 };
  const first = await openMemoryStore(options);
  apply(
    first,
    range(0, 100).map((number) => stored(number, number === 7 ? 'xkcdzvbn' : 'public')),
  );
  await first.close();
  const segmentsWithWord = () => filesWith(join(directory, 'segments'), Buffer.from('xkcdzvbn', 'utf16le'));
  expect(segmentsWithWord()).toHaveLength(1);

  const store = await openMemoryStore(options);
  onTestFinished(() => store.close());
  apply(store, [forgotten(7)]);
  await store.purge.run();

  expect(segmentsWithWord()).toEqual([]);
});

test('what is forgotten once the copy has it stays forgotten, and is owed to the next purge', async () => {
  const directory = newDirectory();
  const store = await opened(directory);
  apply(store, [stored(1, 'secret'), stored(2, 'public')]);
  const purged = store.purge.run();
  const copy = join(directory, 'rewrite', 'data.mdb');
  while (!existsSync(copy) || !readFileSync(copy).includes('secret')) await new Promise(setImmediate);
  apply(store, [forgotten(1)]);
  await Promise.all([store.flush(), purged]);
  expect(store.purge.isOwed).toBe(true);
  await store.close();
  const again = await opened(directory);
  expect([again.purge.isOwed, again.lookup(space, idOf(1)).kind]).toEqual([true, 'forgotten']);
});

test('purges that overlap run one after the other, also behind one that fails', async () => {
  const directory = newDirectory();
  const store = await opened(directory);
  apply(store, [stored(1, 'secret'), stored(2, 'public')]);
  await store.flush();
  apply(store, [forgotten(1)]);
  const runs = await Promise.allSettled([store.purge.run(AbortSignal.abort()), store.purge.run(), store.purge.run()]);
  expect(runs.map(({ status }) => status)).toEqual(['rejected', 'fulfilled', 'fulfilled']);
  expect([filesWith(directory, 'secret'), store.lookup(space, idOf(2)).kind]).toEqual([[], 'memory']);
});
