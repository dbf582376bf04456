import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import type { MemoryId, SpaceId } from '@engram/kernel';
import { expect, test } from 'vitest';
import { someOf } from '../../../../../tools/testing/test-tier.js';
import { areInOrder } from '../keys/key-walks.js';
import { memoryRecord } from '../records/record-codec.js';
import { inTempDirectory } from '../../../test/temp-directory.js';
import { Database } from '../database/database.js';
import { openMemoryStore } from '../memory-store.js';
import type { Operation, StoreOperation } from '../records/operation.js';
import { Overlay } from '../database/overlay.js';
import type { MemoryStore } from '../store-contract.js';
import { removedAtOnce } from './stored-deletions.js';

const [large, neighbour] = ['large', 'large-too'] as [SpaceId, SpaceId];

function stored(space: SpaceId, id: string, generation = 0): StoreOperation {
  const memory = { space, id: id as MemoryId, content: 'text', tags: [], confidence: 1, whenMs: 1, storedAtMs: 1 };
  return { kind: 'store', memory, generation };
}

function deleting(space: SpaceId): Overlay {
  const overlay = new Overlay();
  overlay.clear(space);
  overlay.deletions.set(space, { generation: 1, atMs: 1 });
  return overlay;
}

const deletion: Operation = { kind: 'delete-space', space: large, generation: 1, atMs: 1 };
const keyed = (operation: Operation, key: string): Operation =>
  ({ ...operation, idempotency: { key, fingerprint: 'f', expiresAtMs: 2 ** 50 } }) as Operation;

/**
 * A store with `count` memories in `large`, of which the last `keys` have a key, and one with a key in its neighbour. It commits only
 * when asked.
 */
async function filled(
  directory: string,
  count: number,
  keys = 3,
): Promise<{ store: MemoryStore; left: () => number[] }> {
  const database = await Database.open(directory);
  const store = await openMemoryStore({ directory, database, flushEveryMs: 60_000 });
  // Those without a key go straight into the file, because indexing them would take most of the time.
  const [overlay, bytes] = [new Overlay(), memoryRecord.encode(stored(large, 'any').memory)];
  for (let id = 0; id < count - keys; id++) overlay.put(large, `m${id}` as MemoryId, { kind: 'memory', bytes });
  await database.commit(overlay);
  const last = Array.from({ length: keys }, (_, at) => count - keys + at);
  store.merge([
    keyed(stored(neighbour, 'stays'), 'stays'),
    ...last.map((id) => keyed(stored(large, `m${id}`), `k${id}`)),
  ]);
  await store.flush();
  return { store, left: () => [[...database.allMemories()].length - 1, [...database.allIdempotency()].length - 1] };
}

test('a deleted space is gone at once, and each commit removes a bounded part of its records, but no key @slow', () =>
  inTempDirectory(async (directory) => {
    const { store, left } = await filled(directory, 5_000, 5_000);
    store.merge([deletion]);
    const commits = [];
    for (let commit = 0; commit < 4; commit++) {
      expect(store.lookup(large, 'm999' as MemoryId).kind).toBe('absent');
      expect(store.list(large).memories).toEqual([]);
      await store.flush();
      commits.push(left());
    }
    expect(commits).toEqual([
      [5_000 - removedAtOnce, 5_000],
      [5_000 - 2 * removedAtOnce, 5_000],
      [0, 5_000],
      [0, 5_000],
    ]);
    expect(store.backlog().operations).toBe(0);
    await store.close();
  }));

test.each(someOf([[0, 3], ...[0, 1, 2, 3].map((commits) => [commits, 5_000])]))(
  'a deletion that is interrupted after %i commits is finished after the next start (%i keys)',
  (commits, keyCount) =>
    inTempDirectory(async (directory) => {
      const { store: first } = await filled(directory, 5_000, keyCount);
      first.merge([deletion]);
      for (let commit = 0; commit < commits; commit++) await first.flush();
      await first.close();

      const second = await openMemoryStore({ directory });
      expect([second.space(large), second.findIdempotencyRecord('k4999', 0)?.key]).toEqual([undefined, 'k4999']);
      expect(second.list(large).memories).toEqual([]);
      second.merge([stored(large, 'm998'), keyed(stored(large, 'm999', 1), 'k4999')]);
      await second.purge!.run();
      await second.close();

      const database = await Database.open(directory);
      expect([...database.allMemories()].map(({ id }) => id)).toEqual(['m999', 'stays']);
      const keys = [...database.allIdempotency()].map(([, { key, generation }]) => [key, generation]);
      expect([keys.length, keys.filter(([, generation]) => generation)]).toEqual([keyCount + 1, [['k4999', 1]]]);
      expect([...database.allDeletions()]).toEqual([[large, { generation: 1, atMs: 1, isFinished: true }]]);
      expect(database.hasRemains).toBe(false);
      await database.close();
    }),
);

test.each([0, 1])('a name that is used again %i commits after its deletion has only the new records', (commits) =>
  inTempDirectory(async (directory) => {
    const { store, left } = await filled(directory, (commits + 1) * removedAtOnce + 10);
    store.merge([deletion]);
    if (commits > 0) await store.flush();
    expect(left()).toEqual([removedAtOnce + 10, 3]);
    expect([store.lookup(large, 'm999' as MemoryId).kind, store.list(large).memories]).toEqual(['absent', []]);
    store.merge([stored(large, 'm999', 1)]);
    await store.flush();
    expect([left()[0], store.list(large).memories.length]).toEqual([1, 1]);
    await store.close();
  }),
);

test('a snapshot carries the keys of a deleted space and of forgotten memories, and does not create the space', () =>
  inTempDirectory(async (directory) => {
    const [from, into] = [
      await openMemoryStore({ directory: join(directory, 'from') }),
      await openMemoryStore({ directory: join(directory, 'into') }),
    ];
    from.merge([keyed(stored(large, 'a'), 'first'), deletion, keyed(stored(large, 'a'), 'late')]);
    from.merge([keyed(stored(large, 'a', 1), 'second'), { ...deletion, generation: 2 }]);
    from.merge([
      keyed(stored(neighbour, 'b'), 'other'),
      { kind: 'forget', space: neighbour, id: 'b' as MemoryId, atMs: 1 },
    ]);
    for (const part of { [Symbol.iterator]: () => from.snapshotParts([large, neighbour], 1) }) into.merge(part);
    const found = ['first', 'late', 'second', 'other'].map((key) => into.findIdempotencyRecord(key, 0));
    expect(found.map((record) => record && (record.generation ?? 0))).toEqual([0, 0, 1, 0]);
    expect([into.space(large), into.generationOf!(large)]).toEqual([undefined, 2]);
    await Promise.all([from.close(), into.close()]);
  }));

test('a deletion that begins while the file is rewritten goes on in the new file @slow', () =>
  inTempDirectory(async (directory) => {
    const store = await openMemoryStore({ directory });
    store.merge(Array.from({ length: 5_000 }, (_, id) => stored(large, `m${id}`)));
    await store.close();

    const database = await Database.open(directory);
    const rewritten = database.rewrite(new AbortController().signal);
    while (!existsSync(join(directory, 'rewrite', 'data.mdb'))) await setImmediate();
    for (let turn = 0; turn < 8; turn++) await setImmediate();
    await database.commit(deleting(large));
    await rewritten;
    expect([...database.memoriesOf(large, undefined)]).toEqual([]);
    expect([...database.allMemories()]).toHaveLength(5_000 - removedAtOnce);
    while (database.hasDeletedRecords) await database.commit(new Overlay());
    expect([[...database.allMemories()], database.hasRemains]).toEqual([[], true]);
    await database.close();
  }));

test('the records that a deletion has not reached yet are hidden, until the next commit removes them', () =>
  inTempDirectory(async (directory) => {
    const database = await Database.open(directory);
    const [overlay, bytes, last, gone] = [new Overlay(), Buffer.from('text'), 'm999' as MemoryId, 'z' as MemoryId];
    for (let id = 0; id <= removedAtOnce; id++) overlay.put(large, `m${id}` as MemoryId, { kind: 'memory', bytes });
    overlay.put(large, gone, { kind: 'forgotten', atMs: 7 });
    await database.commit(overlay);
    expect(await areInOrder(directory, [neighbour, large, 'before' as SpaceId], Infinity)).toBe(true);
    const seen = () => [
      database.memory(large, last)?.length,
      database.tombstone(large, gone),
      [...database.memoriesOf(large, 'm998' as MemoryId)].length,
    ];
    const left = () => [Array.from(database.allMemories(), ({ id }) => id), database.hasDeletedRecords];
    expect(seen()).toEqual([4, 7, 1]);
    await database.commit(deleting(large));
    expect([seen(), left()]).toEqual([
      [undefined, undefined, 0],
      [[last], true],
    ]);
    await database.commit(new Overlay());
    expect([seen(), left()]).toEqual([
      [undefined, undefined, 0],
      [[], false],
    ]);
    await database.close();
  }));
