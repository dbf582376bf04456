import { ManualClock, parseSpaceId } from '@engram/kernel';
import { systemClock } from '@engram/kernel/node';
import { expect, onTestFinished, test } from 'vitest';
import { longText, shapes } from '../../../test/long-texts.js';
import { indexOf, memoryWith, someSpace } from '../../../test/memory-fixtures.js';
import { simulatedDatabase, SimulatedTables } from '../../testing/simulated-database.js';
import { simulatedThreads } from '../../testing/simulated-threads.js';
import { backlogWeightMax, backlogWeightMost, IndexingPace } from './indexing-pace.js';
import { openMemoryStore } from '../memory-store.js';

function paced() {
  const due: (() => void)[] = [];
  const clock = Object.assign(new ManualClock(), { schedule: (_at, run) => due.push(run) });
  return { pace: new IndexingPace(clock), turn: () => due.splice(0).forEach((run) => run()) };
}

function readerOf(weight: number) {
  const texts = { weight, step: () => texts.weight-- };
  return { texts, owner: undefined };
}

test('indexes share the steps of a turn, and catch up in turns', async () => {
  const { pace, turn } = paced();
  const readers = [readerOf(10), readerOf(30), readerOf(5)];
  const left = () => readers.map(({ texts }) => texts.weight).join();
  for (const reader of readers) pace.read(reader);
  const caughtUp = pace.allCaughtUp();
  expect([left(), (turn(), left()), (turn(), left())]).toEqual(['0,24,5', '0,8,5', '0,0,0']);
  await caughtUp;
});

test('the texts that wait are bounded', () => {
  const reader = readerOf(backlogWeightMost + 100_000);
  paced().pace.read(reader);
  expect(reader.texts.weight).toBe(backlogWeightMost);
});

test('whoever adds to a long backlog reads some of it, but not a whole text of thousands of steps', () => {
  const reader = readerOf(backlogWeightMax + 100_000);
  const { pace } = paced();
  for (let adds = 0; adds < 3; adds++) pace.read(reader);
  expect(backlogWeightMax + 100_000 - reader.texts.weight).toBe(16 + 256);
});

test('an index catches up although each turn brings more than its steps', () => {
  const { pace, turn } = paced();
  const reader = readerOf(100);
  for (let turns = 0; turns < 400 && reader.texts.weight > 0; turns++) {
    reader.texts.weight += 19;
    pace.read(reader);
    turn();
  }
  expect(pace.isBehind(reader)).toBe(false);
});

test('a later step without RAM drops the index, and ends the wait', async () => {
  const { pace, turn } = paced();
  let drops = 0;
  const reader = { ...readerOf(1_000), owner: { dropIndex: () => drops++ } };
  pace.read(reader);
  const caughtUp = pace.caughtUp(reader);
  reader.texts.step = () => {
    throw new RangeError('Array buffer allocation failed');
  };
  turn();
  await caughtUp;
  expect(drops).toBe(1);
});

/** With a clock, the store counts steps instead of time. */
async function open(options = {}) {
  const database = simulatedDatabase(new SimulatedTables(), { clock: systemClock });
  const store = await openMemoryStore({ directory: 'none', database, clock: systemClock, ...options });
  onTestFinished(() => store.close());
  return store;
}

const stored = (memory) => ({ kind: 'store', memory });
const forgotten = ({ space, id }) => ({ kind: 'forget', space, id, atMs: 1 });
const scores = ({ hits }) => [...hits].map(({ id, score }) => [id, score]);

test.each([
  ['recall', 1_500],
  ['recall', 16_000],
  ['recallConcurrently', 16_000],
])('%s sees all stores and forgets of a space that is behind (%i characters) @slow', async (way, characters) => {
  const store = await open();
  const [gone, ...kept] = shapes.map((shape, at) =>
    memoryWith(`long${at}`, longText(shape, shape === 'options' ? 16_000 : characters)),
  );
  const last = memoryWith('last', 'w1z getbName');
  store.merge([...[gone, ...kept].map(stored), forgotten(gone), stored(last)]);
  expect(store.indexes.caughtUp(someSpace)).toBeDefined();

  const cue = { text: `w1z ${kept.map(({ content }) => content.slice(0, 40)).join(' ')}` };
  const found = store[way]([someSpace], cue, { limit: 10 }, () => true);
  expect(store.indexes.caughtUp(someSpace) === undefined).toBe(way === 'recall');
  expect(scores(await found)).toEqual(scores(indexOf(structuredClone([...kept, last])).recall(cue, { limit: 10 })));
});

test('small spaces count, forget and recall the memories that they have not packed yet', async () => {
  const store = await open();
  const memories = Array.from({ length: 300 }, (_, at) =>
    memoryWith('note', 'harbor '.repeat(100), { space: parseSpaceId(`space${at}`) }),
  );
  store.merge(memories.map(stored));
  const [gone, kept, grown] = memories.slice(-3);
  expect(store.indexes.caughtUp(gone.space)).toBeDefined();
  store.merge([forgotten(gone), stored({ ...grown, id: 'long', content: 'harbor '.repeat(2_000) })]);

  const spaces = [gone.space, kept.space, grown.space];
  expect(spaces.map((space) => store.space(space).memories)).toEqual([0, 1, 2]);
  expect(scores(await store.recallConcurrently(spaces, { text: 'harbor' }, { limit: 10 }, () => true))).toHaveLength(3);
});

test('a recall that waits for its index fails when the store closes', async () => {
  const store = await open();
  store.merge([stored(memoryWith('long', 'word '.repeat(40_000)))]);
  const found = store.recallConcurrently([someSpace], { text: 'word' }, { limit: 1 }, () => true);
  await Promise.all([expect(found).rejects.toMatchObject({ code: 'shutting_down' }), store.close()]);
});

test('long cues are read in turns, and each finds its own memory @slow', async () => {
  const store = await open();
  const texts = [longText('identifiers', 9_000), longText('camel case', 9_000)];
  store.merge(texts.map((text, at) => stored(memoryWith(`long${at}`, text))));
  let turns = 0;
  const pace = { isDue: true, step: async () => void turns++ };
  const found = await Promise.all(
    texts.map((text) => store.recallConcurrently([someSpace], { text }, { limit: 1 }, () => true, pace)),
  );
  expect(found.map(scores)).toEqual(texts.map((text) => scores(store.recall([someSpace], { text }, { limit: 1 }))));
  expect(turns).toBeGreaterThan(30);
});

test('a step that throws does not stop the other indexes', () => {
  const { pace, turn } = paced();
  const [broken, other] = [readerOf(30), readerOf(10)];
  for (const reader of [broken, other]) pace.read(reader);
  broken.texts.step = () => expect.unreachable();

  expect(turn).toThrow();
  turn();

  expect(other.texts.weight).toBe(0);
});

async function storeThatIsBehind(options = {}) {
  const store = await open(options);
  const content = 'harbor '.repeat(10_000);
  store.merge(Array.from({ length: 2 }, (_, at) => ({ kind: 'store', memory: memoryWith(`long-${at}`, content) })));
  return store;
}

test('a recall stops waiting for its index at its deadline', async () => {
  const store = await storeThatIsBehind();
  let isInTime = true;
  const recalling = store.recallConcurrently([someSpace], { text: 'harbor' }, { limit: 1 }, () => isInTime);

  isInTime = false;

  expect((await recalling).missed).toEqual([someSpace]);
  expect(store.indexes.caughtUp(someSpace)).toBeDefined();
});

test('a writer waits for its index while it has time', async () => {
  const store = await storeThatIsBehind();
  expect(store.indexes.caughtUp(someSpace, () => false)).toBeUndefined();
  expect(store.indexes.caughtUp(someSpace)).toBeDefined();

  await store.indexes.caughtUp(someSpace, () => true);

  expect(store.indexes.caughtUp(someSpace)).toBeUndefined();
});

test('a writer without time waits until a full backlog has room @slow', async () => {
  const store = await open();
  const content = 'harbor '.repeat(10_000);
  store.merge(Array.from({ length: 40 }, (_, at) => stored(memoryWith(`long-${at}`, content))));
  expect(store.indexes.pace.isOverloaded).toBe(true);

  await store.indexes.caughtUp(someSpace, () => false);

  expect(store.indexes.pace.isOverloaded).toBe(false);
  expect(store.indexes.caughtUp(someSpace)).toBeDefined();
});

test('a recall that is meant for a thread leaves the texts that wait to later turns', async () => {
  const recallThreads = { ...simulatedThreads({ clock: systemClock }), memoriesMin: 1 };
  const store = await storeThatIsBehind({ recallThreads });

  const recalling = store.recallConcurrently([someSpace], { text: 'harbor' }, { limit: 10 }, () => true);

  expect(store.indexes.caughtUp(someSpace)).toBeDefined();
  expect([...(await recalling).hits]).toHaveLength(2);
});

test('a memory that waits is indexed with the tags that it was stored with', async () => {
  const store = await storeThatIsBehind();
  const [space, tags] = [parseSpaceId('small'), ['red']];
  store.merge([{ kind: 'store', memory: memoryWith('a', 'harbor '.repeat(100), { space, tags }) }]);

  tags[0] = 'blue';

  expect([...store.recall([space], { tags: ['red'] }).hits]).toHaveLength(1);
});

test('a dropped index is complete when its rebuild ends', async () => {
  const store = await storeThatIsBehind();
  store.indexes.drop(Infinity);

  expect(await store.indexes.rebuild(Infinity)).toBe(1);

  expect(store.indexes.caughtUp(someSpace)).toBeUndefined();
});

test('short texts never make their space wait, even in a turn that has no time left', async () => {
  const store = await storeThatIsBehind();
  const space = parseSpaceId('short');

  store.merge(
    Array.from({ length: 2_000 }, (_, at) => ({ kind: 'store', memory: memoryWith(`m${at}`, 'harbor', { space }) })),
  );

  expect(store.indexes.caughtUp(space)).toBeUndefined();
});

test.each(['recall', 'recallConcurrently'])(
  '%s sees a store and a forget that wait behind a long text',
  async (way) => {
    const store = await open();
    const [gone, last] = ['gone', 'last'].map((id) => memoryWith(id, 'harbor'));
    store.merge([stored(gone), stored(memoryWith('long', longText('options', 16_000))), forgotten(gone), stored(last)]);
    expect(store.indexes.caughtUp(someSpace)).toBeDefined();
    const found = await store[way]([someSpace], { text: 'harbor' }, { limit: 10 }, () => true);
    expect(
      scores(found)
        .map(([id]) => id)
        .filter((id) => id !== 'long'),
    ).toEqual(['last']);
  },
);
