import type { MemoryId, SpaceId } from '@engram/kernel';
import { expect, test } from 'vitest';
import { MemoryCluster } from './cluster.js';

test('in a ring of five, where each node reaches two neighbours, the map comes to rest and every primary takes writes', async () => {
  const cluster = new MemoryCluster({ seed: 1, nodes: 5, partitions: 20 });
  expect(await cluster.run(60_000, () => cluster.isReady && cluster.map!.voters.length === 5)).toBe(true);
  await cluster.run(3_000);
  const ids = cluster.machines.map(({ id }) => id);
  cluster.world.network.partition(ids.map((id, at) => [id, ids[(at + 1) % ids.length]!]));
  await cluster.run(18_000);
  const { version, table } = cluster.map!;
  await cluster.run(5_000);
  expect(cluster.map!.version).toBe(version);

  const refusals = Array.from({ length: 40 }, (_, at) => {
    const space = `team-${at}` as SpaceId;
    const { primary, followers } = table[cluster.running[0]!.node!.replicated!.partitionOf(space)]!;
    return cluster.running
      .find(({ id }) => id === primary)!
      .request(5_000, (operations) => operations.store({ space, id: 'one' as MemoryId, content: 'one', tags: [] }))
      .then(
        () => [],
        (error: Error) => [`${space} at ${primary} with ${followers.join()}: ${error.message}`],
      );
  });
  expect((await cluster.settle(Promise.all(refusals))).flat()).toEqual([]);
});
