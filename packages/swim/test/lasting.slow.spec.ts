import { expect, test } from 'vitest';
import { seeds } from '../../../tools/testing/test-tier.js';
import { lastingTrial } from './lasting-trial.js';

test.each(seeds(1, 2, 3, 4, 5, 6))('the others serve while one member half fails: seed %i', async (seed) => {
  expect((await lastingTrial(seed)).violations).toEqual([]);
});
