import { BaseSequencer, type TestSpecification } from 'vitest/node';

const opensStores =
  /\/(packages\/((memory|gossip|replication)\/src\/node|replication\/test|engine|backup|api\/src\/models)|apps\/server)\//;
const fillsBuffers = /\/(swim\/src\/socket-io|cluster\/src\/(open\/(node|protocol)|node\/transport))\//;

/**
 * The order of the quick tier. Large buffers cause full garbage collections, and a real store forks `flock`. Both cost less
 * while the worker's heap is small. Otherwise files run in the order of their paths, because neighbours use the same code.
 */
export class StoresFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const keyOf = ({ moduleId }: TestSpecification): string =>
      `${fillsBuffers.test(moduleId) ? 0 : opensStores.test(moduleId) ? 1 : 2}${moduleId}`;
    return files.toSorted((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1));
  }
}
