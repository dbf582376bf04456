import { expect, test } from 'vitest';
import { CoreCluster, entryOf, id } from '../../../test/core-cluster.js';

const three = ['a', 'b', 'c'];

test('a replica that is fenced while entries are in flight to its log tells the primary, which would otherwise wait forever', () => {
  const cluster = new CoreCluster(three);
  cluster.lead(entryOf(1, 'a', three));
  cluster.advance(1_000);
  cluster.pause = (name, effect) => name === 'b' && effect.kind === 'append-log';
  cluster.append('a', 1, 'one', 'local');
  cluster.dispatch('b', { kind: 'fence-replicas', partition: 7, epoch: 5, nodes: [id('b')] });
  cluster.release();
  cluster.advance(3_000);
  expect(cluster.takeEffects('a', 'fenced-by-epoch')).toContainEqual({
    kind: 'fenced-by-epoch',
    partition: 7,
    epoch: 1,
    by: 'b',
    promised: 5,
  });
});

test('a stale replica grants no fence until it has caught up, also across restarts', () => {
  const cluster = new CoreCluster(three);
  const isGranted = () => {
    cluster.dispatch('b', { kind: 'fence-replicas', partition: 7, epoch: 5, nodes: [id('b')] });
    return cluster.takeEffects('b', 'replica-fenced').at(-1).granted;
  };
  const [{ record }] = cluster.members.get('b').core.setStale(7, true);
  expect(isGranted()).toBe(false);
  cluster.restart('b', [record]);
  expect(isGranted()).toBe(false);
  cluster.lead(entryOf(1, 'a', three));
  cluster.advance(1_000);
  const caughtUp = cluster.takeEffects('b', 'persist-replica').at(-1).record;
  expect(isGranted()).toBe(true);
  cluster.restart('b', [caughtUp]);
  expect(isGranted()).toBe(true);
});

test('a primary steps down if a replica has more entries of its epoch', () => {
  const cluster = new CoreCluster(three);
  cluster.lead(entryOf(1, 'a', three));
  cluster.advance(1_000);
  const { log } = cluster.members.get('a');
  const { length } = log;
  cluster.append('a', 1, 'lost', 'all');
  cluster.advance(1_000);
  log.length = length;
  cluster.restart('a');
  cluster.lead(entryOf(1, 'a', three));
  cluster.advance(1_000);
  expect(cluster.takeEffects('a', 'fenced-by-epoch')).toMatchObject([{ promised: 2, hasLostEntries: true }]);
  expect(cluster.members.get('a').core.partition(7).role).not.toBe('primary');
});

test('a busy follower refuses a fence for the first epoch only when its entries are durable, and only once', () => {
  const cluster = new CoreCluster(three);
  cluster.lead(entryOf(1, 'a', three));
  cluster.pause = (name, { kind }) => name === 'b' && kind === 'append-log';
  cluster.append('a', 2, 'two', 'local');
  for (let times = 0; times < 2; times++)
    cluster.dispatch('b', { kind: 'fence-replicas', partition: 7, epoch: 1, nodes: [id('b')] });
  expect(cluster.takeEffects('b', 'replica-fenced')).toEqual([]);
  cluster.release();
  expect(cluster.takeEffects('b', 'replica-fenced')).toMatchObject([
    { granted: false, position: { epoch: 1, seq: 2 } },
  ]);
});
