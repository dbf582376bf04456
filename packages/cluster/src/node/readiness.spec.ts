import { expect, test } from 'vitest';
import { mapOf, placed } from '../../test/maps.js';
import { Readiness } from './readiness.js';

const [whole, short] = [[placed('a', ['b', 'c'])], [placed('a', ['b'])]];

test.each([
  ['three voters of five nodes', mapOf([...'abcde'], whole), '', 'the next voters of the cluster'],
  ['three voters that were five, while one node stays away', mapOf([...'abcde'], whole), 'e', undefined],
  ['a missing replica', mapOf([...'abc'], short), '', 'replicas that are being filled'],
  [
    'a missing replica and paused moves',
    mapOf([...'abc'], short, { movesPaused: true }),
    '',
    expect.stringContaining('resume moves'),
  ],
])('what a node waits for with %s', (_, map, down, expected) => {
  const core = { leaves: { awaited() {} }, isAlive: (id) => !down.includes(id) };
  const driver = { core, map: () => map, coordinator: {}, hasQuorum: () => true };
  expect(new Readiness('a', driver, { formation: () => ({}) }, { now: () => 0 }).waitsFor()).toEqual(expected);
});

/** Node `b` of three, which waits for nothing but what is changed here. */
function follower({ down = '', core = {}, membership = {}, ...driver }) {
  const isAlive = (id) => !down.includes(id);
  const partition = () => ({ heardAt: 0, primarySeq: 5, position: { seq: 5 } });
  const usual = {
    map: () => mapOf([...'abc'], whole),
    coordinator: { name: 'builtin' },
    hasQuorum: () => true,
    isAlive,
  };
  return new Readiness(
    'b',
    { ...usual, core: { leaves: { awaited() {} }, isAlive, partition, ...core }, ...driver },
    { formation: () => ({}), ...membership },
    { now: () => 0 },
  );
}
const [cutOff, etcd] = [{ hasQuorum: () => false }, { coordinator: { name: 'etcd' } }];

test.each([
  [undefined, false, { down: 'c' }],
  [undefined, true, { down: 'c', map: () => mapOf([...'abc'], [...whole, placed('b', ['c'])]) }],
  ['room on its disk', false, { ...cutOff, membership: { lackOfRoom: 'full' } }],
  ['its coordinator: down', false, { coordinator: { problem: 'down' } }],
  ['the map of the cluster, from a majority of its voters', true, { map() {} }],
  ['the map of the cluster, from etcd', true, { ...etcd, map() {} }],
  ['the nodes that are leaving to hand over', false, { ...cutOff, core: { leaves: { yields: true } } }],
  ['a majority of the voters', true, cutOff],
  ['a lease from etcd', true, { ...etcd, ...cutOff }],
  ['its first vote, which stores the map on its disk', false, { core: { staleVote: 0 } }],
  ['entries that the replicas of this node lack', false, { core: { partition() {} } }],
])('a node waits for %s, and needs other nodes to start: %s', (waitsFor, needsOthers, changes) => {
  const readiness = follower(changes);
  expect([readiness.waitsFor(), readiness.needsOthers]).toEqual([waitsFor, needsOthers]);
});

test('a follower is ready when it has what its primary had at first, and stays ready', () => {
  const status = { heardAt: 0, primarySeq: 4 };
  const readiness = follower({ core: { partition: () => status } });
  const isReadyAt = (seq) => ((status.position = { seq }), status.primarySeq++, readiness.waitsFor() === undefined);
  expect([4, 5, 0].map(isReadyAt)).toEqual([false, true, true]);
});
