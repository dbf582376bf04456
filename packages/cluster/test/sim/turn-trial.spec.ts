import { expect, onTestFinished, test } from 'vitest';
import { Turns } from '../../src/core/turns/turns.js';
import { patched } from '../../src/testing/patched.js';
import { runTurnTrial } from './turn-trial.js';

test.each([{ seed: 2 }, { seed: 3, isExternal: true }])('no two turns overlap under faults: %o', async (options) => {
  const { violations, voidBecause, facts } = await runTurnTrial(options);
  expect([...violations, ...voidBecause]).toEqual([]);
  expect(facts?.['turns']).toBeGreaterThan(5);
});

test('the trial finds a successor that does not wait for the lease of a deposed node', async () => {
  onTestFinished(patched(Turns.prototype, 'haveStopped', () => () => true));
  const violations: string[] = [];
  for (let seed = 2; seed <= 20 && violations.length === 0; seed += 2)
    violations.push(...(await runTurnTrial({ seed })).violations);
  expect(violations[0]).toMatch(/was at work/);
});
