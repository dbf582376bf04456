import { expect, test } from 'vitest';
import { distinct, isCount, objectOf } from './values.js';

test('a count is a safe integer from zero up', () => {
  expect([0, 2 ** 53 - 1, 2 ** 53, -1, 0.5, NaN, '1', 1n].filter(isCount)).toEqual([0, 2 ** 53 - 1]);
});

test('only an object has fields', () => {
  expect([{ a: 1 }, null, undefined, 'text', 7].map(objectOf)).toEqual([{ a: 1 }, {}, {}, {}, {}]);
});

test('the first item of each key stays, in its place', () => {
  expect(distinct(['b1', 'a1', 'b2', 'c1', 'a2'], (item) => item[0])).toEqual(['b1', 'a1', 'c1']);
});
