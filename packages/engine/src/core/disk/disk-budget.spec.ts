import { expect, test } from 'vitest';
import { budgetOf, type DiskReading } from './disk-budget.js';

const MiB = 2 ** 20;

/** All figures are MiB. */
function budget(given: Partial<DiskReading>, isFull = false) {
  const empty = { freeBytes: 0, reserveBytes: 0, logBytes: 0, usedBytes: 0, reusableBytes: 0, copiedBytes: 0 };
  const reading = Object.entries({ ...empty, sizeBytes: 500_000, pendingBytes: 0, ...given });
  return budgetOf(Object.fromEntries(reading.map(([name, size]) => [name, size * MiB])) as never, isFull);
}

test('a small store may use a large disk that is nearly full', () => {
  expect(budget({ freeBytes: 50, usedBytes: 4, logBytes: 4 }).forStores).toBe(41.5 * MiB);
});

test('room for a copy is kept for a small store, and only in part for a large one', () => {
  expect(budget({ freeBytes: 100, usedBytes: 128 }).forStores).toBeLessThan(0);
  expect(budget({ freeBytes: 400, usedBytes: 100_000 }).forStores).toBe(16 * MiB);
});

test('the copy that a purge is making does not stop stores', () => {
  const before = budget({ freeBytes: 200, usedBytes: 128 });
  expect(budget({ freeBytes: 80, usedBytes: 128, copiedBytes: 120 }).forStores).toBe(before.forStores);
});

test('a store that is too large for a copy takes stores into the pages of forgotten memories', () => {
  const full = { freeBytes: 320, reserveBytes: 64, usedBytes: 10_000 };
  expect(budget(full, true).forStores).toBeLessThan(0);
  expect(budget({ ...full, reusableBytes: 100 }, true)).toMatchObject({ forStores: 84 * MiB, gainsByPurge: false });
});

test('the log is deleted for stores only if a copy of the store fits without it', () => {
  expect(budget({ freeBytes: 10, logBytes: 128, usedBytes: 32 }).trimsLog).toBe(true);
  expect(budget({ freeBytes: 10, logBytes: 32, usedBytes: 32 }).trimsLog).toBe(false);
  expect(budget({ freeBytes: 1_000, logBytes: 128, usedBytes: 32 }).trimsLog).toBe(false);
});

test('the reserve grows with the store, but never into the room that forgets use first', () => {
  expect(budget({ freeBytes: 1_000 }).reserveBytes).toBe(4 * MiB);
  expect(budget({ freeBytes: 1_000, usedBytes: 100_000 }).reserveBytes).toBe(64 * MiB);
  expect(budget({ freeBytes: 5 }).reserveBytes).toBe(MiB);
  expect(budget({ freeBytes: 0, reserveBytes: 3 }).reserveBytes).toBe(3 * MiB);
});
