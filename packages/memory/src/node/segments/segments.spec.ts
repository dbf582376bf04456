import { readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { parseSpaceId } from '@engram/kernel';
import { type Database } from 'lmdb';
import { expect, test } from 'vitest';
import { someOf } from '../../../../../tools/testing/test-tier.js';
import { fingerprintsOf, sumOf } from '../../../test/fingerprints.js';
import {
  afterCrash,
  apply,
  changeFile,
  filesOf,
  filled,
  forgotten,
  idOf,
  memoryOf,
  newDirectory,
  opened,
  range,
  seenIn,
  space,
  stored,
} from '../../../test/segment-fixtures.js';
import type { Operation } from '../records/operation.js';
import { appliedRecord, memoryRecord, seal } from '../records/record-codec.js';
import { decodeSegmentRecord, encodeSegmentRecord, headKey } from './segment-records.js';

test.each<[string, (table: (name: string) => Database) => unknown]>(
  someOf([
    [
      'has other words',
      (table) => table('memories').putSync([space, idOf(7)], memoryRecord.encode(memoryOf(7, 'boat'))),
    ],
    ['is lost', (table) => table('memories').removeSync([space, idOf(7)])],
    ['is a lost tombstone', (table) => table('tombstones').removeSync([space, idOf(2)])],
  ]),
)('a segment does not hide a record that %s', async (_name, change) => {
  const directory = await filled([forgotten(2), stored(900, 'too long for a page '.repeat(500))]);
  const intact = await opened(directory);
  await intact.store.close();
  await changeFile(directory, change);
  // They would report the loss first.
  await changeFile(directory, (table) => table('state').removeSync('key-sums'));

  const { store, problems } = await opened(directory);

  expect([intact.problems, problems]).toEqual([[], [expect.stringMatching(/differ/)]]);
  expect(store.digests.of(0)).toBe(sumOf(fingerprintsOf(store, 500)));
});

test('after a crash, a segment and its tail give what the records give', async () => {
  const expiring = (number: number) =>
    stored(number, 'soon gone', { metadata: { 'engram.expires_at': '2030-01-01T00:00:00Z' } });
  const neighbours = ['aaa', 'travel-2', 'zzz'].map(
    (name): Operation => ({ kind: 'store', memory: { ...memoryOf(1), space: parseSpaceId(name) } }),
  );
  const directory = await filled([expiring(3_000), expiring(3_001), forgotten(2), ...neighbours]);
  const { store } = await opened(directory);
  apply(store, [
    stored(4_000, 'lighthouse'),
    forgotten(3),
    forgotten(3_000),
    expiring(3_002),
    stored(5, 'a lighthouse'),
  ]);
  await store.flush();
  store.withdraw(space, idOf(10));
  apply(store, [{ kind: 'set-space-policy', space, policy: { ack: 'local' } }]);

  const restarted = await opened(await afterCrash(store, directory));
  const rebuilt = await opened(await afterCrash(store, directory, false));

  expect([restarted.problems.length, rebuilt.problems.length]).toEqual([0, 1]);
  expect(seenIn(restarted.store)).toEqual(seenIn(rebuilt.store));
  expect(seenIn(restarted.store).expired).toEqual([[idOf(3_001), idOf(3_002)]]);
  expect(restarted.store.digests.of(0)).toBe(sumOf(fingerprintsOf(restarted.store, 500)));
});

test('a segment has the space as it was when the writing began, however much changes meanwhile', async () => {
  const directory = newDirectory();
  const { store } = await opened(directory);
  apply(
    store,
    range(0, 400).map((number) => stored(number)),
  );
  const committed = store.flush();
  apply(store, [forgotten(3), stored(900, 'lighthouse')]);
  const seen = seenIn(store);
  await committed;
  await expect.poll(async () => (await store.flush(), filesOf(directory).length)).toBe(1);
  await store.close();

  const restarted = await opened(directory);

  expect([seenIn(restarted.store), restarted.problems]).toEqual([seen, []]);
});

test('a memory that readers did not see yet is in the index after a start', async () => {
  const directory = newDirectory();
  const { store } = await opened(directory);
  store.held.hold(space, idOf(900));
  apply(store, [...range(0, 100).map((number) => stored(number)), stored(900, 'lighthouse')]);
  await store.close();

  const restarted = await opened(directory);

  expect([restarted.store.recall([space], { text: 'lighthouse' }).hits[0]?.id, restarted.problems]).toEqual([
    idOf(900),
    [],
  ]);
});

type Damage = [name: string, damage: (directory: string, file: string) => unknown, reason: RegExp];

test.each<Damage>([
  ...someOf<Damage>([
    ['has a wrong bit in an array', (_, file) => flip(file, statSync(file).size >> 1), /checksum/],
    ['is missing', (_, file) => rmSync(file), /ENOENT/],
    ['is cut short', (_, file) => truncateSync(file, statSync(file).size >> 1), /cut short/],
    ['has a wrong bit in its header', (_, file) => flip(file, 40), /header/],
  ]),
  [
    'is of another analyser',
    (directory) =>
      changeFile(directory, (table) => {
        const head = decodeSegmentRecord(table('state').get(headKey(space)));
        table('state').putSync(headKey(space), encodeSegmentRecord({ ...head, edition: 'other' } as typeof head));
      }),
    /another release/,
  ],
])('a segment that %s is rebuilt @slow', async (_name, damage, reason) => {
  const directory = await filled();
  const intact = await opened(directory);
  const seen = seenIn(intact.store);
  await intact.store.close();
  await damage(directory, filesOf(directory)[0]!);

  const damaged = await opened(directory);
  expect([seenIn(damaged.store), damaged.problems]).toEqual([seen, [expect.stringMatching(reason)]]);
  await damaged.store.close();

  const rebuilt = await opened(directory);
  expect([seenIn(rebuilt.store), rebuilt.problems, filesOf(directory).length]).toEqual([seen, [], 1]);
});

function flip(file: string, at: number): void {
  const bytes = readFileSync(file);
  bytes[at]! ^= 1;
  writeFileSync(file, bytes);
}

test('segments are not used after a release without them has written, even at the same log position', async () => {
  const directory = await filled();
  await changeFile(directory, (table) => {
    const { lsn, hlc } = appliedRecord.decode(table('state').get('applied'));
    table('memories').putSync([space, idOf(7)], memoryRecord.encode(memoryOf(7, 'lighthouse')));
    table('state').putSync('applied', seal([1, lsn, hlc.toString()]));
  });

  const { store } = await opened(directory);
  apply(store, [stored(900)]);
  const again = await opened(await afterCrash(store, directory));

  for (const each of [store, again.store])
    expect(each.recall([space], { text: 'lighthouse' }).hits[0]?.id).toBe(idOf(7));
});

test.each<[string, Operation, boolean]>([
  ['a memory that was forgotten before a restart', forgotten(900), true],
  ['a deleted space', { kind: 'delete-space', space, generation: 1, atMs: 1 }, false],
])('after a purge, no segment has the words of %s @slow', async (_name, removal, restarts) => {
  const directory = await filled([stored(900, 'the password is xkcdzvbn')]);
  const hasSecret = () =>
    filesOf(directory).some((file) => readFileSync(file).includes(Buffer.from('xkcdzvbn', 'utf16le')));
  expect(hasSecret()).toBe(true);
  let { store } = await opened(directory);
  apply(store, [removal]);
  if (restarts) {
    await store.close();
    ({ store } = await opened(directory));
  }

  await store.purge.run();
  expect(hasSecret()).toBe(false);
  await store.close();

  expect([hasSecret(), filesOf(directory).length]).toEqual([false, removal.kind === 'forget' ? 1 : 0]);
});

test('a record that was damaged while the store was stopped is found when it is read', async () => {
  const directory = await filled();
  await changeFile(directory, (table) =>
    table('memories').putSync([space, idOf(7)], Buffer.from(memoryRecord.encode(memoryOf(7))).fill(0, 4)),
  );
  const { store } = await opened(directory);

  expect(store.damaged(space), 'the start reads the segment instead of the records').toBe(0);
  expect(store.lookup(space, idOf(7))).toEqual({ kind: 'damaged' });
  apply(store, [stored(900)]);
  const restarted = await opened(await afterCrash(store, directory));

  expect(restarted.store.damaged(space)).toBe(1);
});

test('vectors that are not stored do not outlast a restart', async () => {
  const directory = newDirectory();
  const { store } = await opened(directory);
  apply(
    store,
    range(0, 100).map((number) => stored(number)),
  );
  store.lateVectors.add(memoryOf(1), Float32Array.of(1, 2, 3));
  await store.close();

  expect([filesOf(directory).length, (await opened(directory)).store.lateVectors.missing()]).toEqual([1, 100]);
});

test('the tail of an earlier run outlasts the commits of the next', async () => {
  const directory = await filled();
  for (const operation of [stored(5, 'lighthouse'), stored(900, 'lighthouse')]) {
    const { store } = await opened(directory);
    apply(store, [operation]);
    await store.close();
  }
  const { store, problems } = await opened(directory);
  expect([
    store.recall([space], { text: 'lighthouse' }).hits.filter(({ context }) => !context).length,
    problems,
  ]).toEqual([2, []]);
});
