import { expect, test } from 'vitest';
import { Cluster } from '../../src/testing/simulate-cluster.js';
import { Payloads } from './payload-cluster.js';

/** A follower has lost its disk. Its snapshot takes seconds, and the log retains much less. */
async function duringSnapshot() {
  const cluster = new Cluster(
    { seed: 1, stateMachine: () => new Payloads(), transcriptLines: 0, node: { policies: { partitions: 1 } } },
    {
      log: { segmentBytesMax: 4_096, groupBytesMax: 2_048, entryBytesMax: 1_536, retainBytes: 0, layOutBytes: 0 },
      replication: { appendBytes: 1_500, ringEntries: 2, snapshotBytesPerSecond: 2_000, snapshotChunkBytes: 1_000 },
      checkpointEveryMs: 200,
    },
  );
  await cluster.run(20_000);
  const primary = cluster.nodes.find(({ node }) => node!.driver.leads(0))!;
  const follower = cluster.nodes.find((node) => node !== primary)!;
  let written = 0;
  async function write(count: number): Promise<void> {
    for (const end = written + count; written < end; written++) {
      await cluster.settle(primary.within((node) => node.append('key', Buffer.alloc(1_000, written % 12))));
      await cluster.run(200);
    }
  }
  const snapshots = () => follower.node!.driver.core!.replicationCounters()!.snapshotsReceived;
  const segments = async () => (await primary.disk.list('/data/wal')).filter((name) => name.endsWith('.wal')).length;
  await write(12);
  follower.restart('empty');
  expect(await cluster.run(120_000, () => follower.node !== undefined && follower.state.hashes.size === 1)).toBe(true);
  await write(12);
  return { cluster, primary, follower, write, snapshots, segments };
}

test('one snapshot is enough while writes continue, and the log then shrinks', async () => {
  const { write, snapshots, segments } = await duringSnapshot();
  await write(60);
  expect(snapshots()).toBe(1);
  expect(await segments()).toBeLessThan(3);
});

test('the log is not kept for a snapshot whose stream is lost', async () => {
  const { follower, write, segments } = await duringSnapshot();
  expect(await segments()).toBeGreaterThan(3);
  follower.kill();
  await write(30);
  expect(await segments()).toBeLessThan(3);
});

test('the log is not kept for a snapshot on a full disk', async () => {
  const { cluster, primary, write, segments } = await duringSnapshot();
  expect(await segments()).toBeGreaterThan(3);
  primary.diskIsFull = true;
  await write(1).catch(() => undefined);
  await cluster.run(500);
  expect(await segments()).toBeLessThan(3);
});
