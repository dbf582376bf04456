import { expect, test } from 'vitest';
import { someOf } from '../../../../tools/testing/test-tier.js';
import { TestCluster } from './test-cluster.js';

test.for(someOf([21_000, 45_000]))('moves go on soon after the disk of their target has hung for %i ms', async (ms) => {
  const cluster = await TestCluster.formed({ seed: 1, nodes: 3, partitions: 4, stabilizationMs: 500 });
  const target = cluster.join();
  expect(await cluster.sim.run(30_000, () => cluster.agreed.table.some(({ moving }) => moving), 0)).toBe(true);
  target.hangDisk(ms);
  await cluster.run(ms);
  expect(cluster.driver('n1').stalledTargets().has(target.id)).toBe(true);
  const curedAtMs = cluster.nowMs;
  await cluster.until(() => cluster.agreed.table.some(({ followers }) => followers.includes(target.id)), 90_000);
  expect(cluster.nowMs - curedAtMs).toBeLessThan(ms / 4);
});
