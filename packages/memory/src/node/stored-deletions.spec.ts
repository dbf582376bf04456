import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import type { MemoryId, SpaceId } from '@engram/kernel';
import { expect, test } from 'vitest';
import { inTempDirectory } from '../../test/temp-directory.js';
import { open } from 'lmdb';
import { Database } from './database.js';
import { openMemoryStore } from './memory-store.js';
import type { Operation } from './operation.js';
import { Overlay } from './overlay.js';
import { removeMostRecords } from './stored-deletions.js';

const [large, neighbour] = ['large', 'large-too'] as [SpaceId, SpaceId];

function stored(space: SpaceId, id: string, generation = 0): Operation {
  const memory = { space, id: id as MemoryId, content: 'text', tags: [], confidence: 1, whenMs: 1, storedAtMs: 1 };
  return { kind: 'store', memory, generation };
}

function deleting(space: SpaceId): Overlay {
  const overlay = new Overlay();
  overlay.clear(space);
  overlay.deletions.set(space, { generation: 1, atMs: 1 });
  return overlay;
}

test('a deletion that is interrupted between two transactions is finished after the next start', () =>
  inTempDirectory(async (directory) => {
    const first = await openMemoryStore({ directory });
    first.merge([stored(neighbour, 'stays'), ...Array.from({ length: 5_000 }, (_, id) => stored(large, `m${id}`))]);
    await first.close();

    const root = open({ path: directory, maxDbs: 8 });
    const tables = {
      root,
      state: root.openDB<Uint8Array, string>('state', { encoding: 'binary' }),
      records: [root.openDB<Uint8Array, [SpaceId, MemoryId]>('memories', { encoding: 'binary' })],
    };
    expect(await removeMostRecords(tables, deleting(large))).toHaveLength(5_000 - 4_096);
    await root.close();

    const second = await openMemoryStore({ directory });
    expect(second.space(large)).toBeUndefined();
    expect(second.list(large).memories).toEqual([]);
    second.merge([stored(large, 'm998'), stored(large, 'm999', 1)]);
    await second.close();

    const database = await Database.open(directory);
    expect([...database.allMemories()].map(({ id }) => id)).toEqual(['m999', 'stays']);
    expect([...database.allDeletions()]).toEqual([[large, { generation: 1, atMs: 1, isFinished: true }]]);
    await database.close();
  }));

test('a space that is deleted while the file is rewritten is not in the new file', () =>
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
    await database.close();
  }));
