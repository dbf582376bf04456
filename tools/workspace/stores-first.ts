import { BaseSequencer, type TestSpecification } from 'vitest/node';

const opensStores =
  /\/(packages\/((memory|gossip|replication)\/src\/node|replication\/test|engine|backup|api\/src\/models)|apps\/server)\//;

/**
 * The order of the quick tier. Opening a real store forks `flock` and soon causes a full garbage collection, and both cost less
 * while the worker's heap is small. Otherwise files run in the order of their paths, because neighbours use the same code.
 */
export class StoresFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const keyOf = ({ moduleId }: TestSpecification): string => `${opensStores.test(moduleId) ? 0 : 1}${moduleId}`;
    return files.toSorted((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1));
  }
}
