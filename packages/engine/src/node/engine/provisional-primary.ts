/**
 * A primary that was promoted without a majority may lack acknowledged policies, decisions and deletions. They apply when their
 * replicas return, so until then it neither acts on the ones that it has nor accepts later ones.
 */
import { EngramError, type SpaceId } from '@engram/kernel';
import type { CommitLog } from './commit-log.js';

type Progress = Pick<CommitLog, 'progress'>;

const remedy = 'Bring the missing replicas back, or decommission their nodes; `engram status` names them.';

export function isProvisional(log: Progress, partition: number): boolean {
  return log.progress?.(partition)?.isProvisional === true;
}

/** @throws EngramError `unavailable` */
export function checkNotProvisional(log: Progress, partition: number, space: SpaceId): void {
  if (!isProvisional(log, partition)) return;
  throw new EngramError(
    'unavailable',
    `The primary of space ${space} took over without a majority of the replicas, and may lack acknowledged writes.`,
    { hint: `Nothing was changed. ${remedy}`, details: { space, retryAfterMs: 500 } },
  );
}

export function provisionalWarning(log: Progress | undefined, partitions: readonly number[]): string | undefined {
  const count = partitions.filter((partition) => {
    const progress = log?.progress?.(partition);
    return progress?.isProvisional === true && progress.primaryIn !== undefined;
  }).length;
  if (count === 0) return undefined;
  const what = count === 1 ? '1 partition' : `${count} partitions`;
  return `this node took over ${what} without a majority of the replicas and may lack acknowledged writes, so nothing expires there and no policy can change. ${remedy}`;
}
