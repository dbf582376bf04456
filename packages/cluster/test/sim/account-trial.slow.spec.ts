import { expect, test } from 'vitest';
import { runAccountTrial } from './account-trial.js';

test.each([1])('an account never overdraws under a lock: seed %i', async (seed) => {
  const { violations, voidBecause, facts } = await runAccountTrial({ seed });
  expect([...violations, ...voidBecause]).toEqual([]);
  expect(facts?.['reads without a replica']).toBeGreaterThan(0);
});
