import { expect, onTestFinished, test, vi } from 'vitest';
import { nightly } from '../../../../../test-tier.js';
import { Receipts } from '../../../src/core/store/receipts.js';
import { Leases } from '../../../src/open/client/leases.js';
import { runClientTrial } from './client-trial.js';

test.each([1, 2, 3, 5318, ...nightly(4, 5, 6)])(
  'the guarantees hold through clients under the faults of seed %i',
  async (seed) => {
    expect((await runClientTrial({ seed })).violations).toEqual([]);
  },
);

test.each([
  [
    'a repeated call runs again',
    () => vi.spyOn(Receipts.prototype, 'once').mockImplementation((_, __, run) => run()),
    /^history: \S+ Illegal/,
  ],
  ['a holder ignores its lease', () => vi.spyOn(Leases.prototype, 'has').mockReturnValue(true), /^locks: two/],
])('the trial notices if %s', async (_, plant, violation) => {
  const bug = plant();
  onTestFinished(() => bug.mockRestore());
  let isCaught = false;
  for (let seed = 3; seed <= 150 && !isCaught; seed += 3)
    isCaught = (await runClientTrial({ seed })).violations.some((text) => violation.test(text));
  expect(isCaught).toBe(true);
});
