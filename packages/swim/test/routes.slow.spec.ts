import { expect, test } from 'vitest';
import { routeTrial } from './route-trial.js';

const seeds = Array.from({ length: Number(process.env['ROUTE_SEEDS'] ?? 16) }, (_, index) => index + 1);

test.each(seeds)('calls keep their guarantees while routes fail and come back, seed %i', async (seed) => {
  expect(await routeTrial(seed)).toEqual([]);
});
