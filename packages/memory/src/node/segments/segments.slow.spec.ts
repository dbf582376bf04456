import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Random } from '@engram/kernel';
import { expect, test } from 'vitest';
import {
  afterCrash,
  apply,
  changeFile,
  filesOf,
  filled,
  forgotten,
  idOf,
  opened,
  range,
  space,
  stored,
} from '../../../test/segment-fixtures.js';
import { MemoryTable } from '../../core/table/memory-table.js';
import type { MemoryStore } from '../store-contract.js';
import { resolveStoreOptions } from '../store-options.js';
import { segmentFilesIn } from './segment-files.js';
import { decodeSegmentRecord, headKey, type SegmentHead } from './segment-records.js';
import { SegmentsAhead } from './segments-ahead.js';

test.each([
  [49, false],
  [50, true],
])('a stop with 4 000 memories and a tail of %i replaces the segment: %s', async (tail, isReplaced) => {
  const directory = await filled([], 4_000);
  const [before] = filesOf(directory);
  const { store } = await opened(directory);
  apply(
    store,
    range(4_000, 4_000 + tail).map((number) => stored(number)),
  );
  await store.flush();
  await store.close();
  expect(filesOf(directory).map((file) => file !== before)).toEqual([isReplaced]);
});

test('segments are read ahead, and each is handed out once', async () => {
  const directory = await filled([], 300);
  let head!: SegmentHead;
  await changeFile(
    directory,
    (table) => (head = decodeSegmentRecord(table('state').get(headKey(space))) as SegmentHead),
  );
  const ahead = new SegmentsAhead(resolveStoreOptions({ directory }));
  const files = segmentFilesIn(join(directory, 'segments'));

  await ahead.during(async (begin) => begin());
  await files.remove(head.file);

  expect(MemoryTable.fromImage(ahead.take(head, files).image).size).toBe(300);
  expect(() => ahead.take(head, files)).toThrow(/ENOENT/);
});

test('reading ahead does not keep a damaged database from being refused', async () => {
  const directory = await filled([], 300);
  const file = join(directory, 'data.mdb');
  const bytes = readFileSync(file);
  const noise = Random.fromSeed('noise').bytes(bytes.length);
  const pageBytes = bytes.readUInt32LE(48);
  const withoutNodes = Buffer.from(bytes);
  for (let at = 2 * pageBytes; at < bytes.length; at += pageBytes)
    withoutNodes.set(noise.subarray(at + 24, at + pageBytes), at + 24);

  for (const damaged of [noise, bytes.subarray(0, 100), bytes.subarray(0, 2 * pageBytes), withoutNodes]) {
    writeFileSync(file, damaged);
    await expect(opened(directory)).rejects.toMatchObject({ code: 'store_damaged' });
  }
});

test('a space with too many vectors for an exact scan is recalled from its segment as before', async () => {
  const vectorOf = (number: number) => Float32Array.from({ length: 32 }, (_, at) => Math.sin(number * (at + 1.5)));
  const recallIn = (store: MemoryStore) => store.recall([space], { embedding: vectorOf(0.5) });
  const directory = await filled(
    range(1, 5_500).map((number) => stored(number, 'boat', { embedding: vectorOf(number) })),
    0,
  );
  const { store } = await opened(directory);
  apply(store, [forgotten(3), stored(6_000, 'boat', { embedding: vectorOf(0.501) })]);

  const restarted = await opened(await afterCrash(store, directory));
  const rebuilt = await opened(await afterCrash(store, directory, false));

  expect([recallIn(restarted.store), restarted.problems]).toEqual([recallIn(rebuilt.store), []]);
  expect(recallIn(restarted.store).hits[0]?.id).toBe(idOf(6_000));
});
