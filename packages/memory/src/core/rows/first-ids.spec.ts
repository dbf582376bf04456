import { expect, test } from 'vitest';
import { FirstIds } from './first-ids.js';

/** The second large block. Its small blocks begin at 4096, 4160, 4224 and so on. */
const idsByOrdinal = { 4096: 30, 4100: 10, 4159: 20, 4160: 15, 8191: 40, 8192: 1 };

test.each([
  [[], 5, 4097, 8192],
  [[], 10, 4097, 4097],
  [[], 12, 4161, 4224],
  [[], 99, 4224, 4288],
  [[], 99, 12_288, 16_384],
  [[4096], 12, 4097, 4097],
  [[4160], 17, 4161, 4224],
  [[4100], 12, 4097, 8192],
  [[4100], 17, 4097, 4160],
  [[4100], 25, 4097, 4097],
  [[4100, 4159], 35, 4097, 4097],
  [[4100, 4159, 4160, 4096], 35, 4097, 8192],
  [[4100, 4159, 4160, 4096], 45, 4097, 4160],
])('without the ordinals %j, the ids after %i reach from %i to %i', (removed, id, from, end) => {
  const ids: Record<number, number> = { ...idsByOrdinal, 0: id };
  const firstIds = new FirstIds({ isInUse: (at) => at in ids, compare: (a, b) => ids[a]! - ids[b]! });
  for (const ordinal of Object.keys(ids)) firstIds.added(Number(ordinal));
  for (const ordinal of removed) {
    delete ids[ordinal];
    firstIds.removed(ordinal);
  }
  expect(firstIds.endOfLater(from, 0)).toBe(end);
});
