import { inspect } from 'node:util';
import { isError } from '@engram/kernel/internal/realms';
import * as fc from 'fast-check';
import { clipped, snapshot, text } from './states.js';

/** The merge under test, and how its states are compared. */
export interface Subject<State> {
  readonly merge: (a: State, b: State) => State;
  readonly equals: (a: State, b: State) => boolean;
  /** Completes the message for two states that are not equal. */
  readonly mismatch: (headline: string, a: State, b: State) => string;
  readonly contains: ((merged: State, part: State) => boolean) | undefined;
}

/** A state, with the name that it has in a story. */
export interface Named<State> {
  readonly state: State;
  readonly name?: string;
}

export type Three<Item> = readonly [Item, Item, Item];

/** Tells a broken law from an error in the definition of the states. */
export class BrokenLaw extends Error {}

/** A law about the first `arity` of three states. `check` throws a `BrokenLaw`. */
export interface Law<State> {
  readonly arity: 1 | 2 | 3;
  readonly check: (states: Three<Named<State>>) => void;
}

/** A state, or the merge of two. */
type Term<State> = Named<State> | readonly [Term<State>, Term<State>];

function formula<State>(term: Term<State>): string {
  return 'state' in term ? (term.name ?? text(term.state)) : `merge(${term.map(formula).join(', ')})`;
}

interface WithDeltas<State> {
  deltaSince(earlier: State): unknown;
  mergeDelta(delta: unknown): State | undefined;
}

function hasDeltas(state: unknown): boolean {
  const { deltaSince, mergeDelta } = (state ?? {}) as Partial<WithDeltas<unknown>>;
  return typeof deltaSince === 'function' && typeof mergeDelta === 'function';
}

/** The laws of a merge, the simplest first. */
export function lawsOf<State>({ merge, equals, mismatch, contains }: Subject<State>): readonly Law<State>[] {
  const valueOf = (term: Term<State>): State =>
    'state' in term ? term.state : merge(valueOf(term[0]), valueOf(term[1]));
  const law = (arity: 1 | 2 | 3, problemOf: (states: Three<Named<State>>) => string | undefined): Law<State> => ({
    arity,
    check: (states) => {
      const problem = attempt(
        () => problemOf(states),
        () => `merge has thrown for ${states.slice(0, arity).map(formula).join(' and ')}`,
      );
      if (problem !== undefined) throw new BrokenLaw(problem);
    },
  });
  const same = (name: string, left: Term<State>, right: Term<State>, harm: string): string | undefined => {
    const [result, expected] = [valueOf(left), valueOf(right)];
    if (equals(result, expected)) return undefined;
    const other = 'state' in right ? '' : `, and ${formula(right)} gives ${text(expected)}`;
    return mismatch(`merge is not ${name}: ${formula(left)} gives ${text(result)}${other}. ${harm}`, result, expected);
  };
  const laws = [
    law(1, ([a]) => same('idempotent', [a, a], a, 'A state that arrives twice would count twice.')),
    law(2, ([a, b]) =>
      same('commutative', [a, b], [b, a], 'Two replicas that merge each other would end up different.'),
    ),
    law(3, ([a, b, c]) =>
      same(
        'associative',
        [[a, b], c],
        [a, [b, c]],
        'Replicas that merge the same states in another order would end up different.',
      ),
    ),
    law(2, ([a, b]) => same('monotone', [[a, b], a], [a, b], 'A replica that hears an old state again would go back.')),
    law(3, ([a, b, c]) => {
      if (!hasDeltas(a.state)) return undefined;
      const after = valueOf([a, b]) as State & WithDeltas<State>;
      const delta = after.deltaSince(a.state);
      const mergedInto = (term: Term<State>): State | undefined =>
        (valueOf(term) as WithDeltas<State>).mergeDelta(delta);
      const story = (term: Term<State>, result: State | undefined): string =>
        `A delta disagrees with the whole state: ${formula(term)}.mergeDelta(${formula([a, b])}.deltaSince(${formula(a)})) gives ${text(result)}`;
      for (const term of [a, [a, c], [a, b]] as const) {
        const [result, expected] = [mergedInto(term), merge(valueOf(term), after)];
        if (result === undefined || !equals(result, expected))
          return mismatch(`${story(term, result)}, and a merge gives ${text(expected)}.`, result as State, expected);
      }
      // A replica that has missed something may refuse the delta, or take a part of it.
      const early = mergedInto(c);
      if (early === undefined || equals(merge(early, after), merge(c.state, after))) return undefined;
      return `${story(c, early)}, which a merge of the whole state does not repair. Return undefined for a delta that comes too early.`;
    }),
  ];
  if (!contains) return laws;
  const dropsNothing = law(2, ([a, b]) => {
    const both = merge(a.state, b.state);
    const lost = [a, b].find((part) => !contains(both, part.state));
    return (
      lost && `merge drops something: ${formula([a, b])} gives ${text(both)}, which lacks a part of ${formula(lost)}.`
    );
  });
  return [...laws, dropsNothing];
}

/** Calls the user's function, which must return a state at once, and leave its arguments as they are. */
export function callPure<State>(name: 'merge' | 'apply', given: readonly Named<State>[], call: () => State): State {
  const before = given.map(({ state }) => snapshot(state));
  const result = attempt(call, () => `${name} has thrown for ${given.map(formula).join(' and ')}`);
  if (result instanceof Promise) {
    result.catch(() => undefined);
    throw new BrokenLaw(
      `${name} returns a promise. It must return the state itself. To test async code, use converges.`,
    );
  }
  const changed = given.findIndex(({ state }, index) => snapshot(state) !== before[index]);
  if (changed < 0) return result;
  throw changedArgument(name, given[changed]!);
}

/** The error for a state that was changed in place. */
export function changedArgument<State>(by: 'merge' | 'apply', { state, name }: Named<State>): BrokenLaw {
  return new BrokenLaw(
    `${by} changes its arguments: ${name} became ${text(state)}. Return a new state. To test replicas that change in place, use converges.`,
  );
}

/** Runs the user's code. Its error becomes a broken law that begins with `context`. */
export function attempt<Result>(run: () => Result, context: () => string): Result {
  try {
    return run();
  } catch (error) {
    throw blamed(error, context());
  }
}

/** An error of the user's code as a broken law. That of `fc.pre` is no failure, and stays as it is. */
export function blamed(error: unknown, context: string): Error {
  if (fc.PreconditionFailure.isFailure(error)) return error;
  return new BrokenLaw(`${context}: ${clipped(isError(error) ? error.message : inspect(error), 500)}`, {
    cause: error,
  });
}

/** The error with the steps that led to it. */
export function withStory({ message, cause }: BrokenLaw, lines: readonly string[]): BrokenLaw {
  return new BrokenLaw([message, ...lines].join('\n  '), { cause });
}
