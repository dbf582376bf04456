import { plusMs } from '@engram/kernel';
import { mapChanges } from '@engram/placement/core';
import { expect, test } from 'vitest';
import { mapOf, placed } from '../../../test/maps.js';
import { withMark } from './leave-marks.js';
import { TableBatches } from './table-batches.js';

const calm = mapOf(['a', 'b', 'c'], [placed('a', ['b', 'c']), placed('b', ['a', 'c'])]);
const map = { ...calm, ...withMark(calm, ['c'], 'retiring') };
const steps = { ...map, table: [placed('a', ['b'], { epoch: 2 }), placed('b', ['a'], { epoch: 2 })] };

function batchesOf(id, sent = []) {
  const batches = new TableBatches({ id, collector: () => 'a', isAlive: () => true, send: (to) => sent.push(to) });
  batches.mapChanged(map, undefined, []);
  return batches;
}

test('the controller takes from each primary the steps of its own partitions', () => {
  const batches = batchesOf('a');
  batches.received('b', map.version, steps);
  expect(batches.next(map, 0).table).toEqual([map.table[0], steps.table[1]]);
  expect(batches.submit(map, steps, 0)).toBeUndefined();
  expect(batches.next(map, 0).table).toEqual(steps.table);
});

test.each([
  ['its partition has a new epoch', { table: [map.table[0], placed('b', ['a', 'c'], { epoch: 2 })] }, 0],
  ['another node has left', withMark(map, ['a'], 'away'), 0],
  ['it builds on a map that the controller lacks', {}, 2],
])('a step is void if %s', (_, change, ahead) => {
  const batches = batchesOf('a');
  const later = { ...map, ...change, version: map.version + 1 };
  batches.received('b', map.version + ahead, steps);
  batches.mapChanged(later, map, mapChanges(map, later));
  expect(batches.next(later, 0)).toBeUndefined();
});

test('a primary proposes its steps itself if no node leaves, or the controller does not act', () => {
  const sent = [];
  const batches = batchesOf('b', sent);
  expect(batches.submit(calm, steps, 0)).toBe(steps);
  expect([0, 200, 1_200, 5_000].map((ms) => batches.submit(map, steps, plusMs(0, ms)))).toEqual([
    undefined,
    undefined,
    undefined,
    steps,
  ]);
  expect(sent).toEqual(['a', 'a']);
});
