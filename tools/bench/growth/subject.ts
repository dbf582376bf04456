import { join } from 'node:path';
import { MeasuredProcess } from './measured-process.js';

/** Something whose costs should not grow with its data. To add one, write a file like `log.ts` and list it in `main.ts`. */
export interface Subject {
  readonly usualSize: number;
  /** What the size counts. */
  readonly unit: string;
  /** For the rows whose job itself grows with the data. */
  readonly excuses: Readonly<Record<string, Excuse>>;
  /** Resolves when it holds that much. */
  start(size: number, directory: string): Promise<Running>;
  /** Starts one node in a process of its own, under `heapCap`. */
  startMember(site: Site): Promise<Member & { readonly process: MeasuredProcess }>;
}

export interface Site {
  readonly at: number;
  /** One for each node. The port after each is free too. */
  readonly ports: readonly number[];
  readonly directory: string;
}

export interface Member {
  /** Each round makes `restartKeys` writes, which replace those before. */
  write(rounds: number): Promise<unknown>;
  /** Resolves once the node serves. Rejects unless it has the last round. */
  check(rounds: number): Promise<unknown>;
}

export const restartKeys = 64;
export const heapCap = '--max-old-space-size=128';
export const addressesOf = (ports: readonly number[]): string[] => ports.map((port) => `127.0.0.1:${port}`);

export async function inRounds(rounds: number, write: (key: number, round: number) => unknown): Promise<void> {
  for (let round = 1; round <= rounds; round++) await inGroups(restartKeys, (key) => write(key, round));
}

/** The highest ratio that ten times the data may cause in each column. Nothing excuses growth with age. */
export interface Excuse {
  /** CPU time, or RAM. */
  readonly used?: number;
  readonly written?: number;
  readonly because: string;
}

/** The bound for work in proportion to the data, with the same margin of 2 as for constant work. */
export const linear = 20;

export interface Workload {
  /** By name: the most calls in a round, and one call. It throws if the result is wrong. */
  readonly operations: Readonly<Record<string, readonly [callsMax: number, call: () => unknown]>>;
  /** The traffic of some hours: it replaces a part of the data, and leaves the size as it is. */
  churn(): Promise<unknown>;
}

export interface Running {
  readonly process: MeasuredProcess;
  readonly operations: readonly string[];
  /** Resolves to the number of calls. */
  round(operation: string): Promise<number>;
  /** Starts the periodic work that a passing day starts too, so that the fresh and the old idle minute both have it. */
  beforeIdle?(): Promise<unknown>;
  churn(): Promise<unknown>;
}

const roundMs = 100;

export function driven({ operations, churn }: Workload): Omit<Running, 'process'> {
  return {
    operations: Object.keys(operations),
    churn,
    async round(name) {
      const [[callsMax, call], endMs] = [operations[name]!, performance.now() + roundMs];
      let calls = 0;
      do await call();
      while (++calls < callsMax && performance.now() < endMs);
      return calls;
    },
  };
}

/** For a library: runs the function `workload` of a module in a process of its own. */
export function inOwnProcess(moduleUrl: string): Subject['start'] {
  return async (size, directory) => {
    const host = join(import.meta.dirname, 'library-process.ts');
    const child = new MeasuredProcess([...process.execArgv, host, moduleUrl, String(size), directory]);
    return {
      process: child,
      operations: await child.answer(),
      round: (name) => child.ask('round', name),
      churn: () => child.ask('churn'),
    };
  };
}

/** Calls `each` with the numbers below `count`, a few hundred at a time. */
export async function inGroups(count: number, each: (at: number) => unknown): Promise<void> {
  for (let from = 0; from < count; from += 250)
    await Promise.all(Array.from({ length: Math.min(250, count - from) }, (_, at) => each(from + at)));
}

/** Tries for up to ten minutes: a backup is slow on a busy machine, and a jump of the clocks ends leases and connections. */
export async function eventually(attempt: () => unknown): Promise<void> {
  for (const endMs = performance.now() + 600_000; ; await new Promise((resolve) => setTimeout(resolve, 50))) {
    try {
      return void (await attempt());
    } catch (error) {
      if (performance.now() > endMs) throw error;
    }
  }
}
