/** V8's settings for a process that is only a node. A program that embeds a node decides about its heap itself. */
import { getHeapStatistics, setFlagsFromString } from 'node:v8';

export type Ram = { readonly limitBytes: number; collectGarbage(): void };

const MiB = 2 ** 20;
const given = `${process.env['NODE_OPTIONS'] ?? ''} ${process.execArgv.join(' ')}`.replaceAll('_', '-');
const isNode20 = process.versions.node.startsWith('20.');
const defaults: Readonly<Record<string, string>> = {
  growth: '--heap-growing-percent=0',
  maps: '--retain-maps-for-n-gc=2',
  code: '--flush-bytecode',
  pretenuring: '--allocation-site-pretenuring',
  scavenge: '--parallel-scavenge',
  ...(!isNode20 && { reducer: '--memory-reducer-gc-count=2' }),
};
const steady: typeof defaults = {
  ...defaults,
  maps: '--retain-maps-for-n-gc=1000',
  code: '--no-flush-bytecode',
  // Objects that wait for a sync look long-lived. Allocated as old ones, they keep their whole write until a full collection.
  pretenuring: '--no-allocation-site-pretenuring',
  // So little survives that helper threads cost more than they save.
  scavenge: '--no-parallel-scavenge',
};
let current = defaults;

/** The node of agents shares a laptop with its user and mostly rests, so its size matters more than its latency. */
const restsMostly = (argv: readonly string[]): boolean => argv.some((arg) => arg.startsWith('--stop-when-idle'));

/** By how much the heap may grow until the next full collection. The garbage stays within `roomBytes`, or half of a large heap. */
export function growthPercent(heapBytes: number, roomBytes: number): number {
  return Math.min(Math.max(25 * Math.floor((4 * roomBytes) / heapBytes), 50), 300);
}

/**
 * V8 lets the heap of a lightly loaded process grow by only a tenth, so it collects all of it every few seconds, and each
 * time discards compiled code. The flags are set a second later, because they also disable the cached code of Node.js itself.
 */
export function keepHeapSteady(argv: readonly string[], ram: Ram): void {
  const roomBytes = Math.min((restsMostly(argv) ? 48 : 192) * MiB, ram.limitBytes / 8);
  // The memory reducer discards the optimised code of a resting node.
  const reducer = !isNode20 && !restsMostly(argv) && { reducer: '--memory-reducer-gc-count=0' };
  setInterval(() => {
    const growth = `--heap-growing-percent=${growthPercent(getHeapStatistics().used_heap_size, roomBytes)}`;
    if (growth !== current['growth']) use({ ...steady, ...reducer, growth });
  }, 1_000).unref();
  // A start leaves large buffers behind, such as the newest file of the log, and the next full collection may be hours away.
  setTimeout(() => ram.collectGarbage(), 1_000).unref();
}

/** V8 rejects cached code that was saved under other flags than those of the process that reads it. */
export function withDefaultFlags(work: () => void): void {
  const before = current;
  use(defaults);
  work();
  use(before);
}

/**
 * In Node.js 20, only the command line can switch the memory reducer off. But it has one timer, which the first megabyte of old
 * objects starts. This starts it with the longest delay, 24 days, so it must be called before much is loaded.
 */
export function postponeMemoryReducer(argv: readonly string[]): void {
  if (!isNode20 || argv[0] !== 'start' || restsMostly(argv) || given.includes('memory-reducer')) return;
  setFlagsFromString(`--gc-memory-reducer-start-delay-ms=${2 ** 31 - 1e6}`);
  // The name of a property is an old object at once.
  Reflect.set({}, ' '.repeat(2 * MiB), 0);
  setFlagsFromString('--gc-memory-reducer-start-delay-ms=8000');
}

/** Leaves the flags alone that the operator has set. */
function use(flags: typeof defaults): void {
  if (flags === current) return;
  current = flags;
  for (const flag of Object.values(flags))
    if (!given.includes(flag.replace(/^--(?:no-)?|=.*/g, ''))) setFlagsFromString(flag);
}
