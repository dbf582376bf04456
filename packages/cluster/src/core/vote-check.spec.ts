import { plusMs } from '@engram/kernel';
import { expect, test } from 'vitest';
import { VoteCheck } from './vote-check.js';

test.each([
  [false, 500],
  [true, 2_500],
])('a restarted voter waits for a silent one (running: %s) for %i ms', (isRunning, waitMs) => {
  const voters = ['a', 'b', 'c'].map((id) => ({ id, storageId: id }));
  const ports = { send() {}, adopt() {}, isRunning: () => isRunning };
  const check = new VoteCheck(voters[0], { state: { voters } }, ports);
  let now = 0;
  check.answered('b', { kind: 'refused' }, now);
  while (check.isHolding) check.wake((now = check.nextWake));
  expect(now).toBe(plusMs(0, waitMs));
});
