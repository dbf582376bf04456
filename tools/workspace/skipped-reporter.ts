/**
 * Prints why tests were skipped, and fails the run if one does not say. A test gives its reason with
 * `context.skip(reason)`, or beside `skipIf` and `runIf` with the option `{ meta: { skipReason } }`.
 */
import type { Reporter, TestCase, TestModule, TestRunEndReason, Vitest } from 'vitest/node';

export class SkippedReporter implements Reporter {
  #isFiltered = false;

  onInit({ config }: Vitest): void {
    this.#isFiltered = config.testNamePattern !== undefined;
  }

  onTestRunEnd(modules: readonly TestModule[], _errors: unknown, ending: TestRunEndReason): void {
    for (const module of modules) {
      const reasons = [...module.children.allTests('skipped')].map(reasonOf);
      for (const reason of new Set(reasons)) {
        // A filter and a failed hook skip tests too.
        if (reason === undefined && (this.#isFiltered || ending !== 'passed')) continue;
        if (reason === undefined) process.exitCode = 1;
        const count = reasons.filter((each) => each === reason).length;
        console.log(`skipped: ${count} of ${module.relativeModuleId}: ${reason ?? 'NO REASON IS GIVEN'}`);
      }
    }
  }
}

function reasonOf(test: TestCase): string | undefined {
  const result = test.result();
  return (result.state === 'skipped' && result.note) || (test.meta() as { skipReason?: string }).skipReason;
}
