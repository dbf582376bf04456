import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { runsOnlyTagged, slowTag } from './slow-files.js';

/** These short files take two thirds of the simulations' time. */
const long = /(-trial|whole-node|room-to-forget|contention|rolling-deploy)\.slow\.spec\.ts$/;

/**
 * Leaves out the tests that the quick tier has run, and starts the long trials first. In a fresh clone Vitest starts the largest
 * files first, and would end with a long trial on one core.
 */
export class SlowSequencer extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number => (long.test(moduleId) ? 0 : 1);
    const sorted = (await super.sort(files)).sort((one, other) => rank(one) - rank(other));
    const isFiltered = this.ctx.config.testNamePattern !== undefined;
    return isFiltered ? sorted : sorted.map(withoutQuickTests);
  }
}

function withoutQuickTests(file: TestSpecification): TestSpecification {
  if (!runsOnlyTagged(file.moduleId)) return file;
  // Vitest accepts only the objects that it has passed in.
  return Object.assign(file, { testNamePattern: slowTag });
}
