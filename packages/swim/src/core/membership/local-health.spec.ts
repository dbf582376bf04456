import { expect, test } from 'vitest';
import { LocalHealth, stallWeight } from './local-health.js';

test('a healthy node keeps its timeouts', () => {
  expect(new LocalHealth(8).stretch(1_000)).toBe(1_000);
});

test('the score stays between 0 and its maximum, and changes are reported', () => {
  const health = new LocalHealth(8);
  expect([health.adjust(-1), health.adjust(5), health.adjust(5), health.adjust(1)]).toEqual([false, true, true, false]);
  expect([health.score, health.stretch(100)]).toEqual([8, 900]);
});

test('a maximum of 0 disables local health', () => {
  const health = new LocalHealth(0);
  health.adjust(+3);
  expect(health.stretch(1_000)).toBe(1_000);
});

test('a stall counts one for each probe timeout that it spans, up to four', () => {
  expect([10, 500, 501, 2_000, 60_000].map((ms) => stallWeight(ms, 500))).toEqual([1, 1, 2, 4, 4]);
});
