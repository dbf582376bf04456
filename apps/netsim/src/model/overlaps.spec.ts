import { expect, test } from 'vitest';
import { overlapsOf, OverlapTable } from './overlaps.js';

const calls = [
  { kinds: ['store', 'retry'], startMs: 0, endMs: 10 },
  { kinds: ['forget'], startMs: 30, endMs: 40 },
];
const conditions = [
  { name: 'kill', fromMs: 5, untilMs: 20 },
  { name: 'kill', fromMs: 8, untilMs: 9 },
  { name: 'purge', fromMs: 0, untilMs: 30 },
];

test('a call counts once for each of its kinds and each condition that it meets', () => {
  expect(overlapsOf(calls, conditions)).toEqual({
    'store during kill': 1,
    'retry during kill': 1,
    'store during purge': 1,
    'retry during purge': 1,
    'forget during purge': 1,
  });
});

test('the table names the pairs that could have met and never did', () => {
  const table = new OverlapTable();
  table.add(overlapsOf(calls, conditions));
  expect(table.neverMet()).toContain('forget during kill');
  expect(table.neverMet()).not.toContain('store during kill');
  expect(table.neverMet()).not.toContain('restore during purge');
});
