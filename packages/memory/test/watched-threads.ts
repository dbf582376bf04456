import type { Indexer, IndexerEvents, IndexJob } from '../src/core/backlog/index-jobs.js';
import type { RecallThread } from '../src/core/pool/messages.js';
import type { RecallThreads } from '../src/node/recall/pooled-recalls.js';

/** Counts what happens to the threads. The messages of the index thread are cloned, as they are between real ones. */
export function watched(threads: RecallThreads) {
  const seen = {
    started: 0,
    ready: 0,
    jobs: 0,
    answers: 0,
    running: new Set<RecallThread>(),
    failures: [] as string[],
  };
  const indexer = {
    started: 0,
    ready: 0,
    jobs: [] as IndexJob[],
    running: new Set<Indexer>(),
    /** So long the main thread has yet to block until it hears an answer. */
    silentMs: 0,
    events: undefined as IndexerEvents | undefined,
  };
  const recallThreads: RecallThreads = {
    ...threads,
    onFailure: (error) => seen.failures.push((error as Error).message),
    startIndexer(events) {
      indexer.started++;
      indexer.events = events;
      const thread = threads.startIndexer({
        ...events,
        ready: () => (indexer.ready++, events.ready()),
        answered: (answer) => events.answered(structuredClone(answer)),
      });
      indexer.running.add(thread);
      return {
        send: (job) => (indexer.jobs.push(job), thread.send(structuredClone(job))),
        receive(waitMs) {
          indexer.silentMs -= waitMs;
          return indexer.silentMs > 0 ? undefined : structuredClone(thread.receive(waitMs));
        },
        end: () => (indexer.running.delete(thread), thread.end()),
      };
    },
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
  return { seen, indexer, recallThreads };
}
