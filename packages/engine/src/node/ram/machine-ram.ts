/** The RAM of this process, on any operating system. */
import { readFileSync } from 'node:fs';
import { totalmem } from 'node:os';
import { setImmediate } from 'node:timers/promises';
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import type { Log } from '@engram/kernel';
import { isOutOfDescriptors } from '@engram/kernel/internal/node';
import { limitAllocations, threadRamBytes } from '@engram/memory/internal/node';
import { avoidWebAssembly, webAssemblyUse } from '@engram/memory/internal/web-assembly';
import { isNearlyFull, ramShares, type RamReading } from '../../core/ram/ram-budget.js';
import type { RamHost } from './ram-guard.js';
import {
  cgroupLimit,
  codeRangeBytes,
  limitIn,
  processUsage,
  readingsOf,
  resourceLimits,
  type ProcessLimits,
  type ProcessUsage,
  type ReadText,
} from './ram-limits.js';

const MiB = 2 ** 20;
/** The limit of a container can change while it runs. */
const limitsLastMs = 10_000;
/** Code, stacks and buffers of native libraries, which V8 does not count. */
const outsideV8Bytes = 64 * MiB;
/** A collection stops the process. With a larger live heap it would take long enough to cost a lease. */
const collectedHeapBytesMax = 512 * MiB;
const shrunkHeapBytesMax = 256 * MiB;
const releasedHeapBytesMax = 64 * MiB;

/**
 * Measures this process against the least of its cgroup, its rlimits, the physical RAM and `configuredBytes`, and its heap
 * against the limit of V8.
 *
 * @param log Hears once of each feature of V8 that the node has to do without.
 * @param read A test can pass its own files.
 */
export function machineRam(configuredBytes = Infinity, log?: Pick<Log, 'warn'>, read: ReadText = readText): RamHost {
  const codeBytes = codeRangeBytes(read);
  let limits: ProcessLimits;
  let limitsAtMs = -Infinity;
  const measure = (): RamReading[] => {
    if (performance.now() - limitsAtMs >= limitsLastMs) {
      const cgroup = Math.min(cgroupLimit(read), limitIn(process.constrainedMemory()));
      limits = { configured: configuredBytes, cgroup, physical: limitIn(totalmem()), ...resourceLimits(read) };
      limitsAtMs = performance.now();
    }
    return readingsOf(limits, processUsage(read) ?? estimatedUsage(), codeBytes);
  };
  let latest = measure();
  /** The files of `/proc` need a descriptor. While none is left, the latest readings stand. */
  const readings = (): RamReading[] => {
    try {
      latest = measure();
    } catch (error) {
      if (!isOutOfDescriptors(error)) throw error;
    }
    return latest;
  };
  if (resourceLimits(read).address_rlimit < Infinity) avoidWebAssembly();
  const logged = new Set<string>();
  const fellBack = (line: string, reason: unknown): void => {
    if (!logged.has(line)) log?.warn({ reason: String(reason), node_js: process.version }, line);
    logged.add(line);
  };
  const host: RamHost = {
    limitBytes: Math.min(...readings().map(({ limitBytes }) => limitBytes)),
    read() {
      const { fallback } = webAssemblyUse();
      if (fallback !== undefined) fellBack('WebAssembly cannot be used; indexing and recalls take longer', fallback);
      return [...readings(), heapReading()];
    },
    collectGarbage() {
      try {
        collectGarbage();
        if (isNearlyFull(readings())) releaseFreePages();
      } catch (error) {
        fellBack('V8 cannot be asked to collect garbage; the node may refuse stores earlier', error);
      }
    },
    shrink: () =>
      shrink().catch((error: unknown) =>
        fellBack('V8 cannot be asked to shrink its heap; the node keeps that RAM', error),
      ),
  };
  const rlimits = (): RamReading[] => readings().filter(({ kind }) => kind.endsWith('_rlimit'));
  const fits = (bytes: number): boolean =>
    rlimits().every(({ usedBytes, limitBytes }) => usedBytes + bytes <= ramShares.dropAlways * limitBytes);
  if (rlimits().length > 0)
    limitAllocations((bytes) => {
      if (!fits(bytes)) host.collectGarbage();
      return fits(bytes);
    });
  return host;
}

function readText(path: string): string | undefined {
  if (process.platform !== 'linux') return undefined;
  try {
    return readFileSync(path, 'latin1');
  } catch (error) {
    if (isOutOfDescriptors(error)) throw error;
    return undefined;
  }
}

/**
 * The resident size includes the pages of the store that were read, which the system can take back. Ordinary buffers are in both
 * `external` and `arrayBuffers`, but shared ones, such as the indexes that recall threads read, are only in the second.
 */
function estimatedUsage(): ProcessUsage {
  const { rss, heapTotal, external, arrayBuffers } = process.memoryUsage();
  const buffers = Math.max(external, arrayBuffers) + webAssemblyUse().sharedBytes;
  const anonymous = Math.min(rss, heapTotal + buffers + threadRamBytes() + outsideV8Bytes);
  return { anonymous, data: anonymous, addressSpace: anonymous };
}

/** V8 aborts when the old generation is full. Its reported limit includes the young one. */
function heapReading(): RamReading {
  const old = getHeapSpaceStatistics().filter(({ space_name: name }) => !name.startsWith('new_'));
  const usedBytes = old.reduce((sum, { space_used_size: bytes }) => sum + bytes, 0);
  const flags = `${process.env['NODE_OPTIONS'] ?? ''} ${process.execArgv.join(' ')}`;
  const named = [...flags.matchAll(/--max[-_]old[-_]space[-_]size=(\d+)/g)].at(-1)?.[1];
  const whole = getHeapStatistics().heap_size_limit;
  return { kind: 'heap', usedBytes, limitBytes: Math.min(limitIn(Number(named) * MiB), whole) };
}

/** Without a flag, only the inspector can ask V8 for that. A session within the process opens no port. */
async function shrink(): Promise<void> {
  // The heap may belong to a program around the node.
  if (getHeapStatistics().used_heap_size > shrunkHeapBytesMax) return;
  const { Session } = await import('node:inspector');
  const session = new Session();
  session.connect();
  const error = await new Promise<Error | null>((resolve) => session.post('HeapProfiler.collectGarbage', resolve));
  // The session ends only after V8 has left its callback.
  await setImmediate();
  session.disconnect();
  if (error) throw error;
}

type Collect = (options?: { readonly type: 'minor' | 'major'; readonly flavor?: 'last-resort' }) => void;
let liveHeapBytes = 0;
let collect = (globalThis as { gc?: Collect }).gc;

/** V8 knows nothing of most limits, and lets garbage grow to several times the live heap. */
function collectGarbage(): void {
  liveHeapBytes = Math.min(liveHeapBytes, getHeapStatistics().used_heap_size);
  if (liveHeapBytes > collectedHeapBytesMax) return;
  if (collect === undefined) {
    setFlagsFromString('--expose-gc');
    try {
      collect = runInNewContext('gc') as Collect;
    } finally {
      setFlagsFromString('--no-expose-gc');
    }
  }
  collect();
  // Array buffers are freed by another thread, for which the next collection waits.
  collect({ type: 'minor' });
  liveHeapBytes = getHeapStatistics().used_heap_size;
}

/**
 * V8 keeps the pages that a collection frees, and they can be a tenth of a small limit. It gives them up only in
 * its last-resort collection, which takes several times as long.
 */
function releaseFreePages(): void {
  if (liveHeapBytes <= releasedHeapBytesMax) collect?.({ type: 'major', flavor: 'last-resort' });
}
