import { expect, test } from 'vitest';
import { Scans } from './scans.js';

function begun() {
  const scans = new Scans();
  const [first] = scans.keysAfter('', 'a', ['a3', 'b', 'a1', 'a2'], 1);
  expect(first).toBe('a1');
  return scans;
}

test('a further page does not read the keys again', () => {
  expect([...begun().keysAfter('a1', 'a', [], 1)]).toEqual(['a2', 'a3']);
});

test('a first page sees the keys that were added since another scan began', () => {
  expect([...begun().keysAfter('', 'a', ['a4', 'a1'], 1)]).toEqual(['a1', 'a4']);
});

test('a list of an earlier epoch is not used', () => {
  expect([...begun().keysAfter('a1', 'a', ['a4', 'a1'], 3)]).toEqual(['a4']);
});

test('the lists of finished scans, and of the oldest among many, are dropped', () => {
  const [finished, crowded] = [begun(), begun()];
  Array.from(finished.keysAfter('a1', 'a', [], 1));
  for (const prefix of '12345678') crowded.keysAfter('', prefix, [prefix], 1).next();
  for (const scans of [finished, crowded]) expect([...scans.keysAfter('a1', 'a', ['a9'], 1)]).toEqual(['a9']);
});
