import { ManualClock } from '@engram/kernel';
import { expect, test } from 'vitest';
import { timeLimitOf } from './time-limit.js';

test.each([
  ['meets no start', undefined, false, -1, 10_000],
  ['begins during a start', undefined, true, -1, 60_000],
  ['is open when a start begins', undefined, false, 9_999, 60_000],
  ['has ended before a start', undefined, false, 10_000, 10_000],
  ['has its own timeout', 500, true, 1, 500],
])('a call that %s gets its time', (_, timeoutMs, isStarting, startNoticedAtMs, endsAtMs) => {
  const local = { isStarting };
  const limit = timeLimitOf(new ManualClock(), timeoutMs, local);
  Object.assign(local, { startNoticedAtMs });
  expect(limit.endsAtMs).toBe(endsAtMs);
});
