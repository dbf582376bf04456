import { expect, test } from 'vitest';
import { TestCluster } from './test-cluster.js';

test('a node keeps its first leases through a stall of a second, and takes short ones later', async () => {
  const cluster = new TestCluster({ seed: 1, nodes: 3, syncMs: 100 });
  expect(await cluster.until(() => cluster.everyPartitionLeads, 60_000)).toBe(true);
  const losses = [];
  for (const { id, node } of cluster.nodes) node.on('lease-changed', ({ isHeld }) => isHeld || losses.push(id));

  cluster.node('n1').pause(1_000);
  await cluster.run(8_000);
  expect(losses).toEqual([]);

  cluster.node('n2').pause(1_000);
  await cluster.run(2_000);
  expect(losses).toEqual(['n2']);
});
