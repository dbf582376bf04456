/**
 * Replicas are filled from the entries of their partition. Entries that a single node wrote with another number of partitions would
 * reach the wrong replicas or none, and their spaces would be lost once a partition moves. That number is not stored, so the
 * data is compared with the present one.
 */
import { EngramError, type SpaceId } from '@engram/kernel';
import { spaceOfOperation } from '@engram/memory/internal/node';
import type { CommitLogContext } from './commit-log.js';
import { operationOf } from './replay.js';

/** For a node that has never replicated. @throws EngramError `invalid_config` if no cluster may form around its data */
export async function checkPartitionCount(
  parts: CommitLogContext,
  count: number,
  partitionOf: (space: SpaceId) => number,
  dataDirectory: string,
): Promise<void> {
  if (fitsStore(parts, count) && (await fitsLog(parts, partitionOf))) return;
  throw new EngramError(
    'invalid_config',
    `The data in ${dataDirectory} was written with another cluster.placement.partitions than ${count}, so a cluster would lose spaces.`,
    {
      hint: 'Set it to the value that this node had while it ran alone, 1024 by default. To use another, or if it has had several, start it with cluster.enabled = false, run `engram export`, and import that into a new cluster.',
    },
  );
}

/** On a single node, each memory took an entry of its partition. */
function fitsStore({ state }: CommitLogContext, count: number): boolean {
  const positions = state.storage.positions();
  if ([...positions.keys()].some((partition) => partition >= count)) return false;
  const memories = state.memoriesByPartition();
  for (let partition = 0; partition < count; partition++) {
    const entriesMin = memories.get(partition) || (state.contents.digest(partition) === 0 ? 0 : 1);
    if ((positions.get(partition)?.seq ?? 0) < entriesMin) return false;
  }
  return true;
}

async function fitsLog({ log }: CommitLogContext, partitionOf: (space: SpaceId) => number): Promise<boolean> {
  for await (const { entry } of log.read(log.recovery.firstLsn)) {
    const operation = operationOf(entry);
    if (operation && partitionOf(spaceOfOperation(operation)) !== entry.partition) return false;
  }
  return true;
}
