import type { TestCluster } from './test-cluster.js';

/** Time without a primary, for each partition and each time that it had none. Looked up every 10 ms. */
export async function gapsWithin(cluster: TestCluster, forMs: number): Promise<readonly number[]> {
  const since = new Map<number, number>();
  const gaps: number[] = [];
  const endsAtMs = cluster.nowMs + forMs;
  const look = (): void => {
    const { map, nowMs } = cluster;
    for (const partition of map?.table.keys() ?? []) {
      const began = since.get(partition);
      if (!cluster.leads(partition, map)) since.set(partition, began ?? nowMs);
      else if (began !== undefined && since.delete(partition)) gaps.push(nowMs - began);
    }
    if (nowMs < endsAtMs) cluster.world.at(nowMs + 10, look);
  };
  look();
  await cluster.run(forMs);
  return gaps;
}
