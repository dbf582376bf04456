import { fork, type ChildProcess } from 'node:child_process';
import { isClusterPlan, reportOf, type AnyPlan, type ReportOf } from './any-run.js';
import { timeHandlers, type HandlerTimes } from './figures/handler-times.js';
import { runPlan } from './run-plan.js';

/** The hidden command under which this program is a worker. */
export const workerCommand = 'worker';

export interface WorkerPoolOptions {
  readonly jobs: number;
  readonly script: string;
  readonly execArgv: readonly string[];
}

export interface Task {
  readonly plan: AnyPlan;
  /** Also measures the time of each call of the membership core, which costs a little. @default false */
  readonly timed?: boolean;
  /** Number of trace lines that the report of a cluster keeps. */
  readonly transcript?: number | undefined;
}

/** The result of a task. `wallMs` and `slices` depend on the machine; the report depends only on the plan. */
export interface Outcome<P extends AnyPlan = AnyPlan> {
  readonly report: ReportOf<P>;
  readonly wallMs: number;
  readonly slices?: HandlerTimes;
}

/**
 * Runs tasks in `jobs` worker processes, or in this process for one job, and passes each outcome to `onOutcome` as it
 * arrives, in no particular order. Tasks are taken from the iterable one at a time, so a generator can stop early.
 * Rejects if a worker dies, after killing the others.
 */
export async function runAll<T extends Task>(
  tasks: Iterable<T>,
  options: WorkerPoolOptions,
  onOutcome: (outcome: Outcome<T['plan']>, task: T) => void,
): Promise<void> {
  if (options.jobs <= 1) {
    for (const task of tasks) {
      onOutcome(await perform(task), task);
      // Yields to the event loop, so that the progress bar and Ctrl-C work.
      await new Promise((resolve) => setImmediate(resolve));
    }
    return;
  }
  const queue = tasks[Symbol.iterator]();
  const workers: ChildProcess[] = [];
  try {
    const fed: Promise<void>[] = [];
    for (let first = queue.next(); first.done !== true; first = queue.next()) {
      const worker = fork(options.script, [workerCommand], { execArgv: [...options.execArgv] });
      workers.push(worker);
      fed.push(feed(worker, first.value, queue, onOutcome));
      if (workers.length === options.jobs) break;
    }
    await Promise.all(fed);
  } finally {
    for (const worker of workers) worker.kill();
  }
}

function feed<T extends Task>(
  worker: ChildProcess,
  first: T,
  queue: Iterator<T>,
  onOutcome: (outcome: Outcome<T['plan']>, task: T) => void,
): Promise<void> {
  return new Promise((resolve, reject) => {
    let task = first;
    const send = (): void =>
      void worker.send({ plan: task.plan, timed: task.timed ?? false, transcript: task.transcript } satisfies Task);
    worker.on('message', (outcome: Outcome<T['plan']>) => {
      onOutcome(outcome, task);
      const next = queue.next();
      if (next.done === true) return resolve();
      task = next.value;
      send();
    });
    worker.on('error', reject);
    worker.on('exit', (code, signal) => reject(new Error(`a worker process ended early: ${signal ?? `exit ${code}`}`)));
    send();
  });
}

async function perform<T extends Task>({ plan, timed = false, transcript }: T): Promise<Outcome<T['plan']>> {
  const began = performance.now();
  const wallMs = (): number => performance.now() - began;
  if (!timed || isClusterPlan(plan)) return { report: await reportOf<T['plan']>(plan, transcript), wallMs: wallMs() };
  const { result, slices } = timeHandlers(() => runPlan(plan));
  return { report: result.report as ReportOf<T['plan']>, wallMs: wallMs(), slices };
}

/** Runs in a worker process: receives one task, sends one outcome, and exits when the parent disconnects. */
export function work(): void {
  process.on('message', (task: Task) => void perform(task).then((outcome) => process.send?.(outcome)));
  process.on('disconnect', () => process.exit());
}
