import { instant } from '@engram/kernel';
import { expect, test } from 'vitest';
import { SyncTimes } from './sync-times.js';

test.each([
  [30_000, 2_000],
  [30_001, 0],
])('after slow appends and a pause of %i ms, %i ms are typical', (pauseMs, typicalMs) => {
  const [times, later] = [new SyncTimes(), instant(pauseMs * 1_000)];
  for (const ms of [4_000, 2_000, 3_000]) times.appended(ms, instant(0));
  expect(times.typicalMs(later)).toBe(typicalMs);
  times.appended(5, later);
  expect(times.typicalMs(later)).toBe(typicalMs);
});
