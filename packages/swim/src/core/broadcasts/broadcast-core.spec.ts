import { instant, plusMs, Random } from '@engram/kernel';
import { wake } from '@engram/kernel/internal/core';
import { expect, test } from 'vitest';
import { alive } from '../../../test/call-fixtures.js';
import { CoreHarness } from '../../../test/swim-fixtures.js';
import { BroadcastCore, broadcastLimits } from './broadcast-core.js';
import { askLater } from './update.js';

const bytes = new Uint8Array(0);
const status = { joinedAgoMs: 3_600_000, isPartial: false, isLeaving: false };

/** A node with one member for each letter. Each method returns the calls that it causes, as `member: topics`. */
function nodeOf(names, limits = {}, membership = CoreHarness.joined([]).core) {
  const core = new BroadcastCore(membership, Random.fromSeed(1), { ...broadcastLimits, ...limits });
  const calls = new Map();
  let now = instant(0);
  const handle = (event) =>
    core
      .handle(event, now)
      .filter(({ kind }) => kind !== 'deliver')
      .map(({ id, to, segments }) => {
        calls.set(to, id);
        const topics = segments.flatMap(({ entries }) => entries).map(({ topic }) => topic);
        return `${to}: ${topics.join('')}`;
      })
      .sort();
  const node = {
    core,
    hasRoom: () => core.hasRoom(now),
    broadcast: (topic, size = 0) => handle({ kind: 'broadcast', topic, bytes: new Uint8Array(size) }),
    receive(topic, ageMs = 0) {
      const segment = { origin: 'z', session: 1, first: 0, entries: [{ topic, bytes, ageMs }] };
      return handle({ kind: 'update-received', segments: [segment], at: now });
    },
    gets: (name, result, fields = {}) =>
      handle({ kind: 'update-finished', id: calls.get(name), result, status: { ...status, ...fields } }),
    sees: (name, fields = {}) =>
      handle({ kind: 'member-changed', member: { ...alive(name), ...fields }, isForgotten: false }),
    leaves: () => handle({ kind: 'leaving', seekAt: plusMs(now, 250) }),
    wait(ms) {
      now = plusMs(now, ms);
      return handle(wake);
    },
  };
  for (const name of names) node.sees(name);
  return node;
}

/** The same, after its members have confirmed a first broadcast of the sender `z`. */
function settledNodeOf(names) {
  const node = nodeOf(names);
  node.receive('x');
  for (const name of names) node.gets(name, [1]);
  node.wait(1_000);
  for (const name of names) node.gets(name, [1]);
  return node;
}

test('the first broadcast goes at once, and those right after it share an update', () => {
  const node = nodeOf('bc');
  expect(node.broadcast('x')).toEqual(['b: x', 'c: x']);
  expect([node.broadcast('y'), node.gets('b', [1]), node.broadcast('z')].flat()).toEqual([]);
  expect(node.wait(1)).toEqual(['b: yz']);
  expect(node.gets('c', [1])).toEqual(['c: yz']);
});

test('a failed update is repeated after a pause, and a dead member is asked what it lacks when it returns', () => {
  const node = nodeOf('b');
  node.broadcast('x');
  expect(node.gets('b', 'failed')).toEqual([]);
  expect(node.wait(100)).toEqual(['b: x']);
  node.sees('b', { state: 'dead' });
  expect([node.gets('b', 'failed'), node.wait(10_000)].flat()).toEqual([]);
  expect(node.sees('b')).toEqual(['b: ']);
  expect(node.gets('b', [0])).toEqual(['b: x']);
});

test('a newcomer gets all that a sender has broadcast during its own join, because an older member may need it', () => {
  const membership = CoreHarness.joined([]).core;
  membership.handle({ kind: 'join', request: 9, seeds: [{ host: '10.0.0.9', port: 7946 }] }, instant(0));
  const node = nodeOf('', {}, membership);
  for (const topic of 'xyz') node.broadcast(topic, 40_000);
  node.wait(1_000);
  node.sees('b');
  expect(node.gets('b', [0], { joinedAgoMs: 0 })).toEqual(['b: xyz']);
});

test('a newcomer gets all that a sender has broadcast while its only member was dead', () => {
  const node = nodeOf('c');
  node.sees('c', { state: 'dead' });
  for (const topic of 'xyz') node.broadcast(topic, 40_000);
  node.wait(1_000);
  node.sees('b');
  expect(node.gets('b', [0], { joinedAgoMs: 0 })).toEqual(['b: xyz']);
});

test('a period after a broadcast, a neighbour is asked about it, and gets it if it lacks it', () => {
  const node = nodeOf('b');
  node.broadcast('x');
  node.gets('b', [1]);
  expect(node.receive('y', 400)).toEqual([]);
  expect(node.wait(599)).toEqual([]);
  expect(node.wait(2)).toEqual(['b: ']);
  expect(node.gets('b', [1, 0])).toEqual(['b: y']);
});

test('a neighbour that puts a repair off is asked again', () => {
  const node = nodeOf('b');
  node.receive('x', 1_000);
  expect(node.gets('b', [askLater(0)])).toEqual([]);
  expect(node.wait(500)).toEqual(['b: ']);
});

test('a node puts repairs off while the tree brings it the log', () => {
  const { core } = nodeOf('');
  const endsAt = (ms, fields) => {
    const at = plusMs(instant(0), ms);
    const segments = [{ origin: 'z', session: 1, first: 0, entries: [], ...fields }];
    return core.handle({ kind: 'update-received', segments, at }, at)[0].ends;
  };
  endsAt(0, { arc: 0, entries: [{ topic: 'x', bytes, ageMs: 0 }] });
  expect(endsAt(999, { first: 5 })).toEqual([askLater(1)]);
  expect(endsAt(1_000, { first: 5 })).toEqual([1]);
});

test('once the broadcasts have expired, a node has nothing to wake for', () => {
  const node = settledNodeOf('b');
  expect(node.wait(64_000)).toEqual([]);
  expect(node.core.nextWake()).toBeUndefined();
});

test('a node that leaves first hands over what only it may have', () => {
  const node = nodeOf('b');
  node.receive('x');
  node.gets('b', [1]);
  expect(node.leaves()).toEqual(['b: ']);
  node.gets('b', [0]);
  expect(node.core.isHandedOver).toBe(false);
  node.gets('b', [1]);
  expect(node.core.isHandedOver).toBe(true);
});

test('the search for a successor does not make a leave wait for a member that has everything', () => {
  const node = settledNodeOf('b');
  node.leaves();
  expect(node.wait(250)).toEqual(['b: ']);
  expect(node.core.isHandedOver).toBe(true);
});

test('a silent majority holds the sender back for one probe period at most', () => {
  const node = nodeOf('bcd', { aheadBytesMax: 1 });
  node.broadcast('x');
  node.gets('b', [1]);
  expect(node.hasRoom()).toBe(false);
  node.wait(1_000);
  expect(node.hasRoom()).toBe(true);
});

test('the next process of a member is asked at once, while a call to its predecessor is unanswered', () => {
  const node = nodeOf('b');
  node.broadcast('x');
  expect(node.sees('b', { generation: alive('b').generation + 1 })).toEqual(['b: ']);
});

test('a member that only gossips gets updates again after a restart', () => {
  const node = nodeOf('b');
  node.broadcast('x');
  node.gets('b', 'gossip');
  expect(node.sees('b', { generation: alive('b').generation + 1 })).toEqual(['b: ']);
});
