import { expect, test } from 'vitest';
import { directionOf, VectorSum } from './directions.js';

test('a sum has the mean of its directions, and a removed one leaves no trace', () => {
  const [sum, gone] = [new VectorSum(), directionOf(Float32Array.of(1, -4))];
  for (const direction of [Int8Array.of(10, 127), gone]) sum.add(direction);
  expect([sum.count, sum.mean(0), sum.mean(1)]).toEqual([2, 21, 0]);
  sum.remove(gone);
  expect([sum.count, sum.mean(0), sum.mean(1)]).toEqual([1, 10, 127]);
});
