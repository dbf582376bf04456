import { expect, test } from 'vitest';
import { Holders } from './holders.js';

function holdersBeside(absent: string): Holders {
  const holders = new Holders('a');
  holders.setMembers([...'bcdef']);
  for (const name of absent) holders.foundAbsent(name, 0);
  return holders;
}

test('the neighbours are chosen among the members that may hold the map', () => {
  expect(holdersBeside('').peers.compared).toEqual(['b', 'c', 'e']);
  expect(holdersBeside('bcef').peers.compared).toEqual(['d']);
  expect(holdersBeside('bcdef').peers.compared).toEqual([]);
});

test('a member counts again when it sends a message, or returns to the cluster', () => {
  const holders = holdersBeside('bcdef');
  expect([holders.heardFrom('d'), holders.heardFrom('d')]).toEqual([true, false]);
  holders.setMembers([...'bcde']);
  holders.setMembers([...'bcdef']);
  expect(holders.peers.compared).toEqual(['d', 'f']);
});

test('an answer that the first message of a new map has overtaken does not count', () => {
  const holders = holdersBeside('');
  const messages = holders.messagesOf('b');
  holders.heardFrom('b');
  expect(holders.foundAbsent('b', messages)).toBe(false);
  expect(holders.foundAbsent('b', holders.messagesOf('b'))).toBe(true);
});
