import { expect, test } from 'vitest';
import { needsCheckpoint } from './missing-files.js';

test.each([
  ['is empty', 0, [], undefined, false],
  ['has only opened epochs', 3, [1, 2, 3], undefined, false],
  ['has all operations in its log', 5, [1, 2], { first: 3, last: 9 }, false],
  ['has one operation before its log', 5, [1, 2], { first: 4, last: 9 }, true],
  ['has one operation between two epochs', 3, [1, 3], undefined, true],
  ['got a snapshot after its last entry', 9, [1], { first: 1, last: 4 }, true],
])('whether a replica needs a checkpoint if it %s', (_, seq, starts, run, isNeeded) => {
  const lineage = starts.map((firstSeq, at) => ({ epoch: at + 1, firstSeq }));
  expect(needsCheckpoint({ seq, lineage }, run)).toBe(isNeeded);
});
