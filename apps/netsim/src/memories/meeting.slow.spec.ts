/** How nodes find each other and keep counting each other, in simulated time. */
import { expect, test } from 'vitest';
import { MemoryCluster } from './cluster.js';

test.each([1_000, 7_000, 60_000])(
  'nodes that start %i ms before their only seed meet it within two seconds',
  async (ms) => {
    const cluster = new MemoryCluster({ seed: ms, nodes: 3, partitions: 4 });
    const seed = cluster.machines[0]!;
    (seed.settings.seeds as string[]).fill(seed.swimAddress);
    await cluster.run(1_000, () => cluster.machines.every(({ isAlive }) => isAlive));
    for (const machine of cluster.machines) machine.kill();
    for (const machine of cluster.machines.slice(1)) machine.restart('empty');
    await cluster.run(ms);
    expect(cluster.running.map(({ node }) => node!.membership.nodes().length)).toEqual([1, 1]);
    seed.restart('empty');
    expect(await cluster.run(2_000, () => seed.process?.node?.membership.nodes().length === 3)).toBe(true);
  },
);

test('a node stays alive for the others while they pull its new metadata', async () => {
  const cluster = new MemoryCluster({ seed: 1, nodes: 3, partitions: 4 });
  expect(await cluster.run(30_000, () => cluster.isReady)).toBe(true);
  await cluster.run(2_000);
  const [changing, ...others] = cluster.running.map(({ node }) => node!);
  const { swim } = changing!.cluster!.peers;
  void swim.setMetadata({ ...swim.self.metadata!, version: 'another' });
  const isMissed = (): boolean => others.some(({ replicated }) => !replicated!.isAlive(swim.name));
  expect(await cluster.run(2_000, isMissed, 5)).toBe(false);
  expect(others.map(({ membership }) => membership.node(swim.name)?.services?.version)).toEqual(['another', 'another']);
});
