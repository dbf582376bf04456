import { instant, parseNodeId, plusMs } from '@engram/kernel';
import type { ClusterMap } from '@engram/placement';
import { expect, test } from 'vitest';
import { Filling } from './filling.js';

const at = (ms: number) => plusMs(instant(0), ms);
const self = { id: parseNodeId('c'), storageId: 'new' };
const without = { primary: 'a', followers: ['b'] };
const arriving = { ...without, moving: { to: 'c' } };
const whole = { primary: 'a', followers: ['b', 'c'] };

function mapOf(diskOfSelf: string, ...table: readonly object[]): ClusterMap {
  const roster = ['a', 'b', 'c'].map((id) => ({ id, storageId: id === 'c' ? diskOfSelf : id, state: 'active' }));
  return { roster, table, policies: { followersWanted: 2 } } as unknown as ClusterMap;
}

test('a new node counts the replicas that are on their way, and is not held back', () => {
  const filling = new Filling();
  filling.learned(mapOf('new', arriving, without), self, at(0));
  expect(filling.status(at(0))).toEqual({ replicas: 1, isRestoring: false });
});

test('a node that has lost its disk is held back through every step until it has its replicas again', () => {
  const filling = new Filling();
  const steps = [
    mapOf('old', whole, whole),
    mapOf('old', without, without),
    mapOf('new', arriving, without),
    mapOf('new', whole, arriving),
    mapOf('new', whole, whole),
    mapOf('new', whole, arriving),
  ].map((map) => (filling.learned(map, self, at(0)), filling.status(at(0))));
  expect(steps).toEqual([
    ...[2, 2, 2, 1].map((replicas) => ({ replicas, isRestoring: true })),
    undefined,
    { replicas: 1, isRestoring: false },
  ]);
});

test('it is held back only for a minute after the last progress', () => {
  const filling = new Filling();
  filling.learned(mapOf('old', whole, whole), self, at(0));
  filling.learned(mapOf('new', whole, arriving), self, at(50_000));
  filling.learned(mapOf('new', whole, without), self, at(100_000));
  expect([109_000, 110_000].map((ms) => filling.status(at(ms)))).toEqual([
    { replicas: 1, isRestoring: true },
    { replicas: 1, isRestoring: false },
  ]);
});
