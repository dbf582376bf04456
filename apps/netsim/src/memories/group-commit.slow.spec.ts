/** Many writers at once, so that their entries share the syncs of the logs. */
import type { MemoryId, SpaceId } from '@engram/kernel';
import { expect, test } from 'vitest';
import { MemoryCluster } from './cluster.js';

test('writes that were acknowledged in groups survive a power cut of all nodes', async () => {
  const cluster = new MemoryCluster({ seed: 1, nodes: 3, partitions: 6 });
  expect(await cluster.run(30_000, () => cluster.isReady)).toBe(true);
  await cluster.run(1_000);

  const acknowledged: { readonly space: SpaceId; readonly id: MemoryId }[] = [];
  let isOver = false;
  const write = async (writer: number): Promise<void> => {
    const through = cluster.running[writer % 3]!;
    for (let n = 0; !isOver; n++) {
      const drafts = Array.from({ length: 1 + (writer % 2) * 2 }, (_, item) => ({
        space: `space-${(writer + n + item) % 8}` as SpaceId,
        id: `m${writer}-${n}-${item}` as MemoryId,
        content: 'tea',
        tags: [],
      }));
      const results = await through.request(3_000, (memory) => memory.storeBatch(drafts, { ack: 'quorum' }), {});
      for (const result of results) if (result.outcome === 'stored') acknowledged.push(result.memory);
    }
  };
  for (let writer = 0; writer < 12; writer++) void write(writer).catch(() => undefined);
  expect(await cluster.run(10_000, () => acknowledged.length >= 100)).toBe(true);
  isOver = true;
  for (const machine of cluster.machines) machine.kill('power');
  for (const machine of cluster.machines) machine.restart();

  const leadsAll = () =>
    cluster.map?.table.every((_, at) => cluster.running.some(({ node }) => node?.replicated!.leads(at)));
  expect(await cluster.run(30_000, () => cluster.isReady && leadsAll() === true)).toBe(true);
  await cluster.run(1_000);
  const found = await cluster.settle(
    cluster.running[0]!.request(
      3_000,
      (memory) => Promise.all(acknowledged.map(async ({ space, id }) => (await memory.get(space, id)).id)),
      {},
    ),
  );
  expect(found).toEqual(acknowledged.map(({ id }) => id));
});
