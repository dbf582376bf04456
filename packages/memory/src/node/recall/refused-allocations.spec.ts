/** `limitAllocations` stands in for an rlimit. Where only a very large space would reach it, a mock throws the same error. */
import { ManualClock, parseSpaceId } from '@engram/kernel';
import { systemClock } from '@engram/kernel/node';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { MemoryTerms } from '../../core/text/memory-terms.js';
import { apply, forgotten, idOf, memoryOf, range, space, stored } from '../../../test/segment-fixtures.js';
import { limitAllocations } from '../../core/growable.js';
import { MemoryTable } from '../../core/table/memory-table.js';
import { Postings } from '../../core/postings/postings.js';
import { Evidence } from '../../core/ranking/evidence.js';
import { analysed } from '../../core/text/analysed-memory.js';
import { Vectors } from '../../core/vectors/vectors.js';
import { simulatedDatabase, SimulatedTables } from '../../testing/simulated-database.js';
import { simulatedThreads } from '../../testing/simulated-threads.js';
import { ExpiryTimes } from '../expiry-times.js';
import { openMemoryStore } from '../memory-store.js';
import { writeSegment, type SegmentWriterParts } from '../segments/write-segment.js';
import { SpaceTable } from '../spaces/space-table.js';
import { IndexingPace } from './indexing-pace.js';

afterEach(() => {
  limitAllocations(undefined);
  vi.restoreAllMocks();
});

function refuse(): never {
  throw new RangeError('Array buffer allocation failed');
}

const refuseNextPosting = () => vi.spyOn(Postings.prototype, 'append').mockImplementationOnce(refuse);
const failNextPosting = (error) =>
  vi.spyOn(Postings.prototype, 'append').mockImplementationOnce(() => {
    throw error;
  });
const newWords = (number: number) =>
  range(0, 12)
    .map((at) => `a0b1c2d3e4f5a6b7c8d9e0x${number}y${at}`)
    .join(' ');
const noRam = expect.objectContaining({ code: 'capacity_exhausted', details: { resource: 'ram' } });
const cue = { text: 'ferry to island3' };

/** A store with a hundred memories, all of them indexed. */
async function open(options = {}) {
  const database = simulatedDatabase(new SimulatedTables(), { clock: systemClock });
  const store = await openMemoryStore({ directory: 'none', database, clock: systemClock, ...options });
  onTestFinished(() => store.close());
  apply(
    store,
    range(0, 100).map((number) => stored(number)),
  );
  store.recall([space], cue);
  return store;
}

test('a forget without RAM for the texts that wait costs only the index, until it is rebuilt', async () => {
  const store = await open();
  apply(store, [stored(100)]);
  refuseNextPosting();

  apply(store, [forgotten(3), stored(101)]);

  expect([store.indexes.has(space), store.space(space)?.memories]).toEqual([false, 101]);
  await store.indexes.rebuild(Infinity);
  const spared = await open();
  apply(spared, [stored(100), forgotten(3), stored(101)]);
  expect(store.recall([space], cue)).toEqual(spared.recall([space], cue));
});

test('a text that was refused halfway leaves nothing in the next table', () => {
  const [refused, next] = [new MemoryTable(), new MemoryTable()];
  refused.add(memoryOf(1, 'ferry harbor island'));
  refuseNextPosting();
  expect(() => refused.readTexts()).toThrow('allocation failed');

  next.add(memoryOf(2, 'apple pear plum'));
  next.readTexts();

  expect(range(0, 3).map((term) => next.postings.count(term))).toEqual([1, 1, 1]);
});

test('small spaces are analysed alike when their shared vocabulary cannot grow @slow', () => {
  let refusals = 0;
  limitAllocations(() => ++refusals < 0);
  for (let number = 0; number < 5_000; number++) {
    const memory = memoryOf(number, newWords(number));
    const { terms } = analysed(memory);
    if (refusals === 0) continue;
    expect(terms.toSorted()).toEqual(analysed(memory).terms.toSorted());
    break;
  }
  expect(refusals).toBe(1);
});

test('with too many spaces waiting, a refusal drops the index whose texts were read @slow', async () => {
  const store = await open();
  const embedding = Float32Array.of(1, 0);
  const others = range(0, 1_024).map((at) => stored(1, 'ferry', { space: parseSpaceId(`other${at}`), embedding }));
  apply(store, [stored(100)]);
  refuseNextPosting();

  apply(store, others);

  expect([store.indexes.has(space), store.indexes.missing]).toEqual([false, 1]);
});

/** A space with a hundred indexed memories, whose background turns the test runs. */
function inBackground() {
  const [spaces, clock] = [new SpaceTable(() => 0, vi.fn()), new ManualClock()];
  spaces.unread.pace = new IndexingPace(clock);
  const state = spaces.open(space);
  const memories = range(0, 100).map((number) => memoryOf(number));
  for (const memory of memories) state.add(memory, 1);
  clock.advance(1_000);
  return { state, memories, turns: () => clock.advance(1_000) };
}

test.each([
  new RangeError('Array buffer allocation failed'),
  Object.assign(new Error('Failed to allocate memory'), { code: 'ERR_MEMORY_ALLOCATION_FAILED' }),
])('between requests, %s costs the index', (error) => {
  const { state, turns } = inBackground();
  state.add(memoryOf(100), 1);
  failNextPosting(error);
  turns();
  expect([state.isIndexed, state.memories]).toEqual([false, 101]);
});

test('between requests, a fault is not taken for a lack of RAM', () => {
  const { state, turns } = inBackground();
  state.add(memoryOf(100), 1);
  failNextPosting(new RangeError('offset is out of bounds'));
  expect(turns).toThrow('out of bounds');
});

test.each([
  ['between requests', ({ turns }) => turns()],
  ['for a forget', ({ state, memories }) => state.remove(idOf(3), memories[3], 1)],
])('a compact index that lacks RAM %s is given up, and the old one stays', (_when, goOn) => {
  const parts = inBackground();
  const { state, memories } = parts;
  const { index } = state;
  const rebuild = state.rebuildIndex([memories.slice(0, 50), memories.slice(50)]);
  rebuild.next();
  const refusal = refuseNextPosting();

  goOn(parts);

  expect([refusal.mock.calls.length, rebuild.next().done, state.isIndexed]).toEqual([1, true, true]);
  expect(state.index).toBe(index);
  expect(index.recall({ text: 'ferry' }, { limit: 100 }).hits).toHaveLength(state.memories);
});

test('a compact index that has replaced the old one is dropped like that', () => {
  const { state, memories, turns } = inBackground();
  const { index } = state;
  Array.from(state.rebuildIndex([memories]));
  expect(state.index).not.toBe(index);
  refuseNextPosting();
  turns();
  expect(state.isIndexed).toBe(false);
});

test('a purge without RAM for a compact index keeps the old one', async () => {
  const store = await open();
  apply(store, range(0, 60).map(forgotten));
  const before = store.recall([space], cue);
  const refusal = refuseNextPosting();

  await store.purge.run();

  expect(refusal).toHaveBeenCalled();
  expect(store.recall([space], cue)).toEqual(before);
});

test('a late vector without RAM costs the index', async () => {
  const store = await open();
  vi.spyOn(Vectors.prototype, 'add').mockImplementationOnce(refuse);

  expect(store.lateVectors.add(memoryOf(1), Float32Array.of(1, 0))).toBe(false);
  expect(store.indexes.has(space)).toBe(false);
});

test('no segment is written of a table in which a change that had waited fails', async () => {
  const state = new SpaceTable(() => 0, vi.fn()).open(space);
  for (const number of range(0, 40)) state.add(memoryOf(number), 1);
  const table = state.index.table!;
  table.enter({ revoke: vi.fn() });
  state.remove(idOf(1), memoryOf(1), 1);
  vi.spyOn(Vectors.prototype, 'remove').mockImplementationOnce(refuse);
  const parts = { files: { write: vi.fn() }, expiryTimes: new ExpiryTimes() } as unknown as SegmentWriterParts;

  await expect(writeSegment(parts, 1, state, table, { isCancelled: false })).rejects.toThrow('no RAM');
});

test('a recall without RAM for the texts that wait drops the index', async () => {
  const store = await open();
  apply(store, [stored(100)]);
  refuseNextPosting();

  expect(() => store.recall([space], cue)).toThrow(noRam);
  expect([store.indexes.has(space), store.space(space)?.memories]).toEqual([false, 101]);
});

test.each([0, 1])('with %i threads, a recall without RAM for its evidence is refused alone', async (count) => {
  const store = await open({ recallThreads: simulatedThreads({ clock: systemClock, count }) });
  const before = store.recall([space], cue);
  vi.spyOn(Evidence.prototype, 'begin').mockImplementationOnce(refuse);

  await expect(store.recallConcurrently([space], cue, { limit: 10 }, () => true)).rejects.toEqual(noRam);
  expect(store.recall([space], cue)).toEqual(before);
});

test('a text of a small space is read again with a new vocabulary after a refusal', () => {
  const { terms } = analysed(memoryOf(1));
  const read = vi.spyOn(MemoryTerms.prototype, 'read').mockImplementationOnce(refuse);

  expect(analysed(memoryOf(1)).terms.toSorted()).toEqual(terms.toSorted());
  expect([new Set(read.mock.calls.map(([, vocabulary]) => vocabulary)).size, new Set(read.mock.contexts).size]).toEqual(
    [2, 2],
  );
});
