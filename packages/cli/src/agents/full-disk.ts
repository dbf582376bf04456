/** What an agent does when the disk of its data directory is full. */
import { EngramError } from '@engram/client';
import { diskSpace, isDiskFull } from '@engram/kernel/internal/node';

/** A node releases its reserve to start with less room than this. */
const roomBytesMin = 2 ** 20;

/** Catches the failure of a write that a node can start without. */
export function unlessDiskFull(error: unknown): undefined {
  if (!isDiskFull(error)) throw error;
}

export async function hasNoRoom(dataDirectory: string): Promise<boolean> {
  return (await diskSpace(dataDirectory)).freeBytes < roomBytesMin;
}

/** Another directory would begin an empty memory, so the hint names none. */
export function fullDiskError(dataDirectory: string): EngramError {
  return new EngramError('disk_full', `the memories cannot be opened: the disk of ${dataDirectory} is full`, {
    hint: 'Free some megabytes on that disk, and call again. Delete nothing in that directory.',
    retryable: false,
  });
}
