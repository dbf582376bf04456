import { readdirSync, readFileSync } from 'node:fs';
import { constants, getPriority, setPriority } from 'node:os';
import type { Log } from '@engram/kernel';
import { isGiven } from './v8-flags.js';

/** Only a little lower, because a collection waits for these threads. At 10, busy neighbours stall a node until it loses its lease. */
const niceness = 4;
/** Functions that wait for the optimiser hold RAM, up to 50 MiB on a busy machine, and the allocator keeps it. */
const limitBytesMin = 512 * 2 ** 20;

/**
 * Gives the event loop precedence over V8's background threads. A failover runs cold code, and on few cores the threads that
 * optimise it would take half of the CPU. Only on Linux does `setPriority` address a thread.
 */
export function lowerPriorityOfV8Threads(limitBytes: number, log: Pick<Log, 'info'>): void {
  if (process.platform !== 'linux' || limitBytes < limitBytesMin || isGiven('v8-pool-size')) return;
  try {
    const ids = Array.from(Int32Array.from(readdirSync('/proc/self/task'), Number).sort());
    if (!ids.includes(process.pid)) throw new Error('/proc belongs to another namespace');
    const found = v8ThreadsOf(
      ids.map((id) => ({ id, name: nameOf(id) })),
      process,
    );
    if (found.length === 0) throw new Error('they were not found');
    const priority = Math.min(getPriority() + niceness, constants.priority.PRIORITY_LOW);
    for (const id of found) setPriority(id, priority);
  } catch (error) {
    log.info({ reason: (error as Error).message }, "V8's threads keep their priority; a failover may take longer");
  }
}

/** @param threads In the order of their ids. */
export function v8ThreadsOf(
  threads: readonly { readonly id: number; readonly name: string }[],
  { pid, version }: Pick<NodeJS.Process, 'pid' | 'version'>,
): number[] {
  const named = threads.filter(({ name }) => name.includes('V8Worker'));
  // Node.js 20 and 22 do not name them, and start four after the main thread and their timer. Ids can wrap around.
  const isByPlace = named.length === 0 && /^v2[02]\./.test(version) && threads[0]?.id === pid;
  return (isByPlace ? threads.slice(2, 6) : named).map(({ id }) => id);
}

/** Empty for a thread that has ended. */
function nameOf(id: number): string {
  try {
    return readFileSync(`/proc/self/task/${id}/comm`, 'latin1');
  } catch {
    return '';
  }
}
