import type { LogReplay } from '@engram/replication/internal/core';
import type { ReplicaEnd } from './partition-plan.js';

/** The positions that the replicas of a stopped node would report in a failover, by partition. */
export function storedEnds({ replicas }: LogReplay): ReadonlyMap<number, ReplicaEnd> {
  return new Map(
    Array.from(replicas, ([partition, { electableLog, promisedEpoch, isStale }]) => [
      partition,
      { ...electableLog.end, promised: promisedEpoch, ...(isStale && { isStale }) },
    ]),
  );
}
