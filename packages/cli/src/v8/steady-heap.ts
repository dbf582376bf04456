/** V8's settings for a process that is only a node. A program that embeds a node decides about its heap itself. */
import { getHeapStatistics } from 'node:v8';
import type { Log } from '@engram/kernel';
import { setFlag } from './v8-flags.js';

export type Ram = { readonly limitBytes: number; collectGarbage(): void; shrink?(): Promise<void> };

const MiB = 2 ** 20;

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
