import { Random } from '@engram/kernel';
import { expect, test } from 'vitest';
import { DeadlineHeap } from './deadline-heap.js';

test('needed items come in the order of their deadlines after others were swept out', () => {
  const isNeeded = (item: number): boolean => item % 3 === 0;
  const heap = new DeadlineHeap(isNeeded);
  const deadlines = Array.from({ length: 1_100 }, (_, at) => at);
  for (const at of Random.fromSeed(1).shuffle(deadlines)) heap.add(at, at);
  const taken: number[] = [];
  while (heap.next !== Infinity) taken.push(heap.take());
  expect(taken.filter(isNeeded)).toEqual(deadlines.filter(isNeeded));
  expect(taken.length).toBeLessThan(500);
});
