import { isOutOfMemory } from '@engram/kernel/internal/node';
import type { StoreStatus } from '@engram/memory';
import type { LogStatus } from '@engram/replication';
import type { EngineHealth } from './engine-types.js';

/**
 * A `failed` node acknowledges no writes until a restart. A `degraded` node refuses them until the disk or the RAM
 * has room again. Both serve reads.
 */
export function healthOf(
  log: LogStatus,
  store: StoreStatus,
  failure: string | undefined,
  held?: string,
  damaged?: string,
  fullRam?: string,
  fullDisk?: string,
): EngineHealth {
  const failed = [
    ...(failure === undefined ? [] : [failure]),
    ...(log.state === 'failed'
      ? [`the write-ahead log failed: ${log.reason ?? 'unknown reason'}; ${restartAfter(log.reason)}`]
      : []),
    ...(store.state === 'failed'
      ? [`the store failed: ${store.reason}; acknowledged writes are safe in the log, ${restartAfter(store.reason)}`]
      : []),
  ];
  if (failed.length > 0) return { status: 'failed', reasons: failed };
  const lacking = log.isOutOfDescriptors ? 'a descriptor' : 'space';
  const degraded = [
    ...(held === undefined ? [] : [held]),
    ...(fullRam === undefined ? [] : [fullRam]),
    ...(fullDisk === undefined || log.state === 'full' ? [] : [fullDisk]),
    ...(log.state === 'full' ? [`${log.reason ?? 'the disk is full'}; writes resume when ${lacking} returns`] : []),
    ...(store.state === 'stalled'
      ? [`the store cannot commit: ${store.reason}; acknowledged writes are safe in the log`]
      : []),
  ];
  if (damaged !== undefined)
    degraded.push(
      `${damaged}; each is repaired if another replica has it, and otherwise has to be forgotten or stored again`,
    );
  return { status: degraded.length > 0 ? 'degraded' : 'healthy', reasons: degraded };
}

function restartAfter(message: string | undefined): string {
  return `restart the node ${isOutOfMemory({ message }) ? 'with more RAM' : 'once the disk is healthy'}`;
}
