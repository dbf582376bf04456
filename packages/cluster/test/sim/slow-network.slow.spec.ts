/** Networks that are slow, silent or cut for a while. A majority that can talk must be able to write soon. */
import { expect, test } from 'vitest';
import { TestCluster } from './test-cluster.js';

test.each(['power', 'pause'] as const)(
  'a write that another node forwards to a primary that fails by %s goes to the next primary',
  async (how) => {
    const cluster = await TestCluster.formed({ seed: 1, nodes: 3, partitions: 1 });
    await cluster.run(3_000);
    const primary = cluster.node(cluster.agreed.table[0]!.primary);
    const other = cluster.nodes.find((node) => node !== primary)!;
    await cluster.sim.settle(other.append('k', Buffer.from('before')));
    if (how === 'power') primary.kill('power');
    else primary.pause(60_000);
    const since = cluster.nowMs;
    await cluster.sim.settle(other.append('k', Buffer.from('after')));
    expect(cluster.nowMs - since).toBeLessThan(5_000);
  },
);

test('all partitions take writes a second after the network is back', async () => {
  const cluster = await TestCluster.formed({ seed: 1, nodes: 3 });
  await cluster.run(3_000);
  cluster.sim.partition(...cluster.nodes.map((node) => [node]));
  await cluster.run(6_500);
  cluster.sim.heal();
  expect(await cluster.until(() => cluster.everyPartitionLeads, 1_000)).toBe(true);
});

test('a message that takes longer than the time-out of a connection arrives, and later writes follow it', async () => {
  const cluster = await TestCluster.formed({ seed: 1, nodes: 3, partitions: 1, preset: 'lan' });
  // Until the leases have their usual length.
  await cluster.run(9_000);
  for (const from of cluster.nodes)
    for (const to of cluster.nodes) if (from !== to) cluster.sim.disturb({ bytesPerSecond: 1_000_000 }, from, to);
  const primary = cluster.node(cluster.agreed.table[0]!.primary);
  // At this rate it takes three seconds to each of the others.
  void cluster.append(primary, 0, ['x'.repeat(3_000_000)], 'quorum');
  let acknowledged = 0;
  for (let at = 0; at < 40; at += 1) {
    const now = cluster.node(cluster.agreed.table[0]!.primary);
    void cluster
      .append(now, 0, [`small ${at}`], 'quorum')
      .then(({ kind }) => void (acknowledged += Number(kind === 'acknowledged')));
    await cluster.run(250);
  }
  await cluster.run(5_000);
  expect(acknowledged).toBeGreaterThan(30);
});
