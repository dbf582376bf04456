import { expect, test } from 'vitest';
import type { Operation } from './history.js';
import { checkLinearizability } from './linearizability.js';

/** Reads `write a 0 1 ok`, `read - 2 3 ok` or `remove - 4 5 memory_not_found`. An outcome `?` is unknown. */
function violated(lines: string): readonly string[] {
  const operations = lines.split(', ').map((line) => {
    const [call, value, start, end, outcome] = line.split(' ') as [string, string, string, string, string];
    return {
      call: call === 'peek' ? 'read' : call,
      level: call === 'peek' ? 'any' : 'primary',
      key: 'k',
      client: 'c',
      value: value === '-' ? null : value,
      startMs: Number(start),
      endMs: Number(end),
      ...(outcome === 'ok' ? { outcome } : { outcome: outcome === '?' ? 'info' : 'fail', reason: outcome }),
    } as Operation;
  });
  return checkLinearizability({ operations }).checks.flatMap(({ name, violations }) => violations.map(() => name));
}

test.each([
  'write a 0 9 ok, read - 1 2 ok, read a 3 4 ok',
  'write a 0 1 ?, read - 2 3 ok, read a 8 9 ok',
  'write a 0 1 ?, write b 2 3 ok, read b 4 5 ok, write a 6 7 id_conflict',
  'write a 0 1 ok, remove - 2 3 ?, read a 4 5 ok, read - 6 7 ok, write b 8 9 id_forgotten',
  'write a 0 1 ?, remove - 2 3 ok, read - 4 5 ok',
  'write a 0 1 ok, peek - 2 3 ok, remove - 4 5 ok, peek a 6 7 ok',
])('has an order: %s', (history) => {
  expect(violated(history)).toEqual([]);
});

test.each([
  'write a 0 1 ok, read - 2 3 ok',
  'write a 0 1 ?, read a 2 3 ok, read - 4 5 ok',
  'read a 0 1 ok, write a 2 3 ok',
  'write a 0 1 unavailable, read a 2 3 ok',
  'write a 0 1 ok, remove - 2 3 ?, read - 4 5 ok, read a 6 7 ok',
  'write a 0 1 ok, remove - 2 3 ok, write a 4 5 ok',
  'write a 0 1 ok, read - 2 3 ok, remove - 4 5 ok',
  'write a 0 1 ok, remove - 2 3 memory_not_found',
  'write a 0 1 ?, write b 2 3 id_conflict, read - 4 5 ok',
  'write a 0 1 ?, write b 2 3 id_conflict, write b 4 5 ok',
])('has no order: %s', (history) => {
  expect(violated(history)).toEqual(['linearizable']);
});

test('a value that any replica has shown must stay', () => {
  expect(violated('write a 0 1 ?, peek a 2 3 ok, write b 4 5 ok')).toEqual(['one-content']);
});
