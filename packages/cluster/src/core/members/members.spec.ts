import { expect, test } from 'vitest';
import { mapOf, placed, rosterNode, voter } from '../../../test/maps.js';
import { markOf } from '../leaving/leave-marks.js';
import { NamedMembers } from './named-members.js';
import { checkRemoval, memberNamed, removalWaitsFor } from './removal.js';
import { mayVote, relievedIn, withCopiesFitted } from './seats.js';

/** A member is its id and its seat, then `!` if it has failed, `?` if it is unheard, `-` if removed, and `~` if replaced. */
function cluster(members: string, { replicas = 'abc', voters = replicas, copies = 3 } = {}) {
  const words = members.split(' ');
  const has = (sign: string) => (id: string) => words.some((word) => word[0] === id && word.includes(sign));
  const roster = words.map(([id, seat]) =>
    rosterNode(id, {
      addresses: { seat: `host${seat}:7946`, ...(has('~')(id) && { leave: 'replaced' }) },
      state: has('-')(id) ? 'decommissioning' : 'active',
    }),
  );
  const map = mapOf([], [placed(replicas[0], [...replicas.slice(1)])], {
    roster,
    voters: [...voters].map((id) => voter(id)),
    policies: { followersWanted: copies - 1 },
  });
  const runs = (id: string): boolean => !has('!')(id);
  const neighbours = { isAlive: runs, isCountedOn: runs, isLost: has('!'), storages: { has: () => true } };
  const own = roster.at(-1)!;
  const ports = { id: own.id, neighbours, holdsLease: () => true, areVotersSettled: () => true };
  const last = new NamedMembers({ seat: own.addresses.seat }, 0, ports);
  for (const { id } of roster) if (!has('?')(id)) last.heardFrom(id);
  return { map, runs, last };
}

test.each([
  ['a1 b2 c3! d3', {}, 'a b c~ d'],
  ['a1 b2 c3? d3', {}, undefined],
  ['a1 b2 c3! d4', {}, undefined],
  ['a1 b1! c1', {}, undefined],
  ['a1 b1! c1 d1 e1', { copies: 5 }, undefined],
  ['a1 b2 c3!~ d3', { replicas: 'abd', voters: 'abc' }, undefined],
  ['a1 b2 c3!~ d3', { replicas: 'abd' }, 'a b d'],
  ['a1 b2 c3! d4', { replicas: 'abd' }, undefined],
])('the last of %s with %j changes the roster to %s', (members, more, expected) => {
  const { map, last } = cluster(members, more);
  const roster = last.next(map, 0)?.roster;
  expect(roster?.map((node) => node.id + (markOf(node) ? '~' : '')).join(' ')).toBe(expected);
});

test.each([
  ['a1 b2! c3', {}, undefined],
  ['a1 b2 c3 d4', {}, undefined],
  ['a1? b2! c3', {}, 'a majority'],
  ['a1 b2 c3? d4', {}, 'of c to move'],
  ['a1 b2 c3! d4', { replicas: 'abdc', voters: 'abd' }, 'of c to move'],
  ['a1 b2 c3! d4', { replicas: 'abd', voters: 'abc' }, 'of c to move'],
  ['a1 b2 c3!~ d3', { replicas: 'abd' }, 'of c to move'],
  ['a1 b2 c3', { replicas: 'ab', voters: 'a' }, 'being filled'],
  ['a1 b2 c3', { voters: 'a' }, 'next voters'],
  ['a1 b2 c3 d4 e5', {}, 'number of replicas'],
  ['a1 b2 c3 d4! e5', { replicas: 'abcde', voters: 'abc', copies: 5 }, 'next voters'],
])('the last of %s with %j waits for: %s', (members, more, expected) => {
  const { map, last } = cluster(members, more);
  expect(last.awaited(map)).toEqual(expected && expect.stringContaining(expected));
});

test.each([
  ['a1 b2 c3 d4 e5', 3, 5],
  ['a1 b2 c3 d4 e5!', 3, 3],
  ['a1 b2 c3 d4 e4', 3, 3],
  ['a1 b2 c3 d4 e5', 2, 2],
  ['a1 b2 c3 d4! e5!', 5, 5],
  ['a1 b2 c3 d4 e5-', 5, 5],
  ['a1 b2 c3 d4! e5-', 5, 3],
  ['a1 b2 c3 d4', 5, 3],
])('%s go from %i copies to %i', (members, copies, expected) => {
  const { map, runs } = cluster(members, { copies });
  expect((withCopiesFitted(map, runs) ?? map).policies.followersWanted + 1).toBe(expected);
});

test.each([
  ['a1 b2 c3!', []],
  ['a1 b2 c3! d4', ['c']],
  ['a1 b2 c3! d4!', ['d']],
])('among %s, the replicas of %j move', (members, expected) => {
  const { map, runs } = cluster(members);
  expect(relievedIn(map, (id) => !runs(id))).toEqual(expected);
});

test('a member may vote once it has a replica of every partition', () => {
  const { map } = cluster('a1 b2 c3', { voters: 'a' });
  const table = [...map.table, placed('a', ['b'])];
  expect(['b', 'c'].map((id) => mayVote(id, { ...map, table }))).toEqual([true, false]);
});

test('a member is named by its id, its seat or its host, unless that fits several', () => {
  const { map } = cluster('a1 b2 c3 d3');
  expect(['c', 'host1:7946', 'HOST2'].map((name) => memberNamed(name, map))).toEqual(['c', 'a', 'b']);
  expect(() => memberNamed('host3', map)).toThrow('stands for c (host3:7946), d');
  expect(() => memberNamed('host', map)).toThrow('has no member');
});

test.each([
  ['a1 b2 c3 d4', 'a', false, undefined],
  ['a1 b2 c3! d4!', 'd', false, undefined],
  ['a1 b2 c3', 'a', true, undefined],
  ['a1 b2 c3', 'a', false, 'survive no failure'],
  ['a1 b2 c3', 'abc', true, 'No member would be left'],
  ['a1 b2 c3! d4', 'a', true, 'Too few members would run without c'],
])('among %s, the removal of %s (force: %s) is refused with: %s', (members, ids, force, words) => {
  const { map, runs } = cluster(members);
  const check = expect(() => checkRemoval(map, [...ids], runs, force));
  (words ? check : check.not).toThrow(words);
});

test.each([
  ['a1 b2 c3 e5-', {}, false],
  ['a1 b2 c3! d4', {}, false],
  ['a1 b2 c3 d4', { voters: 'abcd' }, false],
  ['a1 b2 c3', { copies: 5 }, false],
  ['a1 b2 c3', {}, true],
])('among %s with %j, the removal of e is complete: %s', (members, more, expected) => {
  const { map, runs } = cluster(members, more);
  expect(removalWaitsFor(map, ['e'], runs) === undefined).toBe(expected);
});
