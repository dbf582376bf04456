/** Networks that are slow, silent or cut for a while. A majority that can talk must be able to write soon. */
import { beforeAll, describe, expect, test } from 'vitest';
import { seeds } from '../../../../tools/testing/test-tier.js';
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

describe.each(seeds(1, 3, 43))('a write that takes longer to send than a connection may be silent, seed %i', (seed) => {
  const bytesPerSecond = 1_000_000;
  const large = 'x'.repeat(3_000_000);
  const transferMs = (1_000 * large.length) / bytesPerSecond;
  let cluster;
  /** When each small write behind it was sent, and its result. */
  const smallWrites = [];

  // The large write also holds up the primary's heartbeats, so another node may take over. That node then receives the write from its
  // predecessor, and sends it to its own followers. So each primary keeps the links busy for two transfers at most.
  const busyMs = () => cluster.agreed.table[0].epoch * 2 * transferMs;

  beforeAll(async () => {
    cluster = await TestCluster.formed({ seed, nodes: 3, partitions: 1, preset: 'lan' });
    // Until the leases have their usual length.
    await cluster.run(9_000);
    for (const from of cluster.nodes)
      for (const to of cluster.nodes) if (from !== to) cluster.sim.disturb({ bytesPerSecond }, from, to);
    const append = (name) => cluster.append(cluster.node(cluster.agreed.table[0].primary), 0, [name], 'quorum');
    void append(large);
    // Long enough for every node to be the primary in turn, and for a quiet time after that.
    const untilMs = (cluster.nodes.length + 1) * 2 * transferMs;
    for (let sentMs = 0; sentMs < untilMs; sentMs += 250) {
      const write = { sentMs, result: 'pending' };
      smallWrites.push(write);
      void append(`small ${sentMs}`).then(({ kind }) => {
        write.result = kind;
      });
      await cluster.run(250);
    }
  });

  test('reaches every replica', () => {
    expect(cluster.isOnEveryReplica(0, large)).toBe(true);
  });

  test('does not make the nodes take over from each other without end', () => {
    expect(cluster.agreed.table[0].epoch).toBeLessThanOrEqual(cluster.nodes.length);
  });

  test('holds up other writes only while the links carry it', () => {
    const later = smallWrites.filter(({ sentMs }) => sentMs >= busyMs());
    expect(new Set(later.map(({ result }) => result))).toEqual(new Set(['acknowledged']));
  });
});
