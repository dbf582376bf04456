import { expect, test } from 'vitest';
import { isDue } from './segment-schedule.js';

const memories = 800_000;
const files = Array.from({ length: 200 }, (_, at) => 5_000 + at);
const dueAt = (tail: number, isAtRest = false) => files.filter((file) => isDue(tail, memories, 1_000, isAtRest, file));

test('under load, replicas write their segments at different tails around an eighth of the space', () => {
  expect(dueAt(74_999)).toEqual([]);
  expect(dueAt(100_000).length).toBeGreaterThan(70);
  expect(dueAt(100_000).length).toBeLessThan(130);
  expect(dueAt(125_000)).toEqual(files);
});

test('at rest, all write at the same tail', () => {
  expect(dueAt(12_499, true)).toEqual([]);
  expect(dueAt(12_500, true)).toEqual(files);
});
