import { expect, test } from 'vitest';
import { entryOf } from '../../../test/log-fixtures.js';
import { lsn } from '../lsn.js';
import { LogReplay } from './log-replay.js';

test.each([
  [2, 2, undefined],
  [2, 3, 'entry 6 is number 3 of partition 1, where 2 should follow'],
  [1, 2, 'entry 6 is of epoch 1 of partition 1, after epoch 2 began'],
])('after the entry 2/1, the problem with %i/%i is: %s', (epoch, seq, problem) => {
  const replay = new LogReplay([]);
  replay.add({ lsn: lsn(5), entry: { ...entryOf(1), epoch: 2 } });
  expect(replay.add({ lsn: lsn(6), entry: { ...entryOf(1), epoch, seq } })).toBe(problem);
  expect([replay.first, replay.replicaOf(1).durable]).toEqual([5, problem ? 1 : 2]);
});
