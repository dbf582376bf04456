import type { MemoryId, SpaceId } from '@engram/kernel';
import type { Lsn, WriteAheadLog } from '@engram/replication';
import type { CommitLog } from '../engine/commit-log.js';
import { operationOf } from '../engine/replay.js';

/** Whether the log has a store of this id that no quorum is known to have. Another memory may have taken the id elsewhere. */
export async function isInLogTail(
  log: Pick<WriteAheadLog, 'read' | 'status'>,
  commitLog: Pick<CommitLog, 'progress' | 'retainFrom'>,
  { partition, space, id }: { readonly partition: number; readonly space: SpaceId; readonly id: MemoryId },
): Promise<boolean> {
  const progress = commitLog.progress?.(partition);
  const confirmed = progress === undefined || progress.hasDiverged ? 0 : progress.reached.quorum;
  if (progress?.hasDiverged === false && confirmed >= progress.position.seq) return false;
  const from = Math.max((await commitLog.retainFrom()) ?? 0, log.status().firstLsn);
  if (from >= log.status().nextLsn) return false;
  for await (const { entry } of log.read(from as Lsn)) {
    const operation = entry.partition === partition && entry.seq > confirmed ? operationOf(entry) : undefined;
    if (operation?.kind === 'store' && operation.memory.id === id && operation.memory.space === space) return true;
  }
  return false;
}
