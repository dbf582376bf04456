import { expect, test } from 'vitest';
import { mapOf, placed } from '../../../test/maps.js';
import { checkCopies, copiesFor, measured, underReplicatedReason } from './replica-count.js';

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

test('no level is refused while the placement is unknown', () => {
  const map = mapOf(['a'], [placed('a', [])]);
  for (const [known, partition] of [
    [undefined, 0],
    [map, undefined],
    [map, 1],
  ])
    expect(() => checkCopies(known, 'all', partition)).not.toThrow();
});

test.each([
  ['abc', '', false, /^1 of 1 partitions have fewer than the 3 copies .*; the missing ones are being created/],
  ['abc', '', true, /configured; moves are paused/],
  ['ab', '', false, /; 2 nodes are active: start 1 more[^;]*$/],
  ['abc', 'b', false, /; b is gone: bring it back; after five minutes/],
  ['abc', 'ab', false, /; a, b are gone: bring them back/],
])('the remedy for two copies among %s, with "%s" down and paused moves: %s', (names, down, movesPaused, remedy) => {
  const map = mapOf([...names], [placed('b', ['a'])], { movesPaused });
  expect(underReplicatedReason(map, (id) => !down.includes(id))).toMatch(remedy);
});
