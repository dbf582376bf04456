import { expect, test } from 'vitest';
import { ReappendedEntries, reappendedRangesMax } from './diverged-entries.js';

test('entries are alike up to the end of their run, or up to the next run', () => {
  const entries = new ReappendedEntries([
    { epoch: 1, from: 2, to: 4, at: 10 },
    { epoch: 1, from: 8, to: 8, at: 20 },
  ]);
  expect([9, 10, 12, 13, 20, 21].map((seq) => entries.lastLike(seq))).toEqual([9, 12, 12, 19, 20, Infinity]);
});

test('beyond the limit of runs the oldest is forgotten', () => {
  const entries = new ReappendedEntries(
    Array.from({ length: reappendedRangesMax }, (_, at) => ({ epoch: 1, from: at, to: at, at: 2 * at })),
  );
  entries.add({ epoch: 2, seq: 1 }, 5_000);
  expect([entries.runs.length, entries.runs[0]!.from, entries.runs.at(-1)!.at]).toEqual([
    reappendedRangesMax,
    1,
    5_000,
  ]);
});
