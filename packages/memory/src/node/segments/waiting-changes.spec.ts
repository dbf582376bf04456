import { setImmediate } from 'node:timers/promises';
import { ManualClock } from '@engram/kernel';
import { systemClock } from '@engram/kernel/node';
import { expect, onTestFinished, test, vi } from 'vitest';
import { recalled } from '../../../test/pooled-recalls-fixtures.js';
import { apply, forgotten, memoryOf, put, range, seenIn, space, stored } from '../../../test/segment-fixtures.js';
import { simulatedStore } from '../../../test/simulated-store.js';
import { copyOfDisk } from '../../../test/threaded-store.js';
import { GuardedTable } from '../../core/table/guarded-table.js';
import { simulatedDatabase, SimulatedTables } from '../../testing/simulated-database.js';
import { simulatedThreads } from '../../testing/simulated-threads.js';
import { SpaceState } from '../spaces/space-state.js';
import { decodeSegmentRecord, headKey } from './segment-records.js';

const before = [
  ...range(0, 200).map((number) => stored(number)),
  ...range(0, 40).map((number) => put(number, 1, `old lighthouse ${number}`)),
  stored(900, 'password xkcdzvbn'),
];
/** 760 changes of the index, which take three turns. Their tail is too short for a second segment. */
const meanwhile = [
  ...range(0, 40).flatMap((number) => [
    forgotten(number),
    put(number, 2, `new lighthouse ${number}`),
    stored(300 + number),
  ]),
  ...range(2, 302).map((stamp) => put(40, stamp, `passing lighthouse ${stamp}`)),
  forgotten(900),
];
const later = [forgotten(339), put(39, 3, 'last lighthouse'), stored(400, 'lighthouse keeper')];

/** A store whose first segment was written while the changes waited. Their steps go on when its clock does. */
async function afterSegment(passedMs) {
  const clock = new ManualClock();
  const [tables, problems] = [new SimulatedTables(), []];
  const options = { segmentFromMemories: 20, onSegmentProblem: (_, reason) => problems.push(reason) };
  const database = simulatedDatabase(tables, { clock: systemClock, commitMs: () => 0 });
  Object.defineProperty(database, 'segments', { value: database.segments });
  const { files } = database.segments;
  const { write } = files;
  const leave = vi.spyOn(GuardedTable.prototype, 'leave');
  onTestFinished(() => void vi.restoreAllMocks());
  let letWrite;
  vi.spyOn(files, 'write').mockImplementationOnce(async (...given) => {
    await new Promise((resolve) => (letWrite = resolve));
    await write(...given);
  });
  const store = await simulatedStore({ ...options, database, clock, recallThreads: simulatedThreads({ clock }) });
  const model = await simulatedStore({ segmentFromMemories: 1_000_000 });
  const applyToBoth = async (operations) => {
    for (const one of [store, model]) apply(one, operations);
    await store.flush();
  };
  await applyToBoth(before);
  await applyToBoth(meanwhile);
  letWrite();
  const hasHead = () => store.flush().then(() => tables.segmentRecords.has(headKey(space)));
  await vi.waitUntil(hasHead, { interval: 1 });
  clock.advance(passedMs);
  const table = leave.mock.contexts[0];
  expect(table.isCatchingUp).toBe(passedMs < 20);

  const finished = async (work) => {
    let isSettled = false;
    const settled = work.finally(() => (isSettled = true));
    for (; !isSettled; await setImmediate()) clock.advance(1);
    return settled;
  };
  const afterCrash = () => simulatedStore(options, copyOfDisk(tables));
  return { store, model, clock, table, tables, problems, applyToBoth, finished, afterCrash };
}

const moments = [
  ['between the steps', 1],
  ['after the steps', 20],
];

test.each(moments)('a recall %s has all changes that waited for a segment, and the later ones', async (_, ms) => {
  const { store, model, applyToBoth } = await afterSegment(ms);
  await applyToBoth(later);
  expect(seenIn(store)).toEqual(seenIn(model));
});

test('the next segment waits until the changes that waited for the last one are applied', async () => {
  const { store, model, clock, table, tables, applyToBoth } = await afterSegment(1);
  const newest = () => Math.max(...tables.segmentFiles.keys());
  const first = newest();

  await applyToBoth(range(500, 700).map((number) => stored(number)));
  expect([table.isCatchingUp, newest()]).toEqual([true, first]);

  clock.advance(1_000);
  await vi.waitUntil(() => newest() > first, { interval: 1 });
  expect(seenIn(store)).toEqual(seenIn(model));
});

test.each(moments)('a pooled recall %s has all changes that waited for a segment', async (_, ms) => {
  const { store, model, finished } = await afterSegment(ms);
  const recallIn = (one) => recalled(one, { text: 'new lighthouse' }, { limit: 100 }, () => true, space);
  const found = await finished(recallIn(store));
  expect(found).toEqual(await recallIn(model));
  expect(found.hits.length).toBeGreaterThanOrEqual(40);
});

test.each([
  ['a recall', (store) => recalled(store, { text: 'new lighthouse' }, undefined, undefined, space)],
  ['a purge', (store) => store.purge.run()],
])('%s leaves the changes that waited for a segment to their steps', async (_, begin) => {
  const { store, table, finished } = await afterSegment(1);
  const { applied } = table;
  const forReading = table.forReading.bind(table);
  const wasCatchingUp = [];
  vi.spyOn(table, 'forReading').mockImplementation(() => (wasCatchingUp.push(table.isCatchingUp), forReading()));

  const work = begin(store);
  await setImmediate();
  expect(table.applied).toBe(applied);
  await finished(work);

  expect(table.applied).toBe(table.accepted);
  expect(wasCatchingUp).not.toContain(true);
});

test.each(moments)('after a crash %s, a start from the segment has all changes', async (_, ms) => {
  const { model, problems, applyToBoth, afterCrash } = await afterSegment(ms);
  await applyToBoth(later);
  const restore = vi.spyOn(SpaceState.prototype, 'restore');
  expect(seenIn(await afterCrash())).toEqual(seenIn(model));
  expect(restore).toHaveReturnedTimes(1);
  expect(problems).toEqual([]);
});

test.each(moments)('a purge %s takes a forgotten word out of the segment and the index', async (_, ms) => {
  const { store, model, table, tables, finished, afterCrash } = await afterSegment(ms);
  const hasSecret = () =>
    [...tables.segmentFiles.values()].some((bytes) => Buffer.from(bytes).includes(Buffer.from('xkcdzvbn', 'utf16le')));
  expect(hasSecret()).toBe(true);

  await finished(store.purge.run());

  expect([hasSecret(), table.asApplied.has(memoryOf(900).id)]).toEqual([false, false]);
  expect(seenIn(store)).toEqual(seenIn(model));
  expect(seenIn(await afterCrash())).toEqual(seenIn(model));
});

test('a tail lists what a commit has changed, however often it has put a key', async () => {
  const { model, tables, problems, applyToBoth, afterCrash } = await afterSegment(20);
  const puts = range(3, 100).map((stamp) => put(7, stamp, `lighthouse ${stamp}`));
  await applyToBoth(puts);
  const listed = [...tables.segmentRecords.values()].flatMap((bytes) => decodeSegmentRecord(bytes).ids ?? []);
  expect(puts.filter(({ memory }) => listed.includes(memory.id))).toEqual([puts.at(-1)]);
  const restore = vi.spyOn(SpaceState.prototype, 'restore');
  expect(seenIn(await afterCrash())).toEqual(seenIn(model));
  expect(restore).toHaveReturnedTimes(1);
  expect(problems).toEqual([]);
});
