import type { RecallThread } from '../src/core/pool/messages.js';
import type { RecallThreads } from '../src/node/recall/pooled-recalls.js';

/** Counts what happens to the threads. */
export function watched(threads: RecallThreads) {
  const seen = {
    started: 0,
    ready: 0,
    jobs: 0,
    answers: 0,
    running: new Set<RecallThread>(),
    failures: [] as string[],
  };
  const recallThreads: RecallThreads = {
    ...threads,
    onFailure: (error) => seen.failures.push((error as Error).message),
    start(events, vectors) {
      seen.started++;
      const thread = threads.start(
        {
          ...events,
          ready: () => (seen.ready++, events.ready()),
          answered: (answer) => ((seen.answers += Number(answer !== undefined)), events.answered(answer)),
        },
        vectors,
      );
      seen.running.add(thread);
      return {
        ...thread,
        send: (job) => (seen.jobs++, thread.send(job)),
        end: () => (seen.running.delete(thread), thread.end()),
      };
    },
  };
  return { seen, recallThreads };
}
