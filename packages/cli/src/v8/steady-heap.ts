/** V8's settings for a process that is only a node. A program that embeds a node decides about its heap itself. */
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import type { Log } from '@engram/kernel';
import { changesFlags, isGiven, setFlag } from './v8-flags.js';

export type Ram = { readonly limitBytes: number; collectGarbage(): void; shrink?(): Promise<void> };

const MiB = 2 ** 20;
const reducerFlags = ['--memory-reducer', '--no-memory-reducer', '--gc-memory-reducer'];

/** The node of agents shares a laptop with its user and mostly rests, so its size matters more than its latency. */
const restsMostly = (argv: readonly string[]): boolean => argv.some((arg) => arg.startsWith('--stop-when-idle'));

/**
 * By how much the heap may grow until the next full collection, so that the garbage stays within `roomBytes`, or half of a large heap.
 * Left to itself, V8 allows as little as 30 % during a bulk load, and then collects ten times as often.
 */
export function growthPercent(heapBytes: number, roomBytes: number): number {
  return roomBytes >= 2 * heapBytes ? 200 : Math.max(25 * Math.floor((4 * roomBytes) / heapBytes), 50);
}

/**
 * V8 knows nothing of the node's limit, and under load lets the heap grow to four times its live size.
 * The flags are set a second later, because they also disable the cached code of Node.js itself.
 */
export function keepHeapSteady(argv: readonly string[], ram: Ram, log: Pick<Log, 'warn'>): void {
  const roomBytes = Math.min((restsMostly(argv) ? 48 : 192) * MiB, ram.limitBytes / 8);
  setInterval(() => {
    setFlag('heap-growing-percent', growthPercent(getHeapStatistics().used_heap_size, roomBytes), log);
  }, 1_000).unref();
  // A start leaves large buffers behind, such as the newest file of the log, and the next full collection may be hours away.
  setTimeout(() => ram.collectGarbage(), 1_000).unref();
}

/**
 * The memory reducer discards the optimised code of a resting node. Only the command line can switch it off: V8 aborts if
 * `--memory-reducer-gc-count` is lowered while any thread's reducer is at work. But it has one timer, which the first megabyte of old
 * objects starts. This starts it with the longest delay, 24 days, so it must be called before much is loaded.
 *
 * @returns a line for the log if V8 does not allow it
 */
export function postponeMemoryReducer(argv: readonly string[]): string | undefined {
  if (argv[0] !== 'start' || restsMostly(argv) || reducerFlags.some(isGiven)) return undefined;
  if (!changesFlags(`--gc-memory-reducer-start-delay-ms=${2 ** 31 - 1e6}`))
    return "V8's memory reducer stays on; requests after a rest take more CPU time";
  // The name of a property is an old object at once.
  Reflect.set({}, ' '.repeat(2 * MiB), 0);
  setFlagsFromString('--gc-memory-reducer-start-delay-ms=8000');
  return undefined;
}
