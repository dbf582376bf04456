import { ManualClock } from '@engram/kernel';
import { expect, test } from 'vitest';
import { recordedLog } from '../../../test/stand-ins.js';
import { KeyRefusals, refusalLastsMs } from './key-refusals.js';

test.each([
  ['other-cluster-id', 'unknown-key', true, 1],
  ['other-cluster-id', 'no response', false, 0],
  ['unknown-key', 'no response', false, 1],
  ['not-sealed', 'no response', true, 2],
  ['not-sealed', 'refused', false, 1],
])('after a packet with %s, a seed that fails with %s prevents a new cluster: %s', (packet, reason, ...expected) => {
  const log = recordedLog();
  const refusals = new KeyRefusals(new ManualClock(), log);
  refusals.rejected({ reason: packet, from: 'b:1' });
  expect([refusals.keepFromForming([{ seed: 'b:1', reason }]), log.lines.length]).toEqual(expected);
});

test('a refusal counts for a minute, with one warning', () => {
  const [clock, log] = [new ManualClock(), recordedLog()];
  const refusals = new KeyRefusals(clock, log);
  const keepsAfter = (ms, reason = 'no response') => (
    clock.advance(ms), refusals.keepFromForming([{ seed: 'b:1', reason }])
  );
  expect([keepsAfter(0, 'sealed'), keepsAfter(refusalLastsMs - 1), keepsAfter(1)]).toEqual([true, true, false]);
  expect(log.lines).toHaveLength(1);
});
