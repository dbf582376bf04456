import { expect, test } from 'vitest';
import { placesOf, RecentAppends, runsMax } from './recent-appends.js';

test('a writer is told from where on its forgotten appends are known', () => {
  const recent = new RecentAppends(0);
  for (let serial = 1; serial <= runsMax + 1; serial++)
    recent.add({ writer: 7, serial }, { epoch: 1, seq: 2 * serial });
  const history = recent.of(7, Infinity);
  expect(placesOf(history, history.after / 2)).toEqual([]);
  expect(placesOf(history, history.after / 2 + 1)).toEqual([{ epoch: 1, seq: history.after + 2 }]);
});

test('a forgotten writer is not told that it has appended nothing', () => {
  const recent = new RecentAppends(0);
  for (let writer = 1; writer <= 65; writer++) recent.add({ writer, serial: 1 }, { epoch: 1, seq: writer });
  expect(recent.of(1, 65)).toEqual({ after: 1, to: 65, runs: [] });
});
