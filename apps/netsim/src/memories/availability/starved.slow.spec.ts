import { expect, test } from 'vitest';
import { seeds } from '../../../../../tools/testing/test-tier.js';
import { MemoryCluster } from '../cluster.js';

test('nodes that run for a moment in each second or so form a cluster and become ready', async () => {
  const cluster = new MemoryCluster({ seed: seeds(1)[0]!, nodes: 3, partitions: 3 });
  const random = cluster.world.random('pauses');
  for (const machine of cluster.machines) {
    const starve = (): void => {
      const pauseMs = 900 + random.below(600);
      machine.pause(pauseMs);
      cluster.world.at(cluster.nowMs + pauseMs + 5, starve);
    };
    cluster.world.at(310, starve);
  }
  const isReady = (): boolean => cluster.running.filter((process) => process.saysReady()).length === 3;
  expect(await cluster.run(180_000, isReady), cluster.described()).toBe(true);
});

test('nodes whose syncs take longer than the pause between two proposals agree on a cluster', async () => {
  const cluster = new MemoryCluster({ seed: seeds(1)[0]!, nodes: 3, partitions: 3 });
  for (const machine of cluster.machines) machine.diskSyncMs = 1_500;
  const hasAgreed = (): boolean => cluster.running.some(({ node }) => node!.membership.formation()?.state === 'joined');
  expect(await cluster.run(600_000, hasAgreed), cluster.described()).toBe(true);
});

test.each([
  [2_500, 5, ...seeds(2)],
  [6_000, 100, ...seeds(3)],
])(
  'nodes that stall for %i ms after every %i ms form a cluster, and lead once that ends',
  async (stallMs, runMs, seed) => {
    const cluster = new MemoryCluster({ seed, nodes: 3, partitions: 3 });
    const random = cluster.world.random('pauses');
    let isStarved = true;
    for (const machine of cluster.machines) {
      const starve = (): void => {
        const pauseMs = machine.process ? 0.8 * stallMs + random.below(0.4 * stallMs) : 0;
        machine.pause(pauseMs);
        cluster.world.at(cluster.nowMs + pauseMs + runMs, () => isStarved && starve());
      };
      starve();
    }
    const hasFormed = (): boolean =>
      cluster.running.length === 3 &&
      cluster.running.every(
        ({ node }) =>
          node!.replicated!.map()?.voters.length === 3 &&
          node!.replicated!.replication()?.peers.every(({ connected }) => connected),
      );
    expect(await cluster.run(200 * stallMs, hasFormed), cluster.described()).toBe(true);
    isStarved = false;
    expect(await cluster.run(2 * stallMs + 5_000, () => cluster.isReady), cluster.described()).toBe(true);
  },
);

test('a drain ends although every sync outlasts the usual timeout of a handover', async () => {
  const cluster = new MemoryCluster({ seed: seeds(1)[0]!, nodes: 3, partitions: 3 });
  await cluster.run(2_000);
  const { engine, replicated } = cluster.running[0]!.node!;
  await cluster.settle(
    replicated!.execute({ kind: 'drain', node: engine.nodeId }).then(() => {
      for (const machine of cluster.machines) machine.diskSyncMs = 5_000;
    }),
  );
  const isDrained = (): boolean => cluster.map!.table.every(({ primary }) => primary !== engine.nodeId);
  expect(await cluster.run(600_000, isDrained), cluster.described()).toBe(true);
});
