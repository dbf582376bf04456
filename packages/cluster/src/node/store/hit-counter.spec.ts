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

/** A counter for a limit of 3, whose row has `saved` hits. */
function counterWith(verb: string, saved: number) {
  const rows = new Map([['a', { value: packNumber(saved), version: 7, expiresAt: 100 }]]);
  const counter = new HitCounter({ replica: { image: { rows } }, now: 0 }, 1, 1);
  const hit = { verb, key: 'a', value: packNumber(1), ifVersion: 3, ttlMs: 100, caller: 500 };
  const count = (number: number, now = 0) => numberIn(counter.count({ ...hit, number }, now).value);
  return { counter, count, rows };
}

test.each(['tally', 'tally-refused'])(
  'a refused %s stays refused if it is repeated after a write of its key',
  (verb) => {
    const { counter, count } = counterWith(verb, 3);
    count(-2);
    counter.end('a');
    expect(count(-2)).toBe(4);
  },
);

test('an admitted hit stays admitted if it is repeated after later hits', () => {
  const { count } = counterWith('tally', 2);
  count(-2);
  count(-3);
  expect(count(-2)).toBe(3);
});

test('a hit counts once in the next window, however often it is repeated there', () => {
  const { count, rows } = counterWith('tally', 2);
  count(-2);
  rows.clear();
  count(-2, 100);
  count(-2, 100);
  expect(count(-3, 100)).toBe(2);
});
