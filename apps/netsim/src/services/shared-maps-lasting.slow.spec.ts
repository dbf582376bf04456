import { expect, test, vi } from 'vitest';
import { seeds } from '../../../../tools/testing/test-tier.js';
import { lastingMapsTrial } from '../../test/lasting-maps-trial.js';

test.each(seeds(1, 2, 3, 4))('writes spread while one machine half fails: seed %i', async (seed) => {
  using _warnings = vi.spyOn(process, 'emitWarning').mockReturnValue();
  expect((await lastingMapsTrial(seed)).violations).toEqual([]);
});
