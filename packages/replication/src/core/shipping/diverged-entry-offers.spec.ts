import { expect, test } from 'vitest';
import { CoreCluster, entryOf, messageIn } from '../../../test/core-cluster.js';

const three = ['a', 'b', 'c'];

test.each([
  ['stays a replica', three],
  ['is no replica any more', ['b', 'c']],
])('a deposed primary that %s reads its log once at a time, however many partitions diverged', (_, replicas) => {
  const cluster = new CoreCluster(three, { options: { batchEntries: 16 } });
  const partitions = [...Array(30).keys()];
  for (const partition of partitions) cluster.lead(entryOf(1, 'a', three, partition));
  cluster.advance(1_000);
  cluster.onWire = (from, _to, bytes) => (from === 'a' && messageIn(bytes).kind === 'entries' ? undefined : bytes);
  const texts = Array.from({ length: 120 }, (_text, at) => `${at}`);
  for (const [at, text] of texts.entries()) cluster.append('a', at + 1, text, 'local', at % 30);
  for (const partition of partitions) cluster.lead(entryOf(2, 'b', replicas, partition));
  cluster.onWire = (_from, _to, bytes) => bytes;

  let reads = 0;
  cluster.pause = (name, { kind }) => name === 'a' && kind === 'read-log' && ++reads > 0;
  cluster.advance(6_000);
  expect(reads).toBe(1);

  cluster.release();
  cluster.advance(4_000);
  expect(cluster.members.get('c').applied.toSorted()).toEqual(texts.toSorted());
  expect(partitions.filter((each) => cluster.members.get('a').core.partition(each).entriesSetAside > 0)).toEqual([]);
});
