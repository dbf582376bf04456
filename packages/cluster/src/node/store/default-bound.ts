import { totalmem } from 'node:os';
import { getHeapStatistics } from 'node:v8';
import { resourceLimits } from 'node:worker_threads';

const MiB = 1024 * 1024;
/** What a process needs without a store. */
const baseBytes = 128 * MiB;

export interface MemoryLimits {
  readonly heapBytes: number;
  readonly ramBytes: number;
}

const unlimited: MemoryLimits = { heapBytes: Infinity, ramBytes: Infinity };

/** The default of `storeBytesMax`. A full store may lie in the heap as a whole, and takes about three times its bound in RAM. */
export function defaultStoreBytes({ heapBytes, ramBytes }: MemoryLimits = unlimited): number {
  const fitting = Math.floor(Math.min(heapBytes, ramBytes - baseBytes) / 4 / MiB);
  return Math.max(8, Math.min(fitting, 256)) * MiB;
}

/** V8 aborts when its old generation is full, but reports a limit that includes the young one. */
export function memoryLimits(flags = `${process.env['NODE_OPTIONS']} ${process.execArgv.join(' ')}`): MemoryLimits {
  const named = [...flags.matchAll(/--max[-_]old[-_]space[-_]size=(\d+)/g)].at(-1)?.[1];
  const oldBytes = Number(named ?? resourceLimits?.maxOldGenerationSizeMb) * MiB;
  return {
    heapBytes: leastOf(oldBytes, getHeapStatistics().heap_size_limit),
    ramBytes: leastOf(process.constrainedMemory?.(), totalmem()),
  };
}

/** An unknown limit is 0, NaN or undefined. */
const leastOf = (...limits: (number | undefined)[]): number => Math.min(...limits.map((limit) => limit || Infinity));
