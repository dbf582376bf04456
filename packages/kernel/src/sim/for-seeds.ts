import { EngramError, wrongArgument } from '../errors.js';
import { describeValue } from '../describe-value.js';
import { isError } from '../realms.js';

/**
 * Runs `check` with each seed from `from` to `to`, both included, and stops at the first one that throws. The error
 * names that seed, which is enough to reproduce the failure. Works in a test of any runner:
 *
 * ```ts
 * test('three nodes agree in the end', () =>
 *   forSeeds(1, 100, (seed) => expect(valuesAfterAMinute(seed)).toHaveLength(1)));
 * ```
 */
export function forSeeds(from: number, to: number, check: (seed: number) => void): void {
  if (!Number.isSafeInteger(from) || !Number.isSafeInteger(to) || to < from)
    throw wrongArgument(
      `forSeeds takes the first seed and the last, not ${describeValue(from)} and ${describeValue(to)}`,
    );
  for (let seed = from; seed <= to; seed++) {
    const returned: unknown = checked(seed, check);
    // A rejected promise would be reported only after the test has passed.
    if (typeof (returned as PromiseLike<unknown> | undefined)?.then === 'function')
      throw wrongArgument('what forSeeds checks returns no promise: a simulated world runs to its end within the call');
  }
}

function checked(seed: number, check: (seed: number) => void): unknown {
  try {
    return check(seed);
  } catch (thrown) {
    const what = isError(thrown) ? thrown.message : describeValue(thrown);
    throw new EngramError('assertion_failed', `seed ${seed}: ${what}`, {
      cause: thrown,
      hint: `forSeeds(${seed}, ${seed}, …) runs it alone.`,
      details: { seed },
    });
  }
}
