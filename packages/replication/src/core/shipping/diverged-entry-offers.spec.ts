import { expect, test } from 'vitest';
import { CoreCluster, entryOf, messageIn } from '../../../test/core-cluster.js';
import { encodeMessage } from './codec.js';

const three = ['a', 'b', 'c'];
const partitions = [...Array(10).keys()];
const texts = Array.from({ length: 60 }, (_text, at) => `${at}`);

/** Only the deposed primary `a` has the texts. */
function diverged(
  partitionOf: (at: number) => number,
  replicas = three,
  led = partitions,
  written = texts,
): CoreCluster {
  const cluster = new CoreCluster(three, { options: { batchEntries: 16 } });
  for (const partition of led) cluster.lead(entryOf(1, 'a', three, partition));
  cluster.advance(1_000);
  cluster.onWire = (from, _to, bytes) => (from === 'a' && messageIn(bytes).kind === 'entries' ? undefined : bytes);
  for (const [at, text] of written.entries()) cluster.append('a', at + 1, text, 'local', partitionOf(at));
  for (const partition of led) cluster.lead(entryOf(2, 'b', replicas, partition));
  cluster.onWire = (_from, _to, bytes) => bytes;
  return cluster;
}

test.each([
  ['stays a replica', three],
  ['is no replica any more', ['b', 'c']],
])('a deposed primary that %s reads its log once at a time, however many partitions diverged', (_, replicas) => {
  const cluster = diverged((at) => at % 10, replicas);
  let reads = 0;
  cluster.pause = (name, { kind }) => name === 'a' && kind === 'read-log' && ++reads > 0;
  cluster.advance(6_000);
  expect(reads).toBe(1);

  cluster.release();
  cluster.advance(4_000);
  expect(cluster.members.get('c').applied.toSorted()).toEqual(texts.toSorted());
  expect(partitions.filter((each) => cluster.members.get('a').core.partition(each).entriesSetAside > 0)).toEqual([]);
});

test('interleaved entries are offered in whole batches', () => {
  const cluster = diverged((at) => (at < 30 ? at % 10 : 0));
  cluster.advance(1_000);
  const sizes = cluster.takeEffects('b', 'review-entries').map(({ operations }) => operations.length);
  expect(sizes.toSorted((a, b) => b - a)).toEqual([16, 16, ...Array(9).fill(3), 1]);
  expect(cluster.members.get('c').applied.toSorted()).toEqual(texts.toSorted());
});

test('damage in the log does not hold up the partitions that diverged after it', () => {
  const cluster = diverged((at) => Math.floor(at / 6));
  const { log, effects } = cluster.members.get('a');
  const damagedAt = log.find(({ entry }) => entry.partition === 0 && entry.seq === 2).lsn;
  cluster.damaged = () =>
    effects.findLast((effect) => effect.kind === 'read-log').from <= damagedAt ? 'a bad checksum' : undefined;
  cluster.advance(2_000);
  expect(cluster.members.get('c').applied.toSorted()).toEqual(texts.slice(6).toSorted());
});

test.each([[three], [['b', 'c']]])('a repeated offer does not restart a slow review, with replicas %j', (replicas) => {
  const cluster = diverged(() => 0, replicas, [0, 1]);
  cluster.pause = (_name, { kind }) => kind === 'review-entries';
  cluster.advance(9_000);
  expect(cluster.takeEffects('b', 'review-entries')).toHaveLength(1);
  cluster.release();
  cluster.advance(4_000);
  expect(cluster.members.get('c').applied).toEqual(texts);
  expect(cluster.members.get('a').core.partition(0).entriesSetAside).toBe(0);
});

test.each([
  ['for another epoch', (offer) => ({ ...offer, epoch: 1 }), false],
  ['for an unknown partition', (offer) => ({ ...offer, partition: 9 }), false],
  ['with a wrong checksum', (offer) => ({ ...offer, entries: [{ ...offer.entries[0], checksum: 1 }] }), true],
])('an offer %s is not taken', (_name, change, isReported) => {
  const cluster = diverged(() => 0, three, [0], ['only']);
  cluster.onWire = (_from, _to, bytes) =>
    messageIn(bytes).kind === 'offer' ? encodeMessage(change(messageIn(bytes))) : bytes;
  cluster.advance(1_000);
  expect(cluster.takeEffects('b', 'review-entries')).toEqual([]);
  expect(cluster.takeEffects('b', 'corrupt-entry')).toEqual(
    isReported ? [{ kind: 'corrupt-entry', peer: 'a', partition: 0, epoch: 1, seq: 2 }] : [],
  );
});
