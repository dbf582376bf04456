import { plusMs } from '@engram/kernel';
import { expect, test } from 'vitest';
import { cardOf, mapOf, placed, rosterNode, voter } from '../../../test/maps.js';
import { Probation } from './probation.js';

const kinds = { n: { probation: 'newcomer' }, f: { probation: 'founder' }, p: {} };
/** Each letter is the kind of the next node from `a` on: a newcomer, a founder or proven. */
const mapWith = (letters, number = 5) =>
  mapOf([], [placed('a', [])], {
    roster: [...letters].map((kind, at) => rosterNode('abcd'[at], kinds[kind])),
    voters: [voter('a')],
    format: { number, release: '0.5.0' },
  });
const lettersOf = (map) => map?.roster.map(({ probation = 'proven' }) => probation[0]).join('');

test.each([
  ['joins as a newcomer', 'p', {}, 'pn'],
  ['does so with the disk of one', 'p', { stored: kinds.n }, 'pn'],
  ['returns with a proven disk', 'p', { stored: kinds.p }, 'pp'],
  ['has no probation if that is off', 'p', { ms: 0 }, 'pp'],
  ['has none in format 4', 'p', { format: 4 }, 'pp'],
  ['proves those that have taken the cluster over', 'n', {}, 'pn'],
  ['unless they are down', 'n', { down: 'a' }, 'nn'],
  ['proves no other newcomer', 'pn', { self: 'c' }, 'pnn'],
  ['completes a new cluster with another', 'fnn', {}, 'fpp'],
  ['leaves that to the first', 'fnn', { self: 'c' }, undefined],
  ['needs the other to run', 'fnn', { down: 'c' }, undefined],
  ['completes no older cluster', 'pnn', {}, undefined],
  ['and none without a founder', 'nnn', { self: 'a' }, undefined],
])('a node %s', (_, letters, { self = 'b', ms = 60_000, stored, format, down }, expected) => {
  const probation = new Probation(self, { probationMs: ms }, stored, (id) => id !== down);
  expect(lettersOf(probation.next(mapWith(letters, format), cardOf(self), 0))).toBe(expected);
});

test('a node proves only itself, after its time, and stays proven if the roster drops it', () => {
  const probation = new Probation('b', { probationMs: 100 }, undefined, () => true);
  const next = (letters, ms) => lettersOf(probation.next(mapWith(letters), cardOf('b'), plusMs(0, ms)));
  expect([next('pnn', 50), next('pnn', 149), next('pnn', 150)]).toEqual([undefined, undefined, 'ppn']);
  expect([next('p', 151), next('pp', 152), next('p', 153)]).toEqual(['pn', undefined, 'pp']);
});

test.each([
  ['pnn', 'c', 'a', 'b'],
  ['pnn', 'b', 'a', undefined],
  ['pnn', 'a', 'a', undefined],
  ['pnn', 'c', 'ab', undefined],
  ['ppnn', 'd', 'a', undefined],
])('in %s, node %s with the voters %s waits behind %s', (letters, self, voters, expected) => {
  expect(
    new Probation(self, {}, undefined, () => true).ahead({
      ...mapWith(letters),
      voters: [...voters].map((id) => voter(id)),
    }),
  ).toBe(expected);
});

test.each([
  ['stays', 'pnn', '', 100],
  ['is proven', 'ppn', '', 100],
  ['vanishes', 'pnn', 'b', 150],
])('when a probation ends if the newcomer ahead %s', (_, letters, goes, expected) => {
  let down = '';
  const probation = new Probation('c', { probationMs: 100 }, undefined, (id) => id !== down);
  probation.next(mapWith('pnn'), cardOf('c'), 0);
  down = goes;
  expect([50, 100, 150].find((ms) => probation.next(mapWith(letters), cardOf('c'), plusMs(0, ms)))).toBe(expected);
});
