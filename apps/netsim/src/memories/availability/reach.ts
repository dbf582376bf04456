import type { MemoryCluster } from '../cluster.js';

/** @throws Error if that does not happen within two minutes */
export async function reach(cluster: MemoryCluster, what: string, isSo: () => boolean): Promise<void> {
  if (!(await cluster.run(120_000, isSo))) throw new Error(`Expected that ${what}: ${cluster.described()}`);
}
