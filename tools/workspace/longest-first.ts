import { BaseSequencer, type TestSpecification } from 'vitest/node';

/** These short files take two thirds of the simulations' time. */
const long = /(-trial|whole-node|room-to-forget|contention|rolling-deploy)\.slow\.spec\.ts$/;

/** In a fresh clone Vitest starts the largest files first, and would end with a long trial on one core. */
export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number => (long.test(moduleId) ? 0 : 1);
    return (await super.sort(files)).sort((one, other) => rank(one) - rank(other));
  }
}
