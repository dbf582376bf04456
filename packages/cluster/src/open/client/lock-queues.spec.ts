import { expect, test } from 'vitest';
import { SteppedClock } from '../../../test/stand-ins.js';
import { resultOf } from '../../core/store/commands.js';
import { packValue, unpackValue } from '../../node/store/store-values.js';
import { LockQueues } from './lock-queues.js';

test.each([
  [[2], false, 2, 'join', [2, 1]],
  [[1, 2], true, undefined, 'join', [1, 2]],
  [[2, 1], true, 2, 'leave', [2]],
  [[1], true, undefined, 'leave', 'delete'],
  [[2, 3], false, 2, 'clear', 'delete'],
])('process 1 finds its place in %j, and changes the queue (%#)', async (queue, isQueued, first, method, expected) => {
  let written;
  const call = async ({ verb, value }) => (
    (written = value ? unpackValue(value) : verb), resultOf('done', { value: packValue(queue), version: 1 })
  );
  const caller = { call: (_partition, request) => call(request), hold: (_partition, _key, work) => work(call) };
  const queues = new LockQueues(
    {
      host: { clock: new SteppedClock() },
      partitions: 1,
      primaries: {},
      updates: new Map(),
      calls: { settle: (work) => work },
      caller,
    },
    1,
  );
  expect(await queues.place('job')).toEqual({ isQueued, first });
  await queues[method]('job');
  expect(written).toEqual(expected);
});
