import { expect, test } from 'vitest';
import { CoreCluster, entryOf, id, messageIn } from '../../../test/core-cluster.js';
import { lsn } from '../lsn.js';
import { encodeMessage } from './codec.js';

const three = ['a', 'b', 'c'];

/** Entries up to 4 are committed and gone from the log of `a`. Only `a` has entry 5, and `c` has nothing. */
function beforeSnapshot(): CoreCluster {
  const cluster = new CoreCluster(three, { options: { ringEntries: 1 } });
  cluster.onWire = (from, to, bytes) => (to === 'c' && messageIn(bytes).kind === 'epoch-histories' ? undefined : bytes);
  cluster.lead(entryOf(1, 'a', three));
  for (const request of [2, 3, 4]) cluster.append('a', request, `w${request}`, 'quorum');
  cluster.onWire = (_from, _to, bytes) => (messageIn(bytes).kind === 'entries' ? undefined : bytes);
  cluster.append('a', 5, 'w5', 'quorum');
  cluster.dispatch('a', { kind: 'log-trimmed', first: lsn(5) });
  cluster.clearEffects();
  return cluster;
}

test('a snapshot ends at the committed entry, and its receiver reports one less in a failover until its log goes on', () => {
  const cluster = beforeSnapshot();
  cluster.advance(1_000);
  expect([cluster.takeEffects('a', 'open-snapshot')[0]!.seq, cluster.position('c')]).toEqual([4, '1/4']);
  cluster.dispatch('c', { kind: 'fence-replicas', partition: 7, epoch: 2, nodes: [id('b'), id('c')] });
  expect(
    cluster
      .takeEffects('c', 'replica-fenced')
      .map(({ node, position }) => `${node} ${position.seq}`)
      .sort(),
  ).toEqual(['b 4', 'c 3']);
});

test('the receiver of a snapshot still reports one less after a restart, until it has the next entry', () => {
  const cluster = beforeSnapshot();
  cluster.advance(1_000);
  const { record } = cluster.takeEffects('c', 'persist-replica').at(-1)!;
  const reportedAfterRestart = () => {
    cluster.restart('c', [record]);
    cluster.dispatch('c', { kind: 'fence-replicas', partition: 7, epoch: 1, nodes: [id('c')] });
    return cluster.takeEffects('c', 'replica-fenced').at(-1)!.position.seq;
  };
  expect(reportedAfterRestart()).toBe(3);
  cluster.onWire = (_from, _to, bytes) => bytes;
  cluster.advance(5_000);
  expect(reportedAfterRestart()).toBe(5);
});

test.each(['finish-snapshot', 'persist-replica'])('a snapshot counts only once %s is answered', (kind) => {
  const cluster = beforeSnapshot();
  let hasBegun = false;
  cluster.pause = (name, effect) =>
    (hasBegun ||= effect.kind === 'merge-snapshot') && name === 'c' && effect.kind === kind;
  const reached = () => cluster.members.get('a')!.core.progress(7)!.reached.all;
  cluster.advance(500);
  expect([hasBegun, reached()]).toEqual([true, 0]);
  cluster.release();
  expect(reached()).toBe(4);
});

test('a snapshot does not move a replica that has answered a fence meanwhile', () => {
  const cluster = beforeSnapshot();
  cluster.pause = (_, effect) => effect.kind === 'finish-snapshot';
  cluster.advance(1_000);
  expect(cluster.takeEffects('c', 'finish-snapshot')).toHaveLength(1);
  cluster.dispatch('c', { kind: 'fence-replicas', partition: 7, epoch: 2, nodes: [id('c')] });
  cluster.release();
  expect(cluster.position('c')).toBe('0/0');
});

test.each([{ chunks: 9 }, { checksum: 1 }])('a snapshot whose end has %o does not count', (change) => {
  const cluster = beforeSnapshot();
  cluster.onWire = (_from, _to, bytes) => {
    const message = messageIn(bytes);
    return message.kind === 'snapshot-end' ? encodeMessage({ ...message, ...change }) : bytes;
  };
  cluster.advance(1_000);
  expect(cluster.position('c')).toBe('0/0');
});

test('a replica that catches up from the log gets no entry that had diverged there', () => {
  const cluster = new CoreCluster(three, { options: { ringEntries: 1 } });
  const only = (...names: string[]) =>
    (cluster.onWire = (from, to, bytes) => (names.includes(from) && names.includes(to) ? bytes : undefined));
  cluster.lead(entryOf(1, 'a', three));
  cluster.pause = (_, effect) => effect.kind === 'review-entries';
  only();
  cluster.append('a', 1, 'diverged', 'local');
  only('a', 'b');
  cluster.lead(entryOf(2, 'b', three));
  cluster.append('b', 2, 'committed', 'quorum');
  only('a', 'c');
  cluster.lead(entryOf(3, 'a', three));
  cluster.advance(1_000);
  expect([cluster.position('c'), cluster.members.get('c')!.applied]).toEqual(['3/4', ['committed']]);
});

test('a replica that has moved away is not removed while no quorum has its last entries', () => {
  const cluster = new CoreCluster(three, { options: { removeCopyMs: 1_000 } });
  cluster.lead(entryOf(1, 'a', three));
  cluster.onWire = (_from, _to, bytes) => (messageIn(bytes).kind === 'entries' ? undefined : bytes);
  cluster.append('a', 1, 'alone', 'local');
  cluster.onWire = (_from, _to, bytes) => bytes;
  cluster.pause = (name, effect) => name === 'c' && effect.kind === 'append-log';
  cluster.lead(entryOf(2, 'b', ['b', 'c']));
  cluster.advance(4_000);
  expect(cluster.members.get('a')!.applied).toEqual(['alone']);
  cluster.release();
  cluster.advance(4_000);
  expect(three.map((name) => cluster.members.get(name)!.applied)).toEqual([[], ['alone'], ['alone']]);
});
