import { instant, Random } from '@engram/kernel';
import type { ClusterMap, MapContent } from '@engram/placement/core';
import { expect, test } from 'vitest';
import { mapOf, node, placed } from '../../../test/maps.js';
import { decodeQueue, encodeQueue, queuePrefix, withDeposed, type Claim, type TurnQueue } from './turn-queue.js';
import { Turns } from './turns.js';

const at = (ms: number) => instant(ms * 1_000);
const key = `${queuePrefix}job`;
const claimOf = (name: string): Claim => ({ token: 3, node: node(name), generation: 1, run: 'other' });

/** Node `a` has joined this queue in map 8, at time 0. A lease lasts up to 2.21 s on its clock. */
function queuedIn(before: TurnQueue, generations: Record<string, number> = {}) {
  const state = { hasLease: true, haveExpired: false };
  const effects: unknown[] = [];
  const text = encodeQueue(before);
  let map: ClusterMap = mapOf(['a', 'b', 'c'], [placed('a', [])], text ? { values: { [key]: text } } : {});
  const turns = new Turns(Random.fromSeed('turns'), { driftPpm: 50_000 }, {
    id: node('a'),
    coordinator: { lastUntil: () => undefined },
    lease: { isHeld: () => state.hasLease, haveExpired: () => state.haveExpired },
    neighbours: {
      isInRoster: true,
      isLost: () => false,
      isSuspect: () => false,
      generationOf: (id: string) => generations[id],
    },
    writer: {
      isReady: () => true,
      change: (content: MapContent) => (map = { ...map, ...content, version: map.version + 1 }),
    },
    outbox: { push: (effect: unknown) => effects.push(effect) },
    ticks: { dueAt: () => {}, next: at(0) },
  } as never);
  turns.mapChanged(map, at(0));
  turns.want('job', true, 1, at(0));
  turns.propose(map, at(0));
  turns.mapChanged(map, at(0));
  const hasTurn = (ms: number): boolean => {
    turns.review(at(ms));
    return turns.has('job', 8, at(ms));
  };
  return { turns, state, effects, hasTurn, map, queue: decodeQueue(map.values![key]!)! };
}

test('a turn has the version that queued it as its token, and ends with the lease, for good', () => {
  const { turns, state, effects, hasTurn } = queuedIn({ claims: [] });
  state.hasLease = false;
  expect([hasTurn(0), effects]).toEqual([false, []]);
  state.hasLease = true;
  expect([hasTurn(0), turns.has('job', 7, at(0))]).toEqual([true, false]);
  state.hasLease = false;
  expect(turns.has('job', 8, at(0))).toBe(false);
  turns.review(at(0));
  state.hasLease = true;
  expect(hasTurn(0)).toBe(false);
  expect(effects).toMatchObject([
    { kind: 'turn-began', token: 8 },
    { kind: 'turn-ended', token: 8 },
  ]);
});

test('a turn ends when another node has removed its claim', () => {
  const { turns, hasTurn, map } = queuedIn({ claims: [] });
  hasTurn(0);
  turns.mapChanged({ ...map, values: { [key]: encodeQueue({ claims: [claimOf('b')] })! } }, at(1));
  expect(hasTurn(1)).toBe(false);
});

test('a node has no turn behind another one', () => {
  const { hasTurn, queue } = queuedIn({ claims: [claimOf('b')] });
  expect([queue.claims.map(({ token }) => token), hasTurn(60_000)]).toEqual([[3, 8], false]);
});

test('a successor waits until the voters say that the lease of a deposed node has expired', () => {
  const { hasTurn, state } = queuedIn({ claims: [], deposed: { since: 7, nodes: [node('b')] } });
  expect(hasTurn(100)).toBe(false);
  state.haveExpired = true;
  expect(hasTurn(100)).toBe(true);
});

test.each([
  ['an earlier process with its own id', { claims: [claimOf('a')] }, {}],
  ['a node that has restarted', { claims: [claimOf('b')] }, { b: 2 }],
  ['a deposed node with its own id', { claims: [], deposed: { since: 7, nodes: [node('a')] } }, {}],
])('a successor of %s waits for the longest lease, extended by the drift', (_, before, generations) => {
  const { hasTurn, state } = queuedIn(before, generations);
  state.haveExpired = true;
  expect([hasTurn(2_199), hasTurn(2_220)]).toEqual([false, true]);
});

test('deposed nodes add up, and one that is unknown makes all unknown', () => {
  const [one, unknown] = [withDeposed(undefined, node('a'), 1), withDeposed(undefined, undefined, 1)];
  expect(withDeposed(one, node('b'), 2)).toEqual({ since: 2, nodes: ['a', 'b'] });
  expect([withDeposed(one, undefined, 2).nodes, withDeposed(unknown, node('b'), 2).nodes]).toEqual([[], []]);
});

test('a claim that is being withdrawn begins no turn, because its successor would not wait', () => {
  const { turns, map, hasTurn } = queuedIn({ claims: [] });
  turns.want('job', false, 1, at(0));
  turns.propose(map, at(0));
  turns.want('job', true, 1, at(0));
  expect(hasTurn(0)).toBe(false);
});
