import { mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import * as fc from 'fast-check';
import { open } from 'lmdb';
import { expect, onTestFinished, test } from 'vitest';
import { readTable } from './read-table.js';
import { UnmappedTable } from './unmapped-table.js';

function openTable() {
  const directory = mkdtempSync(join(tmpdir(), 'unmapped-'));
  const root = open({ path: directory, noSubdir: false, overlappingSync: false, eventTurnBatching: false, maxDbs: 2 });
  const table = root.openDB<Buffer, string[]>('memories', { encoding: 'binary' });
  const path = join(directory, 'data.mdb');
  const unmapped = new UnmappedTable(path, 'memories');
  onTestFinished(async () => {
    unmapped.close();
    await root.close();
    rmSync(directory, { recursive: true });
  });
  return { root, table, unmapped, path };
}

/** Long ids make deep trees of few records. */
const keyOf = (number: number): string =>
  `${number % 3 === 0 ? 'a' : 'ab'}\0${String(number).repeat(1 + (number % 40))}`;
const length = fc.oneof(
  { weight: 9, arbitrary: fc.integer({ min: 1, max: 2_100 }) },
  { weight: 1, arbitrary: fc.constant(9_000) },
);
const changes = fc.array(fc.tuple(fc.nat(999), fc.option(length)), { maxLength: 400, size: 'max' });

test('it reads what the last commit has written, also while the next one is being written @slow', async () => {
  const { root, table, unmapped } = openTable();
  const model = new Map<string, string>();
  const expectModel = (after: string): void => {
    const wanted = [...model].filter(([key]) => key > after && key < 'ab\0\x7f').sort(([a], [b]) => (a < b ? -1 : 1));
    const found = Array.from(unmapped.range(after, 'ab\0\x7f'), ({ key, value }) => [key, value.toString()]);
    expect(found).toEqual(wanted);
    const keys = Array.from({ length: 1_000 }, (_, number) => keyOf(number));
    expect(keys.map((key) => unmapped.get(key)?.toString())).toEqual(keys.map((key) => model.get(key)));
  };
  await fc.assert(
    fc.property(changes, fc.nat(999), async (changes, after) => {
      const records = changes.map(
        ([number, bytes]) => [keyOf(number), bytes && `${after}.`.repeat(bytes).slice(0, bytes)] as const,
      );
      await unmapped.during(async () => {
        await root.batch(() => {
          for (const [key, value] of records)
            void (value ? table.put(key.split('\0'), Buffer.from(value)) : table.remove(key.split('\0')));
        });
        expectModel(keyOf(after));
      });
      for (const [key, value] of records) void (value ? model.set(key, value) : model.delete(key));
      expectModel('a\0');
    }),
    { numRuns: 12, endOnFailure: true },
  );
});

test('it gives up on a file that ends too early', async () => {
  const { root, table, unmapped, path } = openTable();
  await table.put(['a', 'one'], Buffer.from('tea'));
  await root.close();
  truncateSync(path, 100);
  expect(unmapped.get('a\0one')).toBeUndefined();
  expect(unmapped.range('a\0', 'b').next()).toEqual({ done: true, value: false });
});

test('a key that has become the next one never gives its record to that one, wherever it is in its page', async () => {
  const { root, table, path } = openTable();
  const ids = [...'bcdefghijklmnopq'];
  await root.batch(() => ids.forEach((id) => void table.put(['a', id], Buffer.from(`text of ${id}`.padEnd(500)))));
  await root.close();
  const intact = readFileSync(path, 'latin1');
  const served = ids.slice(1).map((next, at) => {
    writeFileSync(path, intact.replace(`a\0${ids[at]}text`, `a\0${next}text`), 'latin1');
    const reader = new UnmappedTable(path, 'memories');
    const text = reader.get(`a\0${next}`).toString();
    reader.close();
    return text.trim() === `text of ${next}` ? 'its own' : text;
  });
  // The last key of a page is not in the way of the first one of the next.
  expect(new Set(served)).toEqual(new Set(['', 'its own']));
});

test('it finds every record of a deep tree, and those of the commit before while one is written', async () => {
  const { root, table, unmapped, path } = openTable();
  const records = Array.from(
    { length: 60 },
    (_, at) => [`a\0${String(100 + at).repeat(200)}`, `${at}.`.repeat(at % 20 === 0 ? 3_000 : 200)] as const,
  );
  const read = (found) => Array.from(found, ({ key, value }) => [key, value.toString()]);
  await unmapped.during(() =>
    root.batch(() => records.forEach(([key, value]) => void table.put(key.split('\0'), Buffer.from(value)))),
  );
  expect(read(readTable(dirname(path), 'memories'))).toEqual(records);
  await unmapped.during(async () => {
    await table.remove(records[20]![0].split('\0'));
    expect(records.map(([key]) => [key, unmapped.get(key)?.toString()])).toEqual(records);
  });
  expect(unmapped.get(records[20]![0])).toBeUndefined();
  expect(read(unmapped.range(records[9]![0], 'a\x00150'))).toEqual(records.toSpliced(20, 1).slice(10, 49));
});
