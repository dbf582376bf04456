/**
 * Finds the mutants that some tests notice. One run that passes clears all the mutants that were active in it and that it reached,
 * so a survivor does not cost a run of its own for each test. A mutant counts as noticed only if it fails the tests alone.
 */
export interface Run {
  /** The test that failed, and why. */
  readonly failure?: string;
  readonly testId?: string;
  /** The active mutants whose code ran. */
  readonly reached: readonly number[];
}

/** The tests fail without any mutant, so their failures say nothing. */
export class BrokenTests extends Error {
  readonly testId: string | undefined;

  constructor({ failure, testId }: Run) {
    super(failure);
    this.testId = testId;
  }
}

/** Yields each noticed mutant with its failure. `chance` estimates whether a mutant will be noticed, and only saves runs. */
export async function* search(
  mutants: readonly number[],
  run: (active: readonly number[]) => Promise<Run>,
  chance: (mutant: number) => number,
): AsyncGenerator<readonly [number, string]> {
  const total = (group: readonly number[]): number => group.reduce((sum, mutant) => sum + chance(mutant), 0);
  const halves = (group: readonly number[]): (readonly number[])[] => {
    let [at, left] = [1, total(group) / 2 - chance(group[0]!)];
    while (at < group.length - 1 && left > 0) left -= chance(group[at++]!);
    return [group.slice(at), group.slice(0, at)];
  };

  const groups: (readonly number[])[] = [[...mutants].sort((a, b) => chance(b) - chance(a))];
  for (let group = groups.pop(); group !== undefined; group = groups.pop()) {
    if (group.length === 0) continue;
    if (group.length > 1 && total(group) > 0.7) {
      groups.push(...halves(group));
      continue;
    }
    const outcome = await run(group);
    const reached = group.filter((mutant) => outcome.reached.includes(mutant));
    // One mutant can keep the tests from reaching another.
    const hidden = group.filter((mutant) => !outcome.reached.includes(mutant));
    if (outcome.failure === undefined) {
      if (reached.length > 0) groups.push(hidden);
    } else if (group.length > 1) {
      if (reached.length === 0) groups.push(...halves(group));
      else groups.push(hidden, ...halves(reached));
    } else {
      const control = await run([]);
      if (control.failure !== undefined) throw new BrokenTests(control);
      const { failure } = await run(group);
      if (failure !== undefined) yield [group[0]!, failure];
    }
  }
}
