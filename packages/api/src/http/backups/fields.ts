import type { BackupStatus, RestoreState } from '@engram/backup/node';
import type { Static } from 'typebox';
import type * as schemas from '@engram/contract/schemas/backups';

export function backupFields(status: BackupStatus): Static<typeof schemas.Backup> {
  const { id, state, description, startedAt, takenAt, bytes, partitionsDone, partitions, error } = status;
  return {
    snapshot_id: id,
    status: state,
    description,
    started_at: startedAt,
    ...(takenAt !== undefined && { taken_at: takenAt }),
    timestamp: Date.parse(takenAt ?? startedAt) / 1_000,
    bytes,
    partitions_done: partitionsDone,
    partitions,
    ...(error !== undefined && { error }),
  };
}

export function restoreFields({ backup, partsDone, isDone }: RestoreState): Static<typeof schemas.Restore> {
  return { snapshot_id: backup, status: isDone ? 'complete' : 'running', parts_done: partsDone };
}
