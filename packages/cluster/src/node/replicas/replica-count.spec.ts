import { expect, test } from 'vitest';
import { mapOf, placed } from '../../../test/maps.js';
import { checkCopies, copiesFor, measured } from './replica-count.js';

test('a quorum is more than half of the configured replicas', () => {
  expect([1, 2, 3, 4, 5].map((wanted) => copiesFor('quorum', wanted))).toEqual([1, 2, 2, 3, 3]);
});

test.each([
  [[], 'local', 'replica'],
  [['b'], 'quorum', 'all'],
] as const)(
  'a primary of three replicas with the followers %j reports %s, and refuses %s',
  (followers, reached, refused) => {
    const map = mapOf(['a', 'b', 'c'], [placed('a', followers)]);
    expect(measured({ requested: 'quorum', reached: 'all', copies: followers.length + 1 }, map).reached).toBe(reached);
    checkCopies(map, reached, 0);
    expect(() => checkCopies(map, refused, 0)).toThrow(`ack=${refused} needs`);
  },
);
