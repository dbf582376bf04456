import type { Clock } from '@engram/kernel';
import { expect, test } from 'vitest';
import { OpenCalls } from './open-calls.js';

test('a call that is open when the node closes is rejected, and leaves no timer', async () => {
  const timers = new Set<unknown>();
  const clock = { now: () => 0, schedule: (_at, run) => (timers.add(run), () => void timers.delete(run)) } as Clock;
  const calls = new OpenCalls(clock);
  const call = calls.settle(new Promise(() => undefined), { timeoutMs: 10_000, late: 'It is late.', isWrite: false });
  expect(timers.size).toBe(1);
  calls.end();
  await expect(call).rejects.toMatchObject({ code: 'shutting_down' });
  expect(timers.size).toBe(0);
});
