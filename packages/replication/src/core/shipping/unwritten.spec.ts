import { hlcOf } from '@engram/kernel';
import { expect, test } from 'vitest';
import { CoreCluster, entryOf } from '../../../test/core-cluster.js';
import { lsn } from '../lsn.js';
import { operationPayload } from './payload.js';

const three = ['a', 'b', 'c'];
const followersOfEmpty = (cluster: CoreCluster, epoch: number, name = 'a') =>
  cluster.members.get(name)!.core.followersOfEmpty(7, epoch);

function led(...epochs: number[]): CoreCluster {
  const cluster = new CoreCluster(three);
  for (const epoch of epochs) cluster.lead(entryOf(epoch, 'a', three));
  return cluster;
}

test('a partition whose entries have only opened epochs is empty', () => {
  expect(followersOfEmpty(led(1, 2, 5), 5)).toEqual(['b', 'c']);
});

test('a partition is never empty again after a write', () => {
  const cluster = led(1);
  cluster.append('a', 1, 'x', 'all');
  cluster.lead(entryOf(2, 'a', three));
  expect(followersOfEmpty(cluster, 2)).toBeUndefined();
});

test('a partition is not empty if its only entry is the operation of a node that ran alone', () => {
  const cluster = new CoreCluster(three);
  const payload = operationPayload({ epoch: 1, seq: 1 }, Uint8Array.of(120));
  const entry = { partition: 7, epoch: 1, seq: 1, hlc: hlcOf(1, 0), origin: 'a', payload };
  Object.assign(cluster.members.get('a')!, { log: [{ lsn: lsn(1), entry }], next: 2 });
  cluster.restart('a');
  cluster.lead(entryOf(2, 'a', three));
  cluster.advance(2_000);
  expect(cluster.position('b')).toBe('2/2');
  expect(followersOfEmpty(cluster, 2)).toBeUndefined();
});

test('a restarted primary knows from its log that a partition is empty', () => {
  const cluster = led(1, 2);
  cluster.restart('a', cluster.members.get('a')!.core.records());
  cluster.lead(entryOf(3, 'a', three));
  cluster.advance(10_000);
  expect(followersOfEmpty(cluster, 3)).toEqual(['b', 'c']);
});

test('a new follower of an empty partition needs neither the log nor a snapshot', () => {
  const cluster = new CoreCluster(three);
  for (const epoch of [1, 2]) cluster.lead(entryOf(epoch, 'a', ['a', 'b']));
  cluster.dispatch('a', { kind: 'log-trimmed', first: lsn(3) });
  cluster.pause = (_, effect) => effect.kind === 'read-log' || effect.kind === 'read-snapshot';
  cluster.lead(entryOf(3, 'a', three));
  cluster.advance(2_000);
  expect(cluster.position('c')).toBe('3/3');
});

test('a write on its way to the disk counts', () => {
  const cluster = led(1);
  cluster.pause = (_, effect) => effect.kind === 'append-log';
  cluster.append('a', 1, 'x', 'local');
  expect(followersOfEmpty(cluster, 1)).toBeUndefined();
});

test('only the primary of the epoch that is asked for says that a partition is empty', () => {
  expect(followersOfEmpty(led(1, 2), 1)).toBeUndefined();
  expect(followersOfEmpty(led(1), 1, 'b')).toBeUndefined();
});

test('a follower that lacks the last entry is not named', () => {
  const cluster = led(1);
  cluster.pause = (name, effect) => name === 'c' && effect.kind === 'append-log';
  cluster.lead(entryOf(2, 'a', three));
  expect(followersOfEmpty(cluster, 2)).toEqual(['b']);
});

test('of the snapshots that wait, that of a follower comes before that of a learner', () => {
  const cluster = new CoreCluster(three, { options: { ringEntries: 1 } });
  cluster.pause = (name, effect) => effect.kind === 'open-stream' && (name === 'c' || effect.peer === 'c');
  const { replicas } = entryOf(1, 'a', three);
  const learning = { ...entryOf(1, 'a', ['a', 'b']), learners: replicas.slice(2) };
  cluster.lead({ ...learning, partition: 1 });
  cluster.lead({ ...learning, partition: 2 });
  cluster.lead({ ...entryOf(1, 'a', three), partition: 3 });
  for (const partition of [1, 2, 3, 1, 2, 3]) cluster.append('a', 1, 'x', 'quorum', partition);
  cluster.dispatch('a', { kind: 'log-trimmed', first: lsn(10) });
  cluster.release();
  cluster.advance(2_000);
  expect(cluster.takeEffects('a', 'open-snapshot').map(({ partition }) => partition)).toEqual([1, 3, 2]);
});
