import { expect, test } from 'vitest';
import { CoreCluster, entryOf, id, messageIn } from '../../../test/core-cluster.js';
import { lsn } from '../lsn.js';
import { encodeMessage } from './codec.js';
import type { WireMessage } from './wire.js';

const three = ['a', 'b', 'c'];
const texts = Array.from({ length: 20 }, (_, i) => `w${String(i + 10)}`);

/** `a` and `b` hold twenty writes, the log of `a` no longer holds any of them, and `c` is about to join. */
function trimmed(): CoreCluster {
  const cluster = new CoreCluster(three, { options: { ringEntries: 1 } });
  cluster.pause = (name, effect) => effect.kind === 'open-stream' && (name === 'c' || effect.peer === 'c');
  cluster.lead(entryOf(1, 'a', three));
  for (const [index, text] of texts.entries()) cluster.append('a', index + 1, text, 'quorum');
  cluster.dispatch('a', { kind: 'log-trimmed', first: lsn(21) });
  cluster.members.get('a')!.effects.length = 0;
  return cluster;
}

test('a replica further behind than the log reaches gets a snapshot, then the rest from the log', () => {
  const cluster = trimmed();
  cluster.release();
  cluster.advance(2_000);
  expect(cluster.takeEffects('a', 'open-snapshot')).toHaveLength(1);
  expect([...cluster.members.get('c')!.applied].sort()).toEqual(texts);
  expect([cluster.position('c'), cluster.members.get('c')!.core.counters().snapshotsReceived]).toEqual(['1/21', 1]);
  cluster.append('a', 99, 'x', 'all');
  expect(cluster.takeEffects('a', 'acknowledged').map(({ durability }) => durability.copies)).toEqual([3]);
});

test('a replica gets a snapshot if the log cannot be read, and the error is reported', () => {
  const cluster = new CoreCluster(three, { options: { ringEntries: 1 } });
  cluster.pause = (name, effect) => effect.kind === 'open-stream' && (name === 'c' || effect.peer === 'c');
  cluster.damaged = (name) => (name === 'a' ? 'damaged at byte 7' : undefined);
  cluster.lead(entryOf(1, 'a', three));
  for (const [index, text] of texts.entries()) cluster.append('a', index + 1, text, 'quorum');
  cluster.release();
  cluster.advance(2_000);
  expect(cluster.takeEffects('a', 'log-unreadable')).toEqual([
    { kind: 'log-unreadable', peer: 'c', partitions: 1, reason: 'damaged at byte 7' },
  ]);
  expect([...cluster.members.get('c')!.applied].sort()).toEqual(texts);
  expect(cluster.position('c')).toBe('1/21');
});

test('a read that waits for a write is answered when a snapshot contains it', () => {
  const cluster = trimmed();
  const token = { partition: 7, epoch: 1, seq: 21 };
  cluster.dispatch('c', { kind: 'await-position', request: 5, token, waitMs: 60_000 });
  expect(cluster.members.get('c')!.core.hasApplied(token)).toBe(false);
  cluster.release();
  cluster.advance(2_000);
  expect(cluster.takeEffects('c', 'position-reached')).toEqual([{ kind: 'position-reached', request: 5 }]);
  expect(cluster.members.get('c')!.core.hasApplied(token)).toBe(true);
});

test('the chunks of a snapshot that was given up are removed', () => {
  const cluster = trimmed();
  let chunks = 0;
  cluster.onWire = (_from, _to, bytes) =>
    messageIn(bytes).kind === 'snapshot-chunk' && ++chunks > 7 ? undefined : bytes;
  cluster.release();
  cluster.advance(500);
  expect(cluster.members.get('c')!.applied).toHaveLength(7);
  expect(cluster.members.get('a')!.core.progressOf(7, id('c'))).toBe(7);
  cluster.lead(entryOf(2, 'a', ['a', 'b']));
  cluster.advance(62_000);
  expect(cluster.members.get('c')!.applied).toEqual([]);
});

test('an interrupted snapshot continues where it stopped, without sending received chunks again', () => {
  const cluster = trimmed();
  let chunks = 0;
  cluster.onWire = (_from, to, bytes) => {
    if (to !== 'c' || messageIn(bytes).kind !== 'snapshot-chunk') return bytes;
    chunks++;
    return chunks === 8 ? undefined : bytes;
  };
  cluster.release();
  cluster.advance(500);
  expect(cluster.members.get('c')!.applied).toHaveLength(7);
  cluster.cut('a', 'c');
  cluster.advance(2_000);
  expect([...cluster.members.get('c')!.applied].sort()).toEqual(texts);
  expect(chunks).toBe(texts.length + 1);
  expect(cluster.position('c')).toBe('1/21');
});

test('an interrupted snapshot begins again with another primary, which may have what the first has left out', () => {
  const cluster = trimmed();
  cluster.dispatch('b', { kind: 'log-trimmed', first: lsn(21) });
  let chunks = 0;
  cluster.onWire = (from, _to, bytes) =>
    from === 'a' && messageIn(bytes).kind === 'snapshot-chunk' && ++chunks > 7 ? undefined : bytes;
  cluster.release();
  cluster.advance(500);
  cluster.lead(entryOf(2, 'b', three));
  cluster.advance(2_000);
  expect(cluster.takeEffects('b', 'read-snapshot')[0]).toMatchObject({ cursor: '' });
  expect([...new Set(cluster.members.get('c')!.applied)].sort()).toEqual(texts);
});

test.each([
  ['behind the others while entries that follow it are missing', true, 20],
  ['at its position if no entries follow it', false, 21],
])('a failover finds the receiver of a snapshot %s', (_title, hasLaterEntry, seq) => {
  const cluster = trimmed();
  cluster.onWire = (_from, _to, bytes) => (messageIn(bytes).kind === 'entries' ? undefined : bytes);
  if (hasLaterEntry) cluster.append('a', 99, 'only here', 'quorum');
  cluster.release();
  cluster.advance(2_000);
  expect(cluster.position('c')).toBe('1/21');
  cluster.dispatch('b', { kind: 'fence-replicas', partition: 7, epoch: 2, nodes: [id('c')] });
  expect(cluster.takeEffects('b', 'replica-fenced')).toMatchObject([{ node: 'c', position: { epoch: 1, seq } }]);
});

test('a damaged chunk is sent again', () => {
  const cluster = trimmed();
  let damage = true;
  cluster.onWire = (_from, to, bytes) => {
    const message = messageIn(bytes);
    if (!damage || to !== 'c' || message.kind !== 'snapshot-chunk') return bytes;
    damage = false;
    message.bytes[0]! ^= 1;
    return encodeMessage(message);
  };
  cluster.release();
  cluster.advance(2_000);
  expect([...cluster.members.get('c')!.applied].sort()).toEqual(texts);
  expect(cluster.members.get('c')!.core.counters().refused.corrupt).toBe(1);
});

test('only the assigned primary may replace a replica with a snapshot', () => {
  const cluster = new CoreCluster(three);
  cluster.lead(entryOf(1, 'a', three));
  cluster.append('a', 1, 'kept', 'all');
  const lies: WireMessage[] = [
    { kind: 'epoch-histories', items: [{ partition: 7, epoch: 2, seq: 0, committed: 0, lineage: [] }] },
    {
      kind: 'snapshot-begin',
      partition: 7,
      epoch: 2,
      seq: 2 ** 52,
      lineage: [{ epoch: 2, firstSeq: 1 }],
      takenUp: [],
      cursor: '',
    },
    { kind: 'snapshot-end', partition: 7, epoch: 2, chunks: 0, checksum: 0 },
  ];
  const { stream } = cluster.takeEffects('c', 'send-stream').at(-1)!;
  for (const lie of lies) cluster.dispatch('c', { kind: 'stream-received', stream, bytes: encodeMessage(lie) });
  expect(cluster.members.get('c')!.core.counters().snapshotsReceived).toBe(0);
  cluster.lead(entryOf(3, 'a', three));
  cluster.advance(1_000);
  cluster.append('a', 2, 'and more', 'all');
  cluster.advance(1_000);
  expect(cluster.members.get('c')!.applied).toEqual(['kept', 'and more']);
});

test('chunks are sent no faster than the configured rate', () => {
  const cluster = new CoreCluster(three, { options: { ringEntries: 1, snapshotBytesPerSecond: 6 } });
  cluster.pause = (name, effect) => effect.kind === 'open-stream' && (name === 'c' || effect.peer === 'c');
  cluster.lead(entryOf(1, 'a', three));
  for (const [index, text] of texts.entries()) cluster.append('a', index + 1, text, 'quorum');
  cluster.dispatch('a', { kind: 'log-trimmed', first: lsn(21) });
  cluster.release();
  cluster.advance(4_000);
  // Three bytes each: two chunks a second, the first at once.
  expect(cluster.members.get('c')!.applied.length).toBeGreaterThan(3);
  expect(cluster.members.get('c')!.applied.length).toBeLessThan(11);
});

test('the log is needed from the first entry that a replica lacks, and must be kept from the first entry without a quorum', () => {
  const cluster = new CoreCluster(three);
  cluster.lead(entryOf(1, 'a', three));
  cluster.append('a', 1, 'one', 'all');
  cluster.pause = (name, effect) => name !== 'a' && effect.kind === 'append-log';
  cluster.append('a', 2, 'two', 'local');
  expect(cluster.members.get('a')!.core.retainFrom()).toEqual({ needed: 3, mustKeep: 3 });
  cluster.release();
  expect(cluster.members.get('a')!.core.retainFrom()).toEqual({ needed: 4, mustKeep: 4 });
});
