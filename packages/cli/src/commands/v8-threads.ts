import { readdirSync } from 'node:fs';
import { constants, getPriority, setPriority } from 'node:os';

/** Node.js starts them after its main thread and their timer. Only Node.js 24 names them. */
const v8Threads = { from: 2, count: 4 } as const;
/** Not the lowest priority, because a full collection waits for these threads. */
const niceness = 10;

/**
 * Gives the event loop precedence over V8's background threads. A failover runs cold code, and on few cores the threads that
 * optimise it would take half of the CPU. Only on Linux does `setPriority` address a thread.
 */
export function lowerPriorityOfV8Threads(): void {
  const flags = [process.env['NODE_OPTIONS'], ...process.execArgv].join(' ');
  if (process.platform !== 'linux' || /v8[-_]pool[-_]size/.test(flags)) return;
  try {
    const threads = Int32Array.from(readdirSync('/proc/self/task'), Number).sort();
    // The ids have wrapped around, or `/proc` belongs to another namespace.
    if (threads[0] !== process.pid) return;
    const priority = Math.min(getPriority() + niceness, constants.priority.PRIORITY_LOW);
    for (const id of threads.slice(v8Threads.from, v8Threads.from + v8Threads.count)) setPriority(id, priority);
  } catch {
    // A sandbox may forbid it, which costs only speed.
  }
}
