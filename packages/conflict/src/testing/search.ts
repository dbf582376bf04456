import * as fc from 'fast-check';
import { BrokenLaw } from './laws.js';
import { run } from './runner.js';

/** Cases, and what must hold for each. `check` throws a `BrokenLaw`. */
export interface Property<Case> {
  readonly cases: fc.Arbitrary<Case>;
  readonly check: (one: Case) => void;
  /** Smaller cases that fast-check may not have reached. */
  readonly smaller?: (one: Case) => Iterable<Case>;
}

/** Two large numbers that must stay close shrink in turns, by a little each time, and would take hours. */
export const shrinksMax = 1_000;

/**
 * Looks for a case that breaks the property. Throws with a shrunk one, and the seed that finds it again.
 *
 * @returns whether `fc.pre` has skipped a case
 */
export function search<Case>(
  { cases, check, smaller }: Property<Case>,
  runs: number,
  seed: number | undefined,
): boolean {
  let hasSkipped = false;
  let failure: { readonly one: Case; readonly error: BrokenLaw } | undefined;
  const holds = (one: Case): boolean => {
    try {
      check(one);
      return true;
    } catch (error) {
      if (failure && fc.PreconditionFailure.isFailure(error)) return true;
      if (!(error instanceof BrokenLaw)) throw error;
      failure = { one, error };
      return false;
    }
  };
  let shrinks = 0;
  let thrown: { readonly error: unknown } | undefined;
  const passes = (one: Case): boolean => {
    try {
      return ((failure ?? thrown) !== undefined && ++shrinks > shrinksMax) || holds(one);
    } catch (error) {
      if (fc.PreconditionFailure.isFailure(error)) {
        hasSkipped = true;
        throw error;
      }
      thrown = { error };
      return false;
    }
  };
  const drawn = run(cases, passes, runs, seed);
  if (failure === undefined) {
    if (thrown === undefined) return hasSkipped;
    throw thrown.error;
  }
  let isSmallest = fc.readConfigureGlobal().endOnFailure === true;
  while (smaller && !isSmallest) isSmallest = [...smaller(failure.one)].every(holds);
  throw withSeed(failure.error, drawn);
}

/** The error that the user gets. */
export function withSeed({ message, cause }: BrokenLaw, seed: number, remark = ''): Error {
  return new Error(`${message}\nRepeat with { seed: ${seed} }.${remark}`, { cause });
}
