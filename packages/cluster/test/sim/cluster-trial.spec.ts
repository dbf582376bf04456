import { expect, test } from 'vitest';
import { seeds } from '../../../../tools/testing/test-tier.js';
import { runTrial } from './cluster-trial.js';

test.each(seeds(1))('a cluster keeps every guarantee under all kinds of faults, seed %i', async (seed) => {
  const report = await runTrial({ seed });
  expect(report.violations, `npm run sweep -w @engram/cluster -- --seeds ${seed} --transcript 400`).toEqual([]);
  expect(report.void).toBeUndefined();
});
