import { expect, test } from 'vitest';
import { numberIn, packNumber } from '../../core/store/commands.js';
import { HitCounter } from './hit-counter.js';

test.each([
  ['the same hit', {}, 0, 1],
  ['the next hit', { number: -3 }, 0, 2],
  ['a hit of another caller', { caller: 900 }, 0, 2],
  ['the same hit in the next window', {}, 100, 1],
])('the count after one hit and %s', (_, change, now, expected) => {
  const counter = new HitCounter({ replica: { image: { rows: new Map() } } }, 1, 1);
  const hit = { verb: 'tally', key: 'a', value: packNumber(1), ifVersion: 5, ttlMs: 100, caller: 500, number: -2 };
  counter.count(hit, 0);
  expect(numberIn(counter.count({ ...hit, ...change }, now).value)).toBe(expected);
});
