import { expect, test } from 'vitest';
import { placed } from '../../../test/maps.js';
import { missedEpochsMax, planPartitions } from './partition-plan.js';

const abc = placed('a', ['b', 'c']);

function plan(ends: Record<string, object>, terms = {}, table = [abc]) {
  const replicasOf = (end: object) => new Map(table.map((_, at) => [at, { epoch: 1, seq: 5, promised: 1, ...end }]));
  const survivors = new Map(Object.entries(ends).map(([id, end]) => [id, replicasOf(end)]));
  return planPartitions(table, survivors, { isLeft: (id) => id in ends, isMapCurrent: true, ...terms });
}

test.each([
  ['both followers', { b: {}, c: {} }, {}, 'whole', true],
  ['the primary alone', { a: {} }, {}, 'behind', false],
  ['all replicas of a map that may be outdated', { a: {}, b: {}, c: {} }, { isMapCurrent: false }, 'behind', true],
  ['a follower and a stale one', { b: {}, c: { isStale: true } }, {}, 'behind', false],
  ['the primary and a stale follower', { a: {}, c: { isStale: true } }, {}, 'whole', true],
  ['a stale primary and a follower', { a: { isStale: true }, c: {} }, {}, 'behind', false],
  ['all replicas, two of them stale', { a: { isStale: true }, b: { isStale: true }, c: {} }, {}, 'behind', true],
  ['a former replica', { d: { hasEntries: true } }, { mayFormerReplicaLead: true }, 'behind', false],
  ['an empty former replica', { d: {} }, { mayFormerReplicaLead: true }, 'gone', false],
  ['a former replica of memories', { d: { hasEntries: true } }, {}, 'gone', false],
])('what is left with %s', (_, ends, terms, state, hasMajority) => {
  expect(plan(ends, terms)).toMatchObject([{ outlook: { state }, hasMajority }]);
});

test('half of the replicas are no majority', () => {
  expect(plan({ a: {} }, {}, [placed('a', ['b'])])).toMatchObject([{ hasMajority: false }]);
});

test.each([
  ['the longer log', { a: {}, b: { seq: 6 } }, {}, 'b', ['a']],
  ['the later epoch', { a: { seq: 9 }, b: { epoch: 2 } }, {}, 'b', ['a']],
  ['a primary at work', { a: {}, b: { seq: 6 } }, { arePrimariesAtWork: true }, 'a', ['b']],
  ['the successor of a stale one', { a: { isStale: true }, b: { seq: 6 } }, { arePrimariesAtWork: true }, 'b', ['a']],
  ['the successor of a lost one', { b: {}, c: { seq: 6 } }, { arePrimariesAtWork: true }, 'c', ['b']],
])('%s leads', (_, ends, terms, primary, followers) => {
  expect(plan(ends, terms)).toMatchObject([{ placement: { primary, followers } }]);
});

test.each([
  ['b', 'c'],
  ['d', 'e'],
])('%s and %s share the primary roles', (one, other) => {
  expect(plan({ [one]: {}, [other]: {} }, {}, [abc, abc]).map(({ placement }) => placement.primary)).toEqual([
    one,
    other,
  ]);
});

test('the next epoch is far above the promise of any survivor', () => {
  expect(plan({ a: {}, d: { promised: 70 } })[0].placement.epoch).toBe(70 + missedEpochsMax);
});

test('a partition at work stays as it is unless it has lost a replica or a learner', () => {
  const table = [abc, { ...abc, moving: { to: 'd' } }, { ...abc, moving: { to: 'e' } }, placed('a', ['b', 'e'])];
  const plans = plan({ a: {}, b: {}, c: {}, d: {} }, { arePrimariesAtWork: true }, table);
  expect(plans.map(({ placement }, at) => placement === table[at])).toEqual([true, true, false, false]);
});
