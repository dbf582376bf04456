import { existsSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { Worker } from 'node:worker_threads';
import { OptionsError } from '@engram/kernel';
import { checkNoOptions } from '@engram/kernel/internal/options';
import type { Indexer, IndexerEvents } from '../core/backlog/index-jobs.js';
import type { JobAnswer, RecallThread, RecallThreadEvents, VectorAccess } from '../core/pool/messages.js';
import { avoidsWebAssembly } from '../core/web-assembly.js';
import { startIndexer, type IndexPort } from './recall/index-port.js';
import { JobSignals } from './recall/job-signals.js';
import type { RecallThreads } from './recall/pooled-recalls.js';
import type { FileJob, FileWrite } from './segments/file-write.js';
import type { WriterPort } from './segments/writer-port.js';
import { suitsThread, WriterThread, type WriterThreadHost } from './segments/writer-thread.js';
import { countThread } from './thread-ram.js';

/** What a thread does. It is also its name. */
type Role =
  | { readonly name: 'recall'; readonly signals: SharedArrayBuffer; readonly vectors: VectorAccess | undefined }
  | ({ readonly name: 'index' } & IndexPort)
  | ({ readonly name: 'segment' } & WriterPort);

export type WorkerData = Role & { readonly avoidsWebAssembly: boolean };

/** The main thread parses every request and writes every response, so it cannot keep more threads busy. */
const countByDefaultMax = 8;
/** In a smaller space, a recall takes less time than the messages to and from a thread. */
const memoriesMin = 10_000;
/** How long the main thread blocks for a recall that is running. A thread that takes longer is replaced. */
const interruptMs = 50;

/** The tables are outside the heap, and a recall leaves little garbage. */
const resourceLimits = { maxYoungGenerationSizeMb: 6, maxOldGenerationSizeMb: 128, codeRangeSizeMb: 32 };

/**
 * Worker threads for the option `recallThreads` of a store. None is started before a large space is written or recalled, and idle ones end.
 *
 * @param count How many answer recalls. Unless it is 0, one more indexes. @default one less than the cores, and at most 8
 * @param onFailure Hears that a thread has died, hung or not started. No write is lost by that.
 * @throws EngramError `invalid_options`
 */
export function workerThreads(
  count = Math.min(countByDefaultMax, availableParallelism() - 1),
  onFailure?: (error: unknown) => void,
): RecallThreads {
  checkNoOptions('workerThreads', count);
  if (!Number.isInteger(count) || count < 0) throw new OptionsError('count', 'must be a whole number of at least 0');
  return { count, memoriesMin, sharesWork: true, start, startIndexer: startIndexThread, startWriter, onFailure };
}

function startIndexThread(events: IndexerEvents): Indexer {
  return startIndexer(events, (port) => startWorker({ name: 'index', ...port }));
}

function startWriter(job: FileJob, host: WriterThreadHost): FileWrite | undefined {
  if (!suitsThread(job.segment.image)) return undefined;
  return new WriterThread(job, host, (port) => startWorker({ name: 'segment', ...port }));
}

function startWorker(role: Role): Worker {
  const entry = entryBeside(import.meta.url);
  // The sources need the loader of this process.
  const isSource = entry.pathname.endsWith('.ts');
  const worker = new Worker(entry, {
    name: role.name,
    workerData: { ...role, avoidsWebAssembly: avoidsWebAssembly() } satisfies WorkerData,
    transferList: 'port' in role ? [role.port] : [],
    execArgv: isSource ? process.execArgv.filter((flag) => flag.startsWith('--import=')) : [],
    resourceLimits,
  });
  countThread(worker);
  return worker;
}

/** The thread keeps the process alive only while it starts or has a job. */
function start(events: RecallThreadEvents, vectors?: VectorAccess): RecallThread {
  const signals = new JobSignals();
  const worker = startWorker({ name: 'recall', signals: signals.buffer, vectors });
  let isEnded = false;
  let lastJob = 0;
  let unanswered = 0;
  const fail = (error: unknown): void => {
    if (!isEnded) events.failed(error);
  };
  worker.on('message', (message: readonly JobAnswer[] | 'ready') => {
    if (isEnded) return;
    if (message !== 'ready') unanswered -= message.length;
    if (unanswered === 0) worker.unref();
    if (message === 'ready') return events.ready();
    // One answer may make the pool end this thread.
    for (const answer of message) if (!isEnded) events.answered(answer);
  });
  worker.on('error', fail).on('messageerror', fail);
  worker.on('exit', (code) => fail(new Error(`it exited with ${code}`)));
  return {
    send(job) {
      worker.postMessage(job);
      lastJob = job.number;
      if (unanswered++ === 0) worker.ref();
    },
    interrupt: () => signals.skipUpTo(lastJob, interruptMs),
    async end() {
      isEnded = true;
      await worker.terminate();
    },
  };
}

/** Every build has the entry beside its other files. The bundle of another program has none, and may have no `module` URL. */
function entryBeside(module: string | undefined): URL {
  const entry = module && new URL(module.endsWith('.ts') ? '../recall-worker.ts' : './recall-worker.js', module);
  if (entry && existsSync(entry)) return entry;
  throw new Error('recall-worker.js is missing. To recall in threads, leave @engram/memory out of the bundle.');
}
