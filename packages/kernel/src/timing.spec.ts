import { expect, test } from 'vitest';
import { backoffMs, earliest } from './timing.js';

test('a backoff doubles up to its bound, and stays there for ever', () => {
  expect([0, 1, 2, 3, 4, 5_000].map((retry) => backoffMs(retry, 100, 500))).toEqual([100, 200, 400, 500, 500, 500]);
  expect(backoffMs(5_000, 0, 500)).toBe(0);
});

test('the earliest instant may be zero, and is missing only if all are', () => {
  expect(earliest(5, undefined, 0, 3)).toBe(0);
  expect(earliest(undefined, undefined)).toBeUndefined();
});
