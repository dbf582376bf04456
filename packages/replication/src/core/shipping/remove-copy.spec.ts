import { crc32 } from 'node:zlib';
import { instant, Random, type ClusterId } from '@engram/kernel';
import { expect, test } from 'vitest';
import { CoreCluster, entryOf, id } from '../../../test/core-cluster.js';
import { lsn } from '../lsn.js';
import { ReplicationCore } from './replication.js';

const three = ['a', 'b', 'c'];
const texts = ['w1', 'w2', 'w3'];

/** `a`, `b` and `c` hold three writes. Then `d` takes the place of `c`. */
function moved(): CoreCluster {
  const cluster = new CoreCluster([...three, 'd'], { options: { removeCopyMs: 5_000 } });
  cluster.lead(entryOf(1, 'a', three));
  for (const [index, text] of texts.entries()) cluster.append('a', index + 1, text, 'all');
  cluster.lead(entryOf(2, 'a', ['a', 'b', 'd']));
  return cluster;
}

const held = (cluster: CoreCluster, name: string): readonly string[] => cluster.members.get(name)!.applied;

test('a replica whose place another node has taken is removed after a delay, and its promised epoch stays', () => {
  const cluster = moved();
  cluster.advance(4_000);
  expect(held(cluster, 'c')).toEqual(texts);
  cluster.advance(3_000);
  expect([held(cluster, 'c'), cluster.position('c')]).toEqual([[], '0/0']);
  expect(cluster.members.get('c')!.core.partition(7)!.promised).toBeGreaterThanOrEqual(1);
  expect(held(cluster, 'd')).toEqual(texts);
});

test('a replica that counts in an assignment it does not know yet keeps what it acknowledged', () => {
  const cluster = moved();
  cluster.advance(1_000);
  // `c` is assigned again, and every node but `c` knows.
  for (const name of ['a', 'b', 'd'])
    cluster.dispatch(name, { kind: 'assignments-changed', entries: [entryOf(3, 'a', three)] });
  cluster.advance(1_000);
  cluster.onWire = (from, to, bytes) => (from === 'b' || to === 'b' ? undefined : bytes);
  cluster.append('a', 4, 'w4', 'quorum');
  cluster.advance(500);
  expect(cluster.takeEffects('a', 'acknowledged').at(-1)).toMatchObject({ durability: { reached: 'quorum' } });
  cluster.cut('a', 'c');
  cluster.advance(20_000);
  expect(new Set(held(cluster, 'c'))).toEqual(new Set([...texts, 'w4']));
  expect(cluster.members.get('c')!.core.partition(7)!.entriesSetAside).toBe(0);
});

test('a replica that restarts after its place was taken hands over its whole log, and is removed', () => {
  const cluster = moved();
  cluster.restart('c');
  cluster.lead(entryOf(2, 'a', ['a', 'b', 'd']));
  cluster.advance(3_000);
  expect([cluster.position('c'), cluster.members.get('c')!.core.hasData(7)]).toEqual(['0/0', true]);
  expect(cluster.members.get('c')!.core.keepsData(7)).toBe(true);
  cluster.advance(10_000);
  expect(cluster.members.get('c')!.core.keepsData(7)).toBe(false);
  expect([held(cluster, 'c'), held(cluster, 'a')]).toEqual([[], texts]);
});

test('a node that is assigned again is filled from the beginning', () => {
  const cluster = moved();
  cluster.advance(10_000);
  cluster.append('a', 4, 'w4', 'all');
  cluster.lead(entryOf(3, 'a', three));
  cluster.advance(2_000);
  expect(held(cluster, 'c')).toEqual([...texts, 'w4']);
});

test('a replica stays while its primary is unreachable, because it may be the only one that can be read', () => {
  const cluster = moved();
  cluster.onWire = (from, to, bytes) => (from === 'c' || to === 'c' ? undefined : bytes);
  cluster.advance(60_000);
  expect(held(cluster, 'c')).toEqual(texts);
});

test('a replica stays while its primary runs with another disk than the assignment names', () => {
  const cluster = moved();
  const entry = entryOf(3, 'a', ['a', 'b', 'd']);
  const replicas = entry.replicas.map((holder) => ({ ...holder, storageId: 'lost' }));
  cluster.dispatch('c', { kind: 'assignments-changed', entries: [{ ...entry, replicas }] });
  cluster.advance(20_000);
  expect(held(cluster, 'c')).toEqual(texts);
});

test('a removal that a crash interrupted is finished after the start, before anything is written to the replica', () => {
  const record = { partition: 7, promised: 4, lineage: [], seq: 0, lsn: lsn(3), setAside: [], takenUp: [] };
  const core = new ReplicationCore(
    { clusterId: 'test' as ClusterId, nodeId: id('a'), storageId: 'disk-a' },
    Random.fromSeed('a'),
    crc32,
    { records: [record], entries: [], nextLsn: lsn(4) },
  );
  const effects = core.handle({ kind: 'assignments-changed', entries: [entryOf(5, 'a', ['a'])] }, instant(0));
  const removal = effects.find((effect) => effect.kind === 'remove-replica');
  expect(removal).toMatchObject({ partition: 7 });
  expect(effects.some(({ kind }) => kind === 'append-log')).toBe(false);
  core.handle({ kind: 'replica-removed', id: removal!.id }, instant(1_000));
  expect(core.handle({ kind: 'wake' }, instant(2_000_000)).map(({ kind }) => kind)).toContain('append-log');
});

test('a replica that restarts right after a snapshot offers no entries that its log lacks, and is removed', () => {
  const cluster = new CoreCluster([...three, 'd'], { options: { removeCopyMs: 5_000, ringEntries: 1 } });
  cluster.lead(entryOf(1, 'a', three));
  cluster.append('a', 1, 'w1', 'all');
  cluster.onWire = (from, to, bytes) => (from === 'c' || to === 'c' ? undefined : bytes);
  for (const request of [2, 3, 4]) cluster.append('a', request, `w${request}`, 'quorum');
  cluster.dispatch('a', { kind: 'log-trimmed', first: lsn(5) });
  cluster.onWire = (_from, _to, bytes) => bytes;
  cluster.restart('c');
  cluster.lead(entryOf(1, 'a', three));
  cluster.advance(5_000);
  expect([cluster.takeEffects('c', 'finish-snapshot').length, cluster.position('c')]).toEqual([1, '1/5']);
  cluster.lead(entryOf(2, 'a', ['a', 'b', 'd']));
  cluster.restart('c', cluster.members.get('c')!.core.records());
  cluster.lead(entryOf(2, 'a', ['a', 'b', 'd']));
  cluster.advance(13_000);
  expect([cluster.members.get('c')!.core.partition(7)!.entriesSetAside, held(cluster, 'c')]).toEqual([0, []]);
});

test('a moved replica keeps what it has handed over through one recovery, for a second one', () => {
  const cluster = moved();
  cluster.restart('c');
  cluster.lead(entryOf(2, 'a', ['a', 'b', 'd']));
  cluster.advance(3_000);
  cluster.lead(entryOf(20_000, 'a', ['a']));
  cluster.advance(1_500);
  expect(cluster.members.get('c')!.core.partition(7)).toMatchObject({ entriesSetAside: 0, offeredAway: { epoch: 1 } });
});
