import { afterEach, expect, test, vi } from 'vitest';
import { collectAfterStart } from './start-garbage.js';

afterEach(() => void vi.useRealTimers());

test.each([
  { busyMs: 0, expected: [1_000] },
  { busyMs: 4_000, expected: [5_000] },
  { busyMs: 40_000, expected: [] },
])('a node that is busy for $busyMs ms collects the garbage of its start at $expected', ({ busyMs, expected }) => {
  vi.useFakeTimers({ now: 0 });
  const collectedAt: number[] = [];
  collectAfterStart({ collectGarbage: () => collectedAt.push(Date.now()) }, () => Math.max(0, Date.now() - busyMs));
  vi.advanceTimersByTime(60_000);
  expect(collectedAt).toEqual(expected);
});
