import { readFileSync } from 'node:fs';

/** Reserved for the log, the store, connections to other nodes, and files that the libraries open. */
const filesOfOurOwn = 256;

/**
 * How many connections each of the two servers may have: the configured number, if the process has enough file
 * descriptors. Without a free descriptor the log could not create its next segment, and the node would refuse writes
 * until it is restarted.
 *
 * @param limits The limits of the process as Linux reports them. On other systems the configured number applies.
 */
export function connectionLimit(configured: number, limits: string = limitsOfProcess()): number {
  const files = Number(/^Max open files\s+(\d+)/m.exec(limits)?.[1] ?? Infinity);
  return Math.max(1, Math.min(configured, Math.floor((files - filesOfOurOwn) / 2)));
}

function limitsOfProcess(): string {
  try {
    return readFileSync('/proc/self/limits', 'utf8');
  } catch {
    return '';
  }
}
