import { expect, test } from 'vitest';
import { mapOf, placed, rosterNode } from '../../../test/maps.js';
import { assertLeaveStep, nodesNeeded } from './invariants.js';
import {
  hasDeparted,
  hasHandOver,
  holdersIn,
  isVacating,
  mayShrinkCluster,
  returns,
  withMark,
  withReturnOf,
  withVacatingDecommissioned,
} from './leave-marks.js';

const map = mapOf([...'abcdef'], [placed('a', ['d'], { moving: { to: 'e' } })]);

test.each([
  [undefined, ''],
  ['waiting', ''],
  ['away', 'hasDeparted'],
  ['replaced', 'isVacating hasDeparted'],
  ['making-way', 'isVacating hasHandOver'],
  ['handing-over', 'isVacating mayShrinkCluster hasHandOver'],
  ['retiring', 'isVacating mayShrinkCluster hasHandOver'],
])('the mark %s means: %s', (mark, expected) => {
  const marked = { ...map, ...withMark(withMark(withMark(map, ['b'], 'replaced'), ['f'], 'retiring'), ['a'], mark) };
  const meanings = [isVacating, mayShrinkCluster, hasDeparted, hasHandOver].filter((holds) =>
    holds(holds === hasHandOver ? marked : marked.roster[0]),
  );
  expect(meanings.map(({ name }) => name).join(' ')).toBe(expected);
  expect(withVacatingDecommissioned(marked).roster[0].state).toBe(
    expected.includes('isVacating') ? 'decommissioning' : 'active',
  );
});

test('voters, replicas and learners hold something, and a return is noted for one node', () => {
  expect([[...holdersIn(map)].join(''), withReturnOf(map, 'b').roster.filter(returns)]).toMatchObject([
    'abcde',
    [{ id: 'b' }],
  ]);
});

test.each([
  ['a', '', 1],
  ['a', 'b', 2],
  ['a', 'bcd', 3],
  ['abcde', '', 3],
])('the voters %s and the followers "%s" need %i nodes', (voters, followers, needed) => {
  expect(nodesNeeded({ ...map, voters: [...voters], table: [placed('a', [...followers]), placed('a', [])] })).toBe(
    needed,
  );
});

test.each([
  ['c', 2, true],
  ['c', 3, false],
  ['bc', 2, false],
])('whether %s may be replaced, if c is new and the cluster has had %i copies', (ids, copiesReached, isAllowed) => {
  const grown = {
    ...map,
    copiesReached,
    roster: [rosterNode('a'), rosterNode('b'), rosterNode('c', { probation: 'newcomer' })],
  };
  const step = expect(() => assertLeaveStep(grown, withMark(grown, [...ids], 'replaced'), 'a', false));
  (isAllowed ? step.not : step).toThrow();
});
