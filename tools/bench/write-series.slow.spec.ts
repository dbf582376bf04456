import { expect, test } from 'vitest';
import { shareOf } from './write-series.js';

test('connections are spread over the servers, and none is lost', () => {
  expect([0, 1, 2].map((at) => shareOf(64, 3, at))).toEqual([22, 21, 21]);
  expect(shareOf(64, 1, 0)).toBe(64);
});
