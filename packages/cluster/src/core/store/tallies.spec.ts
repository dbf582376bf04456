import { expect, test } from 'vitest';
import { numberIn, packNumber } from './commands.js';
import { Tallies, talliesMax, unknownLimit } from './tallies.js';

const hit = (by: number, verb = 'tally', key = 'a') => ({ verb, key, value: packNumber(by), ifVersion: 5, ttlMs: 100 });
const rowOf = (count?: number) =>
  count === undefined ? undefined : { value: packNumber(count), version: 7, expiresAt: 50 };

test.each([
  ['tally', undefined, [1, 1], 2, [2]],
  ['tally', 3, [1, 1, 1], 6, [5]],
  ['tally', 5, [1], 6, []],
  ['tally', 8, [1], 9, []],
  ['tally', 5, [1, -1, -1], 4, [4]],
  ['tally', 1, [-1, -1], 0, [0]],
  ['tally', undefined, [-1], NaN, []],
  ['tally-moved', 1, [3], 3, [3]],
  ['tally-moved', 4, [3], 4, []],
  ['tally-refused', 4, [1], 'unmet', []],
  ['tally-refused', 5, [1, 1], 7, []],
])('with a limit of 5, %s on %s by %j gives %s, and saves %j', (verb, stored, steps, last, saves) => {
  const tallies = new Tallies();
  const { outcome, value } = steps.map((by) => tallies.count(hit(by, verb), rowOf(stored), 0)).at(-1)!;
  expect([outcome === 'done' ? numberIn(value) : outcome, tallies.unsaved(0).map(([, count]) => count)]).toEqual([
    last,
    saves,
  ]);
});

test('a window ends with its row, and the next begins with a hit', () => {
  const tallies = new Tallies();
  expect(tallies.count(hit(1), rowOf(3), 0).expiresAt).toBe(50);
  expect(tallies.count(hit(1), undefined, 50)).toMatchObject({ value: packNumber(1), expiresAt: 150 });
  expect(tallies.unsaved(150)).toEqual([]);
});

test('tallies are bounded, and saved ones make room', () => {
  const tallies = new Tallies();
  const outcomeOf = (key: string) => tallies.count(hit(1, 'tally', key), undefined, 0).outcome;
  for (let key = 0; key < talliesMax; key++) outcomeOf(`${key}`);
  expect(['new', '0'].map(outcomeOf)).toEqual(['unmet', 'done']);
  for (const [tally, count] of tallies.unsaved(0)) tally.saved = count;
  expect([tallies.unsaved(0), outcomeOf('new')]).toEqual([[], 'done']);
});

test.each([
  ['a hit of a small limit', 100, 0, 1, 1, 1],
  ['less than 1 % of the limit', 1_000, 50, 9, 1, 0],
  ['1 % of the limit', 1_000, 50, 10, 1, 1],
  ['the last hit of the limit', 1_000, 999, 1, 1, 1],
  ['a hit that is taken back', 1_000, 50, -1, 1, 1],
  ['a hit of an unknown limit', unknownLimit, 0, 1, 1, 1],
  ['the hits of very many keys', 1_000, 0, 1, 257, 257],
])('what is due of %s', (_, limit, stored, by, keys, due) => {
  const tallies = new Tallies();
  for (let key = 0; key < keys; key++)
    tallies.count({ ...hit(by, 'tally', `${key}`), ifVersion: limit }, rowOf(stored), 0);
  expect([tallies.unsaved(0, 'due').length, tallies.unsaved(0, 'all').length]).toEqual([due, keys]);
});

test.each([
  ['a read of nothing', 0, undefined, { outcome: 'done', version: 0 }],
  ['a read of a row', 0, rowOf(3), { value: packNumber(3) }],
  ['a hit on text', 1, { value: 'text' }, { outcome: 'unmet' }],
])('%s leaves nothing to save', (_, by, row, expected) => {
  const tallies = new Tallies();
  expect([tallies.count(hit(by), row, 0), tallies.unsaved(0)]).toMatchObject([expected, []]);
});

test('a tally ends once', () => {
  const tallies = new Tallies();
  tallies.count(hit(1), undefined, 0);
  expect([tallies.end('a').count, tallies.end('a')]).toEqual([1, undefined]);
});
