/**
 * Prints why tests were skipped, and fails the run if one does not say. A test gives its reason with
 * `context.skip(reason)`, or beside `skipIf` and `runIf` with the option `{ meta: { skipReason } }`.
 *
 * On Linux the quick tier fails on any skip. The slow tier fails on a reason that says "is not installed".
 */
import type { Reporter, TestCase, TestModule, TestRunEndReason, Vitest } from 'vitest/node';
import { runsOnlyTagged, slowTag } from './slow-files.js';

export const quickTitles = new RegExp(`^(?![^]*${slowTag.source})`);

export class SkippedReporter implements Reporter {
  #isQuick = false;
  #isFiltered = false;

  onInit({ config }: Vitest): void {
    this.#isQuick = config.testNamePattern?.source === quickTitles.source;
    this.#isFiltered = config.testNamePattern !== undefined && !this.#isQuick;
  }

  onTestRunEnd(modules: readonly TestModule[], _errors: unknown, ending: TestRunEndReason): void {
    let ofOtherTier = 0;
    for (const module of modules) {
      const skipped = [...module.children.allTests('skipped')];
      const titles = this.#titlesOfTier(module);
      const reasons = skipped.filter(({ fullName }) => titles.test(fullName)).map(reasonOf);
      ofOtherTier += skipped.length - reasons.length;
      for (const reason of new Set(reasons)) {
        // A filter and a failed hook skip tests too.
        if (reason === undefined && (this.#isFiltered || ending !== 'passed')) continue;
        const complaint = complaintAbout(reason, process.env['TEST_TIER'], process.platform);
        if (complaint !== undefined) process.exitCode = 1;
        const count = reasons.filter((each) => each === reason).length;
        console.log(
          `skipped: ${count} of ${module.relativeModuleId}: ${[reason, complaint].filter(Boolean).join('. ')}`,
        );
      }
    }
    if (ofOtherTier > 0) console.log(`${ofOtherTier} of the skipped tests belong to the other tier.`);
  }

  #titlesOfTier({ moduleId }: TestModule): RegExp {
    if (this.#isQuick) return quickTitles;
    return runsOnlyTagged(moduleId) ? slowTag : /^/;
  }
}

/** Why a skip fails the run. Undefined if it does not. */
export function complaintAbout(
  reason: string | undefined,
  tier: string | undefined,
  platform: string,
): string | undefined {
  if (reason === undefined) return 'NO REASON IS GIVEN';
  if (tier === 'quick' && platform === 'linux') return 'THE QUICK TIER SKIPS NOTHING: move it to a *.slow.spec.ts';
  if (tier === 'slow' && reason.includes('is not installed'))
    return 'THE FULL TIER NEEDS IT: .ci/install-programs installs it';
  return undefined;
}

function reasonOf(test: TestCase): string | undefined {
  const result = test.result();
  return (result.state === 'skipped' && result.note) || (test.meta() as { skipReason?: string }).skipReason;
}
