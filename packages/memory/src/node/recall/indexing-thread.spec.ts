import { afterEach, expect, test, vi } from 'vitest';
import { longText } from '../../../test/long-texts.js';
import { recalled } from '../../../test/pooled-recalls-fixtures.js';
import { apply, forgotten, idOf, put, range, space, stored } from '../../../test/segment-fixtures.js';
import { copyOfDisk, threadedStore, watchEnd } from '../../../test/threaded-store.js';
import { IndexThread } from '../../core/backlog/index-thread.js';
import { limitAllocations } from '../../core/growable.js';
import { poolLimits, tickMs } from '../../core/pool/recall-pool.js';
import { GuardedTable } from '../../core/table/guarded-table.js';
import { MemoryTable } from '../../core/table/memory-table.js';
import { headKey } from '../segments/segment-records.js';
import { SpaceState } from '../spaces/space-state.js';
import { noThreads } from './pooled-recalls.js';

afterEach(() => {
  limitAllocations(undefined);
  vi.restoreAllMocks();
});

const zebras = (from, to) => range(from, to).map((number) => stored(number, `zebra ${number}`, { tags: ['zoo'] }));
const idsOf = (found) => found.map(({ id }) => id).sort();

/** A space of 100 memories, and an index thread that is ready and idle. `fates` are those of its next jobs. */
async function withIndexer(options = {}) {
  const fates = [];
  const world = await threadedStore({ nextIndexMs: () => fates.shift() ?? 1 }, options);
  const { store, indexer, pass } = world;
  const add = vi.spyOn(GuardedTable.prototype, 'add');
  apply(
    store,
    range(0, 100).map((number) => stored(number)),
  );
  const table = add.mock.contexts.at(-1);
  add.mockRestore();
  for (const ms of [60, 60, 60]) await pass(ms);
  expect([indexer.ready, table.asApplied.texts.weight]).toEqual([1, 0]);
  indexer.jobs.length = 0;
  const find = (text) => recalled(store, { text }, { limit: 1_000 }, () => true, space);
  /** Applies operations, and does not let their texts wait for more. */
  const lend = (operations) => {
    apply(store, operations);
    table.asApplied.readTextsInTurns();
  };
  return { ...world, lend, fates, table, find, rebuilds: vi.spyOn(SpaceState.prototype, 'loseIndex') };
}

/** The thread has a job with the first of 70 zebras. */
async function inJob(fate, options = {}) {
  const world = await withIndexer(options);
  world.fates.push(fate);
  world.lend(zebras(100, 170));
  expect([world.indexer.jobs.length, world.table.asApplied.isLent]).toEqual([1, true]);
  return world;
}

async function recalledWithoutThreads(text, operations) {
  const { store } = await threadedStore({}, { recallThreads: noThreads });
  apply(store, [...range(0, 100).map((number) => stored(number)), ...operations]);
  return store.recall([space], { text }, { limit: 1_000 });
}

const allZebras = range(100, 170).map(idOf);

test('a recall waits for the index thread, and finds every write before it', async () => {
  const { store, table, find, until } = await inJob(1);
  apply(store, [forgotten(100), put(1, 1, 'zebra'), put(1, 2, 'lion')]);
  const step = vi.spyOn(table.asApplied.texts, 'step');

  const found = find('zebra');
  apply(store, zebras(170, 180));

  expect(idsOf((await until(found)).hits)).toEqual(allZebras.slice(1));
  expect(step).not.toHaveBeenCalled();
});

test('a recall that cannot wait gets the whole backlog, and the thread goes on from there', async () => {
  const { store, table, lend, find, until, rebuilds } = await inJob(1);
  expect(idsOf(store.recall([space], { text: 'zebra' }, { limit: 100 }).hits)).toEqual(allZebras);
  expect([table.asApplied.isLent, rebuilds.mock.calls.length]).toEqual([false, 0]);

  lend(zebras(170, 240));
  expect(table.asApplied.isLent).toBe(true);
  expect(await until(find('zebra 169 239'))).toEqual(await recalledWithoutThreads('zebra 169 239', zebras(100, 240)));
});

test('keys that are put again and again use the ordinals that the thread has swept', async () => {
  const { store, table, find, until } = await withIndexer();
  const step = vi.spyOn(table.asApplied.texts, 'step');
  for (let stamp = 1; stamp <= 10; stamp++) {
    apply(
      store,
      range(0, 20).map((key) => put(key, stamp, `zebra ${stamp}`)),
    );
    expect((await until(find('zebra'))).hits).toHaveLength(20);
  }
  expect(table.asApplied.ordinalsEnd).toBeLessThan(150);
  expect(step).not.toHaveBeenCalled();
});

test.each([0, 8])(
  'a list has a full page after a job of %i ticks, and leaves the backlog to the thread',
  async (ticks) => {
    const { store, table, indexer, rebuilds } = await inJob(1, { listScanMax: 80 });
    apply(store, [forgotten(100)]);
    indexer.silentMs = ticks * tickMs;
    for (const order of ['id', 'oldest'])
      expect(idsOf(store.list(space, { tag: 'zoo', order, limit: 75 }).memories)).toEqual(allZebras.slice(1));
    expect([table.asApplied.isLent, rebuilds.mock.calls.length]).toEqual([true, 0]);
  },
);

test('a list reads the records if the thread hangs', async () => {
  const { store, rebuilds } = await inJob('hangs');
  for (const order of ['id', 'newest'])
    expect(idsOf(store.list(space, { tag: 'zoo', order, limit: 100 }).memories)).toEqual(allZebras);
  expect(rebuilds).toHaveBeenCalledOnce();
});

/** It is as quick to read as a long text can be. */
const longZebra = stored(500, `zebra${' '.repeat(300_000)}lion`, { tags: ['zoo'] });

test('a recall whose hold a list has ended waits for a long text without blocking', async () => {
  const { store, table, fates, find, until, pass } = await withIndexer();
  const takeBack = vi.spyOn(IndexThread.prototype, 'takeBack');
  fates.push(50);
  apply(store, [longZebra]);
  const found = find('lion');
  await pass(0);
  apply(store, [stored(501)]);
  expect(table.waitingBytes).toBeGreaterThan(0);

  store.list(space, { order: 'newest', limit: 1 });

  await pass(1);
  expect(takeBack).not.toHaveBeenCalled();
  expect((await until(found)).hits[0].id).toBe(idOf(500));
});

test.each([
  ['in the backlog', () => undefined],
  ['behind a search', (table, search) => table.enter(search)],
])('a segment waits for a long text that is %s', async (_, hold) => {
  const { store, table, tables, fates, until, pass } = await withIndexer({ segmentFromMemories: 13 });
  const search = { revoke() {} };
  hold(table, search);
  fates.push(500);
  apply(store, [...zebras(100, 105), longZebra]);
  const takeBack = vi.spyOn(IndexThread.prototype, 'takeBack');

  await until(store.flush());

  expect(takeBack).not.toHaveBeenCalled();
  table.leave(search);
  for (const ms of Array(40).fill(300)) await pass(ms);
  expect(tables.segmentFiles.size).toBe(1);
});

/** A segment is due at a commit while the thread has a long text. Two changes arrive after that commit. */
async function dueWhileBehind(fate) {
  const problems = [];
  const world = await withIndexer({ segmentFromMemories: 13, onSegmentProblem: (_, reason) => problems.push(reason) });
  world.fates.push(fate);
  world.lend([...zebras(100, 105), longZebra]);
  await world.until(world.store.flush());
  apply(world.store, [forgotten(100), ...zebras(105, 106)]);
  const afterCrash = async () => {
    await world.until(world.store.flush());
    const { store } = await threadedStore({}, { recallThreads: noThreads }, copyOfDisk(world.tables));
    return store.recall([space], { text: 'zebra' }, { limit: 1_000 });
  };
  const operations = [...zebras(100, 105), longZebra, forgotten(100), ...zebras(105, 106)];
  return { ...world, problems, afterCrash, expected: await recalledWithoutThreads('zebra', operations) };
}

test('a segment is written although writers keep the thread behind', async () => {
  const { store, table, tables, lend, pass, problems } = await dueWhileBehind(10);
  for (let number = 600; number < 630; number++) {
    lend([{ ...longZebra, memory: { ...longZebra.memory, id: idOf(number) } }]);
    expect(table.asApplied.isBehind || table.waitingBytes > 0).toBe(true);
    void store.flush();
    await pass(2);
  }

  expect([tables.segmentRecords.has(headKey(space)), problems]).toEqual([true, []]);
});

test.each([
  ['reads the backlog', 500, () => undefined],
  ['reads the backlog, and a reader cannot wait', 500, ({ table }) => table.forReading()],
  ['dies', 'dies', () => undefined],
  ['hangs', 'hangs', () => undefined],
])('if a segment waits for a thread that %s, a start has all changes', async (_, fate, happen) => {
  const world = await dueWhileBehind(fate);
  happen(world);
  for (const ms of Array(80).fill(250)) await world.pass(ms);

  expect([world.tables.segmentFiles.size, world.problems]).toEqual([1, []]);
  expect((await world.afterCrash()).hits).toEqual(world.expected.hits);
});

test('the thread goes on after a list has taken its answer', async () => {
  const { store, table, pass } = await inJob(1);
  store.list(space, { tag: 'zoo', limit: 100 });
  await pass(20);
  expect(table.asApplied.isLent).toBe(false);
});

test.each([
  ['dies', 'simulated death'],
  ['hangs', 'the index thread did not answer'],
])('if the thread %s in a job, the index is built again, and recalls wait for that', async (fate, failure) => {
  const { store, seen, indexer, find, until, pass, rebuilds } = await inJob(fate);
  const before = find('zebra');
  await pass(0);
  const after = find('zebra');

  for (const { hits, missed } of await until(Promise.all([before, after])))
    expect([idsOf(hits), missed]).toEqual([allZebras, []]);
  expect([seen.failures, rebuilds.mock.calls.length, indexer.running.size]).toEqual([[failure], 1, 0]);
  expect(store.indexes.missing).toBe(0);
});

test.each(['dies', 'hangs'])('a recall that cannot wait builds the index itself if the thread %s', async (fate) => {
  const { store } = await inJob(fate);
  const { hits, missed } = store.recall([space], { text: 'zebra' }, { limit: 100 });
  expect([idsOf(hits), missed]).toEqual([allZebras, []]);
});

test('a recall whose time is up before the index is built again says that it has missed the space', async () => {
  const { store, pass, until } = await inJob('dies');
  await pass(0);
  let inTime = true;
  const found = recalled(store, { text: 'zebra' }, undefined, () => inTime, space);
  inTime = false;
  expect(await until(found)).toMatchObject({ hits: [], missed: [space] });
});

test('a death between jobs costs no index, and another thread starts only after a pause', async () => {
  const { store, indexer, find, until, pass, rebuilds } = await inJob(1);
  store.list(space, { tag: 'zoo', limit: 1 });
  indexer.events.failed(new Error('killed'));

  expect(idsOf((await until(find('zebra'))).hits)).toEqual(allZebras);
  apply(store, zebras(200, 270));
  expect([rebuilds.mock.calls.length, indexer.started]).toEqual([0, 1]);

  await pass(poolLimits.pauseTicks * tickMs);
  apply(store, zebras(300, 370));
  expect(indexer.started).toBe(2);
});

test.each([
  ['the thread', () => undefined],
  ['a recall that cannot wait', (store) => store.recall([space], { text: 'ferry' })],
])('a long text spans jobs, and %s completes it', async (_, interfere) => {
  const { store, indexer, table, lend, find, until, pass } = await withIndexer();
  const terms = table.asApplied.vocabulary.size;
  const ends = async () => Promise.all(['first', 'last'].map(async (word) => idsOf((await until(find(word))).hits)));
  for (const [operation, expected] of [
    [stored(500, `first ${longText('identifiers', 80_000)} last`), [idOf(500)]],
    [forgotten(500), []],
  ]) {
    indexer.jobs.length = 0;
    lend([operation]);
    await pass(1);
    expect(indexer.jobs.map(({ changes }) => changes.length)).toEqual([1, 1]);
    interfere(store);
    expect(await ends()).toEqual([expected, expected]);
  }
  expect(table.asApplied.vocabulary.size).toBe(terms);
});

test.each([
  ['under an rlimit', () => limitAllocations(() => true)],
  ['in a shortage of RAM', (ram) => (ram.shortage = 'RAM is short')],
])('%s, the thread gets no job, and ends', async (_, limit) => {
  const ram = { limitBytes: 2 ** 32, isFull: false, grown() {} };
  const { store, indexer, find, until } = await withIndexer({ ram });
  limit(ram);
  for (const from of [100, 170]) {
    apply(store, zebras(from, from + 70));
    expect((await until(find('zebra'))).hits).toHaveLength(from - 30);
  }
  expect([indexer.jobs.length, indexer.started, indexer.running.size]).toEqual([0, 1, 0]);
});

test('an idle index thread ends, and leaves no timer', async () => {
  const { store, clock, indexer, until, pass } = await inJob(1);
  await until(store.flush());
  await pass((poolLimits.idleTicksMax + 2) * tickMs);
  expect([indexer.running.size, clock.pending]).toEqual([0, 0]);
});

/** 32 of them take a little over 4 MiB of RAM. */
const heavy = (number) => stored(number, 'zebra', { metadata: { notes: 'x'.repeat(65_500) } });

test.each([
  ['the search is over', ({ table, search }) => table.leave(search)],
  ['the index is dropped', ({ store }) => store.indexes.drop(Infinity)],
  ['the space is deleted', ({ store }) => apply(store, [{ kind: 'delete-space', space, generation: 1, atMs: 1 }])],
  ['the store is closed', ({ store }) => void store.close()],
])('metadata that waits for a search holds up the writers until %s', async (_, end) => {
  const world = { ...(await withIndexer()), search: { revoke() {} } };
  const { store, table, pass } = world;
  // Its end would wake the writers too.
  world.indexer.events.failed(new Error('killed'));
  table.enter(world.search);
  apply(store, range(100, 131).map(heavy));
  expect(store.indexes.caughtUp(space)).toBeUndefined();
  apply(store, [heavy(131)]);
  const isReleased = watchEnd(store.indexes.caughtUp(space));
  await pass(0);
  expect(isReleased()).toBe(false);

  end(world);

  await pass(0);
  expect(isReleased()).toBe(true);
});

test.each([
  ['the thread has caught up', ({ pass }) => pass(6_000)],
  ['the thread dies', ({ indexer }) => indexer.events.failed(new Error('killed'))],
  ['the index is dropped', ({ store }) => store.indexes.drop(Infinity)],
  ['the space is deleted', ({ store }) => apply(store, [{ kind: 'delete-space', space, generation: 1, atMs: 1 }])],
  ['the store is closed', ({ store }) => void store.close()],
])('a full backlog of the index thread holds up the writers until %s', async (_, end) => {
  const world = await inJob(5_000);
  const { store, table, pass } = world;
  expect(store.indexes.caughtUp(space)).toBeUndefined();
  // The size is a mock, because so many texts take a second to index.
  const { texts } = table.asApplied;
  vi.spyOn(texts, 'bytes', 'get').mockImplementation(() => (texts.weight > 0 ? 2 ** 22 + 1 : 0));
  const isReleased = watchEnd(store.indexes.caughtUp(space));
  await pass(100);
  expect(isReleased()).toBe(false);

  await end(world);

  await pass(0);
  expect(isReleased()).toBe(true);
});

test('the backlog of the index thread counts tags and metadata', async () => {
  const { store, table } = await inJob(5_000);
  const { texts } = table.asApplied;
  const bytesWith = (keys) => {
    const { bytes } = texts;
    const metadata = Object.fromEntries(range(0, keys).map((at) => [`key${at}`, 'x'.repeat(50)]));
    apply(store, [stored(500 + keys, 'zebra', { metadata, tags: ['y'.repeat(50)] })]);
    return texts.bytes - bytes;
  };
  const unpacked = bytesWith(64);
  expect(unpacked).toBeGreaterThan(2 * 65 * 50);
  // Each further value is a fingerprint of eight bytes.
  expect(bytesWith(100)).toBeGreaterThan(unpacked + 36 * 8);
});

const secret = 'xkcdzvbn';
const hasSecret = ({ buffer, byteOffset, byteLength }) =>
  Buffer.from(buffer, byteOffset, byteLength).includes(Buffer.from(secret, 'utf16le'));

/** The number of marked memories in each segment that is written from now on. */
function marksOfSegments() {
  const { image } = MemoryTable.prototype;
  const marks = [];
  vi.spyOn(MemoryTable.prototype, 'image').mockImplementation(function (of) {
    const made = image.call(this, of);
    if (of === undefined && this.isShared) marks.push(this.postings.marks.size);
    return made;
  });
  return marks;
}

test('a purge leaves no word and no marked posting in the index or a segment, and ends the thread', async () => {
  const { store, table, tables, indexer, until, pass } = await withIndexer({ segmentFromMemories: 20 });
  const marks = marksOfSegments();
  apply(store, [...zebras(100, 300), stored(900, `ferry ${secret}`)]);
  for (const ms of Array(20).fill(300)) await pass(ms);
  expect([...tables.segmentFiles.values()].map(hasSecret)).toEqual([true]);
  apply(store, [forgotten(900)]);
  expect(table.asApplied.isLent).toBe(true);

  await until(store.purge.run());

  const { postings, vocabulary } = table.asApplied;
  const marked = range(0, vocabulary.end).filter((term) => postings.length(term) !== postings.count(term));
  expect([postings.marks.size, marked]).toEqual([0, []]);
  expect([indexer.running.size, store.purge.isOwed]).toEqual([0, false]);
  expect(table.asApplied.image('for threads').arrays.some(hasSecret)).toBe(false);
  await until(store.close());
  expect([...tables.segmentFiles.values()].map(hasSecret)).toEqual([false]);
  expect(marks.at(-1)).toBe(0);
});

test('a purge gives up a first segment that is being written with marked postings', async () => {
  const { store, database, until, pass } = await withIndexer({ segmentFromMemories: 150 });
  apply(store, [forgotten(1)]);
  await until(store.flush());
  const marks = marksOfSegments();
  const { files } = database.segments;
  const { write } = files;
  const { promise, resolve } = Promise.withResolvers();
  vi.spyOn(files, 'write').mockImplementationOnce((...given) => write(...given).then(() => promise));
  apply(store, zebras(100, 300));
  for (const ms of Array(20).fill(300)) await pass(ms);
  expect(marks).toEqual([1]);

  const purged = store.purge.run();
  for (const ms of Array(20).fill(1)) await pass(ms);
  resolve();
  await until(purged);

  for (const ms of Array(20).fill(300)) await pass(ms);
  expect([store.purge.isOwed, marks]).toEqual([false, [1, 0]]);
});

test('a start from a segment with marked postings owes a purge, and lends the index', async () => {
  const first = await withIndexer({ segmentFromMemories: 150 });
  apply(first.store, [forgotten(1), ...zebras(100, 300)]);
  await first.until(first.store.close());
  const disk = Object.assign(copyOfDisk(first.tables), { removals: 0 });
  const { store, indexer, pass } = await threadedStore({}, { segmentFromMemories: 150 }, disk);
  expect(store.purge.isOwed).toBe(true);

  for (const from of [300, 400]) {
    apply(store, zebras(from, from + 70));
    await pass(100);
  }
  expect(indexer.jobs).not.toEqual([]);
  expect(store.recall([space], { text: 'zebra' }, { limit: 1_000 }).hits).toHaveLength(340);
});

test.each([1, 'dies'])(
  'a purge replaces a sparse index, whatever becomes of the jobs for the new one (%s)',
  async (fate) => {
    const { store, table, fates, indexer, find, until, pass } = await withIndexer();
    const operations = [...zebras(100, 1_000), ...range(0, 600).map(forgotten)];
    apply(store, operations);
    await until(find('zebra'));
    const { rebuildIndex } = SpaceState.prototype;
    vi.spyOn(SpaceState.prototype, 'rebuildIndex').mockImplementation(function (pages) {
      fates.push(fate);
      return rebuildIndex.call(this, pages);
    });

    await until(store.purge.run());
    await pass(100);

    expect([table.isReleased, fates, indexer.running.size]).toEqual([true, [], 0]);
    expect(await until(find('zebra 777'))).toEqual(await recalledWithoutThreads('zebra 777', operations));
  },
);

test('a purge ends although the thread dies in its sweep', async () => {
  const { store, fates, find, until, pass, rebuilds } = await withIndexer();
  apply(store, [forgotten(1)]);
  await pass(100);
  fates.push('dies');
  await until(store.purge.run());
  expect([rebuilds.mock.calls.length, (await until(find('ferry'))).hits.length]).toEqual([1, 99]);
});
