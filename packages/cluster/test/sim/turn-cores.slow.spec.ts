import { expect, onTestFinished, test } from 'vitest';
import { Turns } from '../../src/core/turns/turns.js';
import { patched } from '../../src/testing/patched.js';
import { runTurnCores } from './turn-cores.js';

function firstViolation(seeds: number): string | undefined {
  for (let seed = 1; seed <= seeds; seed++) {
    const [violation] = runTurnCores(seed).violations;
    if (violation !== undefined) return violation;
  }
  return undefined;
}

test('no two cores have a turn at once under faults', () => {
  expect(firstViolation(6)).toBeUndefined();
});

test('the trial finds a successor that does not wait for the lease of a deposed node', () => {
  onTestFinished(patched(Turns.prototype, 'haveStopped', () => () => true));
  expect(firstViolation(20)).toMatch(/was at work/);
});

test('the trial finds a turn that only a timer ends', () => {
  onTestFinished(
    patched(
      Turns.prototype,
      'has',
      (right) =>
        function (this: Turns, name, token) {
          return right.call(this, name, token, 0 as never);
        },
    ),
  );
  expect(firstViolation(20)).toMatch(/was at work/);
});
