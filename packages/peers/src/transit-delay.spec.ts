import { expect, test } from 'vitest';
import { TransitDelay } from './transit-delay.js';

test('a frame is as late as it is slower than the fastest one', () => {
  const delay = new TransitDelay(70_000);
  expect(delay.of(30, 70_010)).toBe(0);
  expect(delay.of(40, 71_520)).toBeCloseTo(1_500, -1);
  expect(delay.of(1_550, 71_530)).toBe(0);
});

test('the first frame of a stream can be late', () => {
  expect(new TransitDelay(70_000).of(2, 71_002)).toBeCloseTo(1_000, -1);
});

test('a clock that runs slower makes no frame late', () => {
  const delay = new TransitDelay(0);
  expect([1, 2, 24].map((hours) => delay.of(hours * 3_596_400, hours * 3_600_000))).toEqual([0, 0, 0]);
});
