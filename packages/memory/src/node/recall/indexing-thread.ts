import type { Clock } from '@engram/kernel';
import { backgroundClock } from '@engram/kernel/internal/node';
import type { Indexer, IndexerEvents } from '../../core/backlog/index-jobs.js';
import { IndexThread } from '../../core/backlog/index-thread.js';
import { textWeights } from '../../core/backlog/text-changes.js';
import { areAllocationsLimited } from '../../core/growable.js';
import type { IndexingPace } from './indexing-pace.js';
import type { RecallThreads } from './pooled-recalls.js';
import { ThreadDriver } from './thread-driver.js';

/** Fewer texts at a time take the main thread less than half a millisecond, which is not worth the RAM of a thread. */
const startWeight = 32 * textWeights.min;

/** Runs an `IndexThread` for the pace of a store: gives it time and a thread. */
export class IndexingThread {
  readonly #threads: RecallThreads;
  readonly #thread: IndexThread;
  readonly #driver: ThreadDriver;

  /** @param hasRoom Whether the RAM allows a thread now. */
  constructor(threads: RecallThreads, pace: IndexingPace, hasRoom: () => boolean, clock: Clock = backgroundClock) {
    this.#threads = threads;
    this.#thread = new IndexThread({
      memoriesMin: threads.startIndexer ? threads.memoriesMin : Infinity,
      startWeight: threads.sharesWork ? startWeight : 0,
      start: (events) => this.#start(events),
      // Only the main thread can check an allocation against an rlimit.
      hasRoom: () => hasRoom() && !areAllocationsLimited(),
      wake: () => this.#driver.wake(),
      progressed: () => pace.progressed(),
      handBack: (table) => pace.readLater(table),
      onFailure: (error) => threads.onFailure?.(error),
    });
    this.#driver = new ThreadDriver(clock, this.#thread);
    pace.thread = this.#thread;
  }

  /** Resolves when the thread has freed what it kept. Another is started when it is needed. */
  async end(): Promise<void> {
    this.#thread.end();
    await this.#driver.ended();
  }

  /** The pace must be closed first. */
  async close(): Promise<void> {
    this.#driver.stopTicks();
    await this.end();
  }

  #start(events: IndexerEvents): Indexer {
    this.#driver.startTicks();
    const indexer = this.#threads.startIndexer!(events);
    return { ...indexer, end: () => this.#driver.end(indexer) };
  }
}
