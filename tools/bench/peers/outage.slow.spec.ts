import { expect, test } from 'vitest';
import { longestPause, writesPerSecondDuringOutage } from './outage.js';

test('an outage lasts from the last write before the kill to the first one after it', () => {
  expect(longestPause([0, 40, 95, 1_300, 1_310], 100)).toBe(1_205);
});

test('a pause that ended before the kill is not counted', () => {
  expect(longestPause([0, 5_000, 5_010, 5_020], 5_005)).toBe(10);
});

test('a second pause after the first accepted write may be the longest', () => {
  expect(longestPause([90, 300, 2_000], 100)).toBe(1_700);
});

test('the load during an outage is a quarter of what the slowest system can take, within limits', () => {
  expect(writesPerSecondDuringOutage(400)).toBe(100);
  expect(writesPerSecondDuringOutage(10)).toBe(20);
  expect(writesPerSecondDuringOutage(10_000)).toBe(200);
});
