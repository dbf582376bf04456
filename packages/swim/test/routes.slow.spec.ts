import { expect, test } from 'vitest';
import { routeTrial } from './route-trial.js';

const seeds = Array.from({ length: Number(process.env['ROUTE_SEEDS'] ?? 16) }, (_, index) => index + 1);

/** With this seed, a node keeps declaring a member dead that the others revive. */
const flapping = 391;

test.each([...new Set([...seeds, flapping])])(
  'calls keep their guarantees while routes fail and come back, seed %i',
  async (seed) => {
    expect(await routeTrial(seed)).toEqual([]);
  },
);
