import { afterEach, expect, test } from 'vitest';
import { grown, limitAllocations } from './growable.js';

afterEach(() => limitAllocations(undefined));

const length = 2 ** 18;

test('under a limit, large columns of every type grow by an eighth', () => {
  limitAllocations(() => true);
  for (const type of [Uint8Array, Float64Array])
    expect(grown(new type(length), length + 1).length).toBe(1.125 * length);
});

test('a large array that would leave no room fails as an allocation does, and a small one still grows', () => {
  limitAllocations(() => false);
  expect(() => grown(new Uint32Array(length), length + 1)).toThrow('allocation failed');
  expect(grown(new Uint32Array(8), 9)).toHaveLength(16);
});
