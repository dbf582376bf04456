import { expect, test } from 'vitest';
import { mapOf, placed } from '../../test/maps.js';
import { nextMoves } from './controller.js';
import { gatheredTable } from './gathered-primaries.js';

/** Each word has the replicas of a partition, its primary first. */
const tableOf = (words) => words.split(' ').map(([primary, ...followers]) => placed(primary, followers));

test.each([
  ['the node that leads the most', 'abc bca bac cab', {}, 'a>b c>b'],
  ['the first of equals', 'abc bca cab', {}, 'b>a c>a'],
  ['nobody, once one node leads all', 'cab cab cba', {}, ''],
  ['no node with a slow disk', 'abc abc abc bca', { slow: 'a' }, 'a>b a>b a>b'],
  ['no failed node', 'abc abc abc bca bca cab', { dead: 'a' }, 'c>b'],
  ['no newcomer', 'abc abc abc bca', { newcomer: 'a' }, 'a>b a>b a>b'],
  ['nobody, if the nodes hold different partitions', 'abc bcd cda dab', {}, ''],
])('primaries gather on %s', (_, table, { slow, dead, newcomer }, expected) => {
  const map = mapOf([...new Set(table.replaceAll(' ', ''))], tableOf(table));
  const roster = map.roster.map((node) => (node.id === newcomer ? { ...node, probation: 'newcomer' } : node));
  const { handOvers } = nextMoves({ ...map, roster }, (id) => id !== dead, 'random', {
    gathersPrimaries: true,
    standingOf: (id) => (id === slow ? 'repairs-only' : undefined),
  });
  expect(handOvers.map(({ from, to }) => `${from}>${to}`).join(' ')).toBe(expected);
});

test.each([
  ['abc bca cab', 'bac bca bca'],
  ['abc bcd', 'abc bcd'],
  ['acd', 'acd'],
])('the founder b turns the first table %s into %s', (table, expected) => {
  expect(gatheredTable(tableOf(table), 'b')).toEqual(tableOf(expected));
});
