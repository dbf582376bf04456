import { expect, test } from 'vitest';
import { outlookOf } from '../page/outlook.js';

/** Each letter is a node. */
const outlook = (alive: string, voters: string, partitions: string, facts = {}) => {
  const { now, afterLoss } = outlookOf({
    self: 'a',
    alive: [...alive],
    voters: [...voters],
    partitions: partitions.split(' ').map((replicas) => [...replicas]),
    hasMajority: true,
    waitsForAll: false,
    isAvailable: false,
    ...facts,
  });
  return afterLoss ?? now;
};

test.each([
  ['abc', 'abc', 'abc bca', {}, 'They would go on after the loss of any one node.'],
  ['ab', 'abc', 'abc bca', {}, 'One more loss would stop them.'],
  ['ab', 'abc', 'abc bca', { isAvailable: true }, 'One more loss would make writes provisional.'],
  ['abcd', 'abcde', 'abe bcd', {}, 'The loss of a or b would stop them, at least in some spaces.'],
  ['abc', '', 'a b c', {}, 'One more loss would stop them, at least in some spaces.'],
  ['ab', 'abc', 'abc cab', {}, 'Reads and writes wait for a new primary in 1 of 2 partitions.'],
  [
    'abc',
    'abcde',
    'abc ade',
    {},
    'Reads and writes fail in 1 of 2 partitions, which lack a majority of their replicas.',
  ],
  [
    'ab',
    'abc',
    'abc',
    { waitsForAll: true },
    'Reads work. Writes wait for all replicas, so they fail in 1 of 1 partitions.',
  ],
  ['a', 'abc', 'abc', { hasMajority: false }, 'Reads and writes fail: a does not reach a majority.'],
])(
  'with %s alive, the voters %j, the partitions %j and %j, the page says: %s',
  (alive, voters, partitions, facts, text) => {
    expect(outlook(alive, voters, partitions, facts)).toBe(text);
  },
);
