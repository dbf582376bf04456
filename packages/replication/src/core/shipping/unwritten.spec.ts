import { expect, test } from 'vitest';
import { CoreCluster, entryOf } from '../../../test/core-cluster.js';
import { lsn } from '../lsn.js';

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
