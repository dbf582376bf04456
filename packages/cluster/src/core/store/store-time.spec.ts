import { expect, test } from 'vitest';
import { agreedTimeOfDay, timeAfter } from './store-time.js';
import { firstVersionsAbove, versionsPerEpoch } from './versions.js';

test.each([
  [[5], 5, 6],
  [[90, 5], 5, 91],
  [[90, 5, 10], 10, 11],
  [[7, 90, 1, 5], 5, 8],
])('the clocks %j agree on %i to %i', (times, earliest, latest) => {
  expect(agreedTimeOfDay(times.map((time) => ({ earliest: time, latest: time + 1 })))).toEqual({ earliest, latest });
});

test.each([
  ['nothing', Infinity, undefined, 100],
  ['its monotonic clock', 20, { earliest: 1_110 }, 130],
  ['the time of day', 20, { earliest: 1_500 }, 500],
])('a new primary advances the time by %s', (_, receivedAtMs, timeOfDay, expected) => {
  expect(timeAfter({ now: 100, zeroAt: 1_000, receivedAtMs }, 50, timeOfDay)).toBe(expected);
});

test.each([
  ['the clock', [], 1_000.5, 1e6],
  ['a bound, if the clock is absurd', [], 1e18, 2 ** 52],
  ['the state', [], 0, 7 + 2 * versionsPerEpoch],
  ['an open batch', [{ versionsAbove: 90 }], 0, 90 + 2 * versionsPerEpoch],
])('its versions begin above %s', (_, branch, timeOfDayMs, expected) => {
  expect(firstVersionsAbove(5, { version: 7, head: { epoch: 3 } }, branch, timeOfDayMs)).toBe(expected);
});
