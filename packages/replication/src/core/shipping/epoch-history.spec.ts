import { expect, test } from 'vitest';
import { EpochHistory } from './epoch-history.js';

test('an epoch lasts from its first entry until the next epoch or the end of the log', () => {
  const history = new EpochHistory();
  for (const epoch of [1, 1, 3, 4, 4]) history.extend(epoch);
  expect([1, 2, 3, 4, 5].map((seq) => history.lastLike(seq))).toEqual([2, 2, 3, 5, 5]);
  expect([1, 2, 3, 4].map((epoch) => history.firstOf(epoch))).toEqual([1, undefined, 3, 4]);
});
