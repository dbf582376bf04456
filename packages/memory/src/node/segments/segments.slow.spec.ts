import {
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseMemoryId, parseSpaceId, Random } from '@engram/kernel';
import { open as openLmdb, type Database } from 'lmdb';
import { expect, onTestFinished, test } from 'vitest';
import { fingerprintsOf, sumOf } from '../../../test/fingerprints.js';
import { MemoryTable } from '../../core/memory-table.js';
import { completeDraft } from '../draft.js';
import { openMemoryStore } from '../memory-store.js';
import type { Operation } from '../operation.js';
import { appliedRecord, memoryRecord, seal } from '../record-codec.js';
import type { MemoryStore } from '../store-contract.js';
import { resolveStoreOptions } from '../store-options.js';
import { segmentFilesIn } from './segment-files.js';
import { decodeSegmentRecord, encodeSegmentRecord, headKey, type SegmentHead } from './segment-records.js';
import { SegmentsAhead } from './segments-ahead.js';

const space = parseSpaceId('travel');
const idOf = (number: number) => parseMemoryId(`m${String(number).padStart(4, '0')}`);
const range = (from: number, to: number) => Array.from({ length: to - from }, (_, at) => from + at);
const memoryOf = (number: number, content = `ferry ${number} to island${number % 7}`, more = {}) =>
  completeDraft({ space, content, tags: [], ...more }, idOf(number), number);
const stored = (...given: Parameters<typeof memoryOf>): Operation => ({ kind: 'store', memory: memoryOf(...given) });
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
  const directory = mkdtempSync(join(tmpdir(), 'engram-segments-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

async function opened(directory: string) {
  const problems: string[] = [];
  const store = await openMemoryStore({
    directory,
    segmentFromMemories: 50,
    onSegmentProblem: (_space, reason) => problems.push(reason),
    onDamagedMemory: () => undefined,
  });
  onTestFinished(() => store.close());
  return { store, problems };
}

/** A stopped store with a segment. */
async function filled(more: readonly Operation[] = [], count = 300): Promise<string> {
  const directory = newDirectory();
  const { store } = await opened(directory);
  apply(store, [...range(0, count).map((number) => stored(number)), ...more]);
  await store.close();
  expect(filesOf(directory)).toHaveLength(1);
  return directory;
}

function filesOf(directory: string): string[] {
  const segments = join(directory, 'segments');
  return existsSync(segments) ? readdirSync(segments).map((name) => join(segments, name)) : [];
}

/** What a kill would leave, once the store has committed. */
async function afterCrash(store: MemoryStore, directory: string, withSegments = true): Promise<string> {
  await store.flush();
  const copy = newDirectory();
  cpSync(directory, copy, { recursive: true });
  if (!withSegments) for (const file of filesOf(copy)) rmSync(file);
  return copy;
}

async function changeFile(directory: string, change: (table: (name: string) => Database) => void): Promise<void> {
  const root = openLmdb({ path: directory, noSubdir: false, maxDbs: 8 });
  change((name) => root.openDB(name, { encoding: 'binary' }));
  await root.close();
}

const seenIn = (store: MemoryStore) => ({
  spaces: store.spaces(),
  totals: store.spaceDirectory.totals,
  digest: store.digests.of(0),
  expired: [...store.expired(Infinity)].map(([, ids]) => ids.toSorted()),
  recalls: ['ferry to island3', 'lighthouse', 'islnd5'].map((text) => store.recall([space], { text }, { limit: 30 })),
});

test.each<[string, (table: (name: string) => Database) => unknown]>([
  ['has other words', (table) => table('memories').putSync([space, idOf(7)], memoryRecord.encode(memoryOf(7, 'boat')))],
  ['is lost', (table) => table('memories').removeSync([space, idOf(7)])],
  ['is a lost tombstone', (table) => table('tombstones').removeSync([space, idOf(2)])],
])('a segment does not hide a record that %s', async (_name, change) => {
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
  const directory = await filled([expiring(3_000), expiring(3_001), forgotten(2), ...neighbours], 2_000);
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
    range(0, 500).map((number) => stored(number)),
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

test.each<[string, (directory: string, file: string) => unknown, RegExp]>([
  ['is missing', (_, file) => rmSync(file), /ENOENT/],
  ['is cut short', (_, file) => truncateSync(file, 9_000), /cut short/],
  ['has a wrong bit in its header', (_, file) => flip(file, 40), /header/],
  ['has a wrong bit in an array', (_, file) => flip(file, 9_000), /checksum/],
  [
    'is of another analyser',
    (directory) =>
      changeFile(directory, (table) => {
        const head = decodeSegmentRecord(table('state').get(headKey(space)));
        table('state').putSync(headKey(space), encodeSegmentRecord({ ...head, edition: 'other' } as typeof head));
      }),
    /another release/,
  ],
])('a segment that %s is rebuilt', async (_name, damage, reason) => {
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
  const directory = await filled();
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
  const directory = await filled();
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
  ['a forgotten memory', forgotten(900), false],
  ['a memory that was forgotten before a restart', forgotten(900), true],
  ['a deleted space', { kind: 'delete-space', space, generation: 1, atMs: 1 }, false],
])('after a purge, no segment has the words of %s', async (_name, removal, restarts) => {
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
