import { expect, test } from 'vitest';
import { mapOf } from '../../test/maps.js';
import { finalizeRefusal, formatProblem, formatStatus } from './cluster-formats.js';

test.each([
  [2, 2],
  [1, 1],
  [undefined, 1],
])('beside nodes of format 2, one that reads format %s lets the cluster write format %i', (newest, possible) => {
  const status = formatStatus(mapOf(['a', 'b', 'c'], []), (node) => (node === 'b' ? newest : 2));
  expect([status.possible, finalizeRefusal(status) === undefined]).toEqual([possible, possible === 2]);
});

test('the format never decreases, and a release that cannot read it says so', () => {
  const format = { number: 2, release: '0.2.0' };
  expect(formatStatus(mapOf(['a'], [], { format }), () => 1).possible).toBe(2);
  expect(formatProblem(format, { 1: '0.1.0' })?.hint).toContain('0.2.0');
});
