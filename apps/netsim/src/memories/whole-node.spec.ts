import { expect, test } from 'vitest';
import { seeds } from '../../../../test-tier.js';
import { clusterCommandOf, clusterPlanOf } from '../clusters/plan.js';
import { runCluster } from '../clusters/run-cluster.js';
import { memoriesStorm } from './scenarios.js';

test.each(seeds(8))('whole nodes agree with the model through a storm of faults, seed %i @slow', async (seed) => {
  const { report } = await runCluster(clusterPlanOf(memoriesStorm, { seed: String(seed) }));
  expect(
    report.checks.flatMap(({ violations }) => violations),
    clusterCommandOf(report.plan),
  ).toEqual([]);
  expect(report.voidBecause).toEqual([]);
});
