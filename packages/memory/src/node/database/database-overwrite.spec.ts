import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Random } from '@engram/kernel';
import { open as openLmdb } from 'lmdb';
import { expect, onTestFinished, test } from 'vitest';
import { seeds, someOf } from '../../../../../tools/testing/test-tier.js';
import { overwriteRemains } from './database-overwrite.js';
import { inspectDataFile } from './page-check.js';

const { signal } = new AbortController();

function newFile(seed) {
  const directory = mkdtempSync(join(tmpdir(), 'engram-overwrite-'));
  const root = openLmdb({ path: directory, overlappingSync: false, maxDbs: 2, encoding: 'binary' });
  onTestFinished(async () => (await root.close(), rmSync(directory, { recursive: true })));
  const [table, expected, random] = [root.openDB('texts', {}), new Map(), Random.fromSeed(seed)];
  const put = (count, word) =>
    root.batch(() => {
      for (let made = 0; made < count; made++) {
        const key = random.below(3_000);
        expected.set(key, word.repeat(1 + random.below(random.pick([10, 100, 5_000]))));
        void table.put(key, Buffer.from(expected.get(key)));
      }
    });
  return { directory, path: join(directory, 'data.mdb'), root, table, expected, put };
}

test.each(someOf([[1, 40], ...seeds(1, 2, 3, 4).map((seed) => [seed, 600])]))(
  'no removed text is left, and commits between the steps lose nothing (seed %i, %i records at a time)',
  async (seed, count) => {
    const { directory, path, root, table, expected, put } = newFile(seed);
    for (const word of ['public', 'secret', 'public', 'secret']) await put(count, word);
    await root.batch(() => {
      for (const [key, text] of expected) if (text.startsWith('secret')) void (expected.delete(key), table.remove(key));
    });
    expect(readFileSync(path).includes('secret')).toBe(true);
    root.resetReadTxn();
    const pin = root.useReadTransaction();
    const afterCommits = async (work) => {
      for (let commits = 0; commits < 4; commits++) await put(count / 30, 'later');
      return work();
    };
    await overwriteRemains(path, afterCommits, signal).finally(() => pin.done());

    expect(readFileSync(path).includes('secret')).toBe(false);
    await put(count, 'last');
    inspectDataFile(directory);
    root.resetReadTxn();
    const found = [...table.getRange({})].filter(({ key, value }) => expected.get(key) === value.toString());
    expect(found.length).toBe(expected.size);
  },
);

test('a page whose gap would cover records is refused, and keeps them', async () => {
  const { directory, path, table } = newFile(1);
  await table.put(1, Buffer.from('public'));
  const [bytes, { pageSize }] = [readFileSync(path), table.getStats()];
  bytes.writeUInt16LE(pageSize - 24, pageSize * Math.floor(bytes.indexOf('public') / pageSize) + 22);
  const copy = join(directory, 'damaged.mdb');
  writeFileSync(copy, bytes);
  await expect(overwriteRemains(copy, (work) => work(), signal)).rejects.toMatchObject({ code: 'store_damaged' });
  expect(readFileSync(copy).includes('public')).toBe(true);
});

test('no removed text is left behind a large value that has taken the page of a leaf', async () => {
  const { path, root, table } = newFile(1);
  const keys = Array.from({ length: 200 }, (_, key) => key);
  await root.batch(() => keys.forEach((key) => table.put(key, Buffer.from('secret'.repeat(20)))));
  await root.batch(() => {
    for (const key of keys) void table.remove(key);
    for (const key of keys.slice(0, 8)) void table.put(key, Buffer.alloc(0.6 * table.getStats().pageSize, 'public'));
  });
  await overwriteRemains(path, (work) => work(), signal);
  expect(readFileSync(path).includes('secret')).toBe(false);
  expect(table.get(7).includes(0)).toBe(false);
});
