import { after, type Clock } from '@engram/kernel';
import {
  IndexCopies,
  type IndexAnswer,
  type Indexer,
  type IndexerEvents,
  type IndexJob,
} from '../core/backlog/index-jobs.js';
import type { JobMessage } from '../core/pool/messages.js';
import { TableCopies } from '../core/pool/table-copies.js';
import type { RecallThreads } from '../node/recall/pooled-recalls.js';

type Fate = number | 'dies' | 'hangs';

/** How threads behave in virtual time. */
export interface SimulatedThreadsOptions {
  readonly clock: Clock;
  /** @default 2 */
  readonly count?: number;
  /** The time of a start or a job, or what happens instead. @default always 1 */
  readonly nextMs?: () => Fate;
  /** The same for the index thread. @default always 1 */
  readonly nextIndexMs?: () => Fate;
}

/**
 * Threads for the option `recallThreads` that run on a clock. They answer for every space of four memories or more, from
 * the same arrays as real ones, and read them only when the time of a job is over.
 */
export function simulatedThreads(options: SimulatedThreadsOptions): RecallThreads {
  const { clock, count = 2, nextMs = () => 1, nextIndexMs = () => 1 } = options;
  return {
    count,
    memoriesMin: 4,
    sharesWork: false,
    startIndexer: (events) => simulatedIndexer(events, clock, nextIndexMs),
    start(events) {
      const copies = new TableCopies();
      const jobs: JobMessage[] = [];
      let skippedUpTo = 0;
      let hangs = false;
      let cancel = (): void => undefined;
      const later = (run: () => void): void => {
        const ms = nextMs();
        hangs = ms === 'hangs';
        if (ms === 'dies') cancel = after(clock, 0, () => events.failed(new Error('simulated death')));
        else if (ms !== 'hangs') cancel = after(clock, ms, run);
      };
      const finishJob = (): void => {
        const job = jobs.shift()!;
        copies.receive(job);
        if (jobs.length > 0) later(finishJob);
        events.answered(job.number <= skippedUpTo ? undefined : copies.answer(job));
      };
      later(() => events.ready());
      return {
        send(job) {
          if (jobs.push(job) === 1) later(finishJob);
        },
        interrupt() {
          skippedUpTo = jobs.at(-1)?.number ?? skippedUpTo;
          return !hangs;
        },
        end: () => cancel(),
      };
    },
  };
}

/** So few that most backlogs take several jobs. */
const stepsPerJob = 16;

/** It changes the arrays when it gets a job, so whoever reads them before the answer sees a text index that is ahead of its table. */
function simulatedIndexer(events: IndexerEvents, clock: Clock, nextMs: () => Fate): Indexer {
  const copies = new IndexCopies();
  let cancel = (): void => undefined;
  /** Undefined if the thread does not survive its job. */
  let coming: IndexAnswer | undefined;
  const later = (fate: Fate, run: () => void): void => {
    if (fate === 'dies') cancel = after(clock, 0, () => events.failed(new Error('simulated death')));
    else if (fate !== 'hangs') cancel = after(clock, fate, run);
  };
  const perform = (job: IndexJob): IndexAnswer => {
    let steps = 0;
    return copies.perform(job, () => ++steps < stepsPerJob);
  };
  later(nextMs(), () => events.ready());
  return {
    send(job) {
      const fate = nextMs();
      const answer = perform(job);
      coming = typeof fate === 'number' ? answer : undefined;
      later(fate, () => events.answered(answer));
    },
    receive(waitMs) {
      if (waitMs === 0 || coming === undefined) return undefined;
      cancel();
      return coming;
    },
    end: () => cancel(),
  };
}
