import { ManualClock } from '@engram/kernel';
import { systemClock } from '@engram/kernel/node';
import { expect, test, vi } from 'vitest';
import { apply, space, stored } from '../../../test/segment-fixtures.js';
import { simulatedStore } from '../../../test/simulated-store.js';
import { simulatedDatabase, SimulatedTables } from '../../testing/simulated-database.js';
import { isDue, quietMs } from './segment-schedule.js';

const memories = 800_000;
const files = Array.from({ length: 200 }, (_, at) => 5_000 + at);
const dueAt = (tail: number, isAtRest = false) => files.filter((file) => isDue(tail, memories, 1_000, isAtRest, file));

test('under load, replicas write their segments at different tails around an eighth of the space', () => {
  expect(dueAt(74_999)).toEqual([]);
  expect(dueAt(100_000).length).toBeGreaterThan(70);
  expect(dueAt(100_000).length).toBeLessThan(130);
  expect(dueAt(125_000)).toEqual(files);
});

test('at rest, all write at the same tail', () => {
  expect(dueAt(12_499, true)).toEqual([]);
  expect(dueAt(12_500, true)).toEqual(files);
});

test('each segment of a store that never rests is due at another share of the space', async () => {
  const tables = new SimulatedTables();
  const store = await simulatedStore({ segmentFromMemories: 1, clock: new ManualClock() }, tables);
  const sizesByFile = new Map<number, number>();
  for (let size = 2; size <= 600; size += 2) {
    apply(store, [stored(size - 1), stored(size)]);
    store.recall([space], { text: 'ferry' });
    await store.flush();
    for (const file of tables.segmentFiles.keys()) if (!sizesByFile.has(file)) sizesByFile.set(file, size);
  }

  const sizes = [...sizesByFile.values()].filter((size) => size > 200);
  const shares = sizes.slice(1).map((size, at) => 1 - sizes[at]! / size);
  expect(Math.max(...shares) - Math.min(...shares)).toBeGreaterThan(0.02);
});

test.each([
  ['under load goes around', 60, true],
  ['at rest goes through', 40, false],
])('a segment that is written %s the page cache', async (_, count, isPassing) => {
  const clock = new ManualClock();
  const database = simulatedDatabase(new SimulatedTables(), { clock: systemClock, commitMs: () => 0 });
  const { segments } = database;
  vi.spyOn(database, 'segments', 'get').mockReturnValue(segments);
  const write = vi.spyOn(segments.files, 'write');
  const store = await simulatedStore({ segmentFromMemories: 6, clock, database });
  apply(
    store,
    Array.from({ length: count }, (_none, at) => stored(at)),
  );
  store.recall([space], { text: 'ferry' });

  await store.flush();
  clock.advance(2 * quietMs);

  expect(write.mock.calls.map((call) => call[3])).toEqual([isPassing]);
});
