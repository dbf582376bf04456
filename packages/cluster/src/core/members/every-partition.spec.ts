/** Conditions that must hold for every partition or member, with partitions and members that differ. */
import { expect, test } from 'vitest';
import { mapOf, placed, rosterNode, voter } from '../../../test/maps.js';
import { NamedMembers } from './named-members.js';
import { checkRemoval, removalWaitsFor } from './removal.js';

/** A map with one member for each letter of `members`. Each partition is the letters of its replicas. */
function mapWith(members, partitions) {
  const table = partitions.map(([primary, ...followers]) => placed(primary, followers));
  return mapOf([], table, {
    roster: [...members].map((id) => rosterNode(id)),
    voters: [...'abc'].map((id) => voter(id)),
    policies: { followersWanted: 2 },
  });
}

/** The rules of member `a`, which has heard from the members that run. */
function rulesOfA(running) {
  const runs = (id) => running.includes(id);
  const neighbours = { isAlive: runs, isCountedOn: runs, storages: { has: () => true } };
  const rules = new NamedMembers({}, 0, { id: 'a', neighbours, areVotersSettled: () => true });
  for (const id of running) rules.heardFrom(id);
  return rules;
}

test('a member is not ready while one partition of several lacks its majority', () => {
  const map = mapWith('abcd', ['abc', 'acd']);
  expect(rulesOfA('ab').awaited(map)).toBe('a majority of the replicas of 1 partitions');
});

test('a member is not ready while one partition of several still needs it as a replica', () => {
  const map = mapWith('abc', ['abc', 'bc']);
  expect(rulesOfA('abc').awaited(map)).toBe('replicas that are being filled');
});

test('a removal is not complete while one partition of several lacks a copy', () => {
  const map = mapWith('abc', ['abc', 'ab']);
  expect(removalWaitsFor(map, ['d'], () => true)).toBe('the replicas of the other members');
});

test('a removal of several members is not complete while one of them is in the roster', () => {
  const map = mapWith('abcd', ['abc']);
  expect(removalWaitsFor(map, ['d', 'e'], () => true)).toBe('the vote and replicas of d to move');
});

test('a removal of several members needs the others to run if one of them holds a replica', () => {
  const map = mapWith('abcde', ['abd']);
  const runs = (id) => 'ab'.includes(id);
  expect(() => checkRemoval(map, ['d', 'e'], runs, false)).toThrow('Too few members would run without c');
});
