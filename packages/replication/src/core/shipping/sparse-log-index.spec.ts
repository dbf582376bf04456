import { expect, test } from 'vitest';
import { CoreCluster, entryOf, messageIn } from '../../../test/core-cluster.js';
import { lsn } from '../lsn.js';
import { SparseLogIndex } from './sparse-log-index.js';

test.each(['trim', 'clear'] as const)('after an import and a %s, the index is exact again', (shrink) => {
  const index = new SparseLogIndex();
  for (let seq = 1; seq <= 300_000; seq++) index.add(seq, lsn(seq));
  index[shrink](lsn(300_001));
  for (const seq of [300_001, 300_002]) index.add(seq, lsn(seq));
  expect(index.floor(300_002)).toBe(300_002);
});

test('an entry whose mark was trimmed is searched for, but not known to be in the log', () => {
  const index = new SparseLogIndex();
  for (let seq = 1; seq <= 600; seq++) index.add(seq, lsn(seq));
  index.trim(lsn(598));
  expect([index.from(599), index.floor(599)]).toEqual([598, undefined]);
  expect([index.searchFrom(597), index.searchFrom(599)]).toEqual([undefined, 598]);
  index.trim(lsn(601));
  expect(index.searchFrom(600)).toBeUndefined();
});

test('a follower gets an entry from the log although the mark before it was trimmed', () => {
  const three = ['a', 'b', 'c'];
  const cluster = new CoreCluster(three, { options: { ringEntries: 1 } });
  cluster.lead(entryOf(1, 'a', three));
  for (let seq = 2; seq <= 259; seq++) cluster.append('a', seq, `w${seq}`, 'quorum');
  cluster.onWire = (_from, to, bytes) => (to === 'c' ? undefined : bytes);
  for (const seq of [260, 261]) cluster.append('a', seq, `w${seq}`, 'quorum');
  cluster.dispatch('a', { kind: 'log-trimmed', first: lsn(260) });
  cluster.onWire = (_from, _to, bytes) => bytes;
  cluster.append('a', 262, 'w262', 'quorum');
  cluster.advance(5_000);
  expect([cluster.position('c'), cluster.takeEffects('a', 'open-snapshot')]).toEqual(['1/262', []]);
});

/** The log of `a` may hold the next entry of `c`, and does not. `c` has merged the first chunk of its snapshot. */
function stalledSnapshot() {
  const three = ['a', 'b', 'c'];
  const cluster = new CoreCluster(three, { options: { ringEntries: 1 } });
  const primary = cluster.members.get('a')!;
  cluster.lead(entryOf(1, 'a', three));
  for (let seq = 2; seq <= 517; seq++) cluster.append('a', seq, `w${seq}`, 'quorum');
  cluster.onWire = (_from, to, bytes) => (to === 'c' ? undefined : bytes);
  for (const seq of [518, 519, 520]) cluster.append('a', seq, `w${seq}`, 'quorum');
  primary.log.splice(0, 518);
  cluster.dispatch('a', { kind: 'log-trimmed', first: lsn(519) });
  let chunks = 0;
  cluster.onWire = (_from, _to, bytes) =>
    messageIn(bytes).kind === 'snapshot-chunk' && ++chunks > 1 ? undefined : bytes;
  cluster.cut('a', 'c');
  for (let step = 0; step < 500 && chunks < 2; step++) cluster.advance(10);
  return { cluster, core: primary.core };
}

test('a snapshot resumes although the log may hold the next entry', () => {
  const { cluster } = stalledSnapshot();
  cluster.clearEffects();
  cluster.cut('a', 'c');
  cluster.advance(2_000);
  expect(cluster.takeEffects('a', 'read-snapshot')[0]!.cursor).not.toBe('');
});

test('a stalled snapshot holds only four times the bytes that it has sent', () => {
  const { cluster, core } = stalledSnapshot();
  cluster.append('a', 521, 'w521', 'quorum');
  expect(core.neededAfterSnapshots(cluster.now)).toEqual({ from: 521, bytes: 4 * core.counters().snapshotBytesSent });
});

test('an entry is marked out of turn on request, and a cut forgets only what follows it', () => {
  const index = new SparseLogIndex();
  for (let seq = 1; seq <= 600; seq++) {
    if (seq === 598) index.markNext();
    index.add(seq, lsn(seq));
  }
  expect([597, 598, 599].map((seq) => index.floor(seq))).toEqual([597, 598, 598]);
  index.trim(lsn(599));
  index.cut(599);
  expect(index.searchFrom(599)).toBe(599);
  index.cut(598);
  expect(index.searchFrom(599)).toBeUndefined();
});

test('a follower that lacks only the entries of a new segment needs no earlier one', () => {
  const cluster = new CoreCluster(['a', 'b']);
  cluster.lead(entryOf(1, 'a', ['a', 'b']));
  for (let seq = 2; seq <= 257; seq++) cluster.append('a', seq, 'w', 'local');
  cluster.onWire = () => undefined;
  cluster.dispatch('a', { kind: 'log-rolled' });
  cluster.append('a', 258, 'w', 'local');
  expect(cluster.members.get('a')!.core.neededByFollowers()).toBe(258);
});
