import { expect, test } from 'vitest';
import { defaultStoreBytes, memoryLimits } from './default-bound.js';

const MiB = 2 ** 20;

test.each([
  [4_096, 16_384, 256],
  [256, 16_384, 64],
  [4_096, 512, 96],
  [4_096, 128, 8],
])('a heap of %i MiB in %i MiB of RAM holds a store of %i MiB', (heap, ram, store) => {
  expect(defaultStoreBytes({ heapBytes: heap * MiB, ramBytes: ram * MiB })).toBe(store * MiB);
});

test('the last flag limits the heap, and without one the limits are still known', () => {
  expect(memoryLimits('--max-old-space-size=50 --max_old_space_size=100').heapBytes).toBe(100 * MiB);
  expect(Object.values(memoryLimits('')).map((bytes) => bytes > 100 * MiB && bytes < Infinity)).toEqual([true, true]);
});
