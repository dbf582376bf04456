import { EngramError, nowMs, type Clock } from '@engram/kernel';
import { backgroundClock } from '@engram/kernel/internal/node';
import type { Indexer, IndexerEvents } from '../../core/backlog/index-jobs.js';
import type { GuardedTable } from '../../core/table/guarded-table.js';
import type { RecallOptions, RecallResult } from '../../core/cue.js';
import type { RecallThread, RecallThreadEvents, VectorAccess } from '../../core/pool/messages.js';
import type { PoolThread } from '../../core/pool/pool-worker.js';
import { RecallPool, type PoolRequest } from '../../core/pool/recall-pool.js';
import { scratchAreas } from '../../core/vectors/scratch-areas.js';
import type { FileJob, FileWrite } from '../segments/file-write.js';
import type { WriterThreadHost } from '../segments/writer-thread.js';
import type { RamKeeper } from './recall-indexes.js';
import type { Search } from './recall-spaces.js';
import { ThreadDriver } from './thread-driver.js';

/** Threads that index large spaces and answer their recalls. `workerThreads` makes real ones. */
export interface RecallThreads {
  /** The most that answer recalls at a time. Unless it is 0, one more indexes. */
  readonly count: number;
  /** The main thread indexes and answers for a space with fewer memories. */
  readonly memoriesMin: number;
  /** Whether the main thread, while it has no writes, answers a recall that comes alone or finds all threads busy. */
  readonly sharesWork: boolean;
  /** @internal */
  start(events: RecallThreadEvents, vectors?: VectorAccess): RecallThread;
  /** Without it, the main thread indexes. @internal */
  startIndexer?(events: IndexerEvents): Indexer;
  /** Without it, or if it declines, the main thread writes a segment. @internal */
  startWriter?(job: FileJob, host: WriterThreadHost): FileWrite | undefined;
  /** Hears that a thread has died, hung or not started. No write is lost by that. */
  readonly onFailure?: ((error: unknown) => void) | undefined;
}

/** For a store without threads, whose recalls may still have to wait for their turn. */
export const noThreads: RecallThreads = {
  count: 0,
  memoriesMin: Infinity,
  sharesWork: true,
  start() {
    throw new Error('this store has no threads');
  },
};

/** With more than one write in this time, the main thread is kept free for them, for as long again. */
const busyMs = 20;
/** For so long after two recalls overlapped, one that finds the threads idle is probably the first of several. */
const crowdedMs = 20;
/** A thread takes about a sixth of this. */
const ramOfThreadBytes = 256 * 2 ** 20;

/** Runs a `RecallPool`: gives it time and threads, and sends it the recalls that are worth it. */
export class PooledRecalls {
  readonly #threads: RecallThreads;
  readonly #clock: Clock;
  readonly #position: () => number;
  readonly #pool: RecallPool;
  /** Whether the RAM allows a thread now. */
  readonly hasThreads: () => boolean;
  readonly #driver: ThreadDriver;
  readonly #file: string | undefined;
  readonly #freeScratchAreas = Array.from({ length: scratchAreas - 1 }, (_, at) => at + 1);
  /** How many callers keep the threads from opening the file. */
  #fileClosers = 0;
  #hasRecalledInTurn = false;
  /** The recall before this one. The first has none, so the replay of a start is not taken for writes. */
  #latest = { position: Infinity, atMs: 0 };
  #busyUntilMs = -Infinity;
  #crowdedUntilMs = -Infinity;
  #hasTime = false;

  /**
   * @param position Grows with every operation that the store applies.
   * @param file The lmdb file. Without one, the main thread answers the cues with vectors.
   */
  constructor(
    threads: RecallThreads,
    { clock = backgroundClock, ram }: { readonly clock?: Clock; readonly ram?: RamKeeper },
    position: () => number,
    file?: string,
  ) {
    this.#threads = threads;
    this.#clock = clock;
    this.#position = position;
    this.#file = file;
    const threadsMax = Math.min(threads.count, Math.floor((ram?.limitBytes ?? Infinity) / ramOfThreadBytes));
    const hasRoom = (): boolean => ram?.shortage === undefined;
    this.hasThreads = () => threadsMax > 0 && hasRoom();
    this.#pool = new RecallPool({
      threadsMax,
      start: (events) => this.#start(events),
      sharesVectors: (table) => this.#sharesVectors(table),
      hasRoom,
      hasTime: () => this.#hasTime,
      wake: () => this.#driver.wake(),
      onFailure: (error) => threads.onFailure?.(error),
    });
    this.#driver = new ThreadDriver(clock, this.#pool);
  }

  /**
   * Returns undefined if the caller is to recall by itself. The promise has no result if the time is up before the recall
   * begins, or if the index is dropped or behind.
   *
   * @param take Makes the result of the promise. It is called before the changes that have waited for the recall are applied.
   */
  recall<Taken>(
    { space, index, cue }: Search,
    options: RecallOptions,
    { inTime, readTexts }: Pick<PoolRequest, 'inTime' | 'readTexts'>,
    take: (found: RecallResult) => Taken,
  ): Promise<Taken | undefined> | undefined {
    const isLarge = this.#threads.count > 0 && index.size >= this.#threads.memoriesMin;
    const table = isLarge ? index.ownTable() : index.table;
    if (table === undefined) return undefined;
    const staysHere = !isLarge || this.#isLone() || (cue.embedding !== undefined && !this.#sharesVectors(table));
    if (staysHere && table.applied === table.accepted && !table.asApplied.isLent) return undefined;
    // A message would copy the whole buffer of which the vector is a view.
    const sent = cue.embedding === undefined ? cue : { ...cue, embedding: cue.embedding.slice() };
    return new Promise((resolveTaken, reject) => {
      const resolve = (found: RecallResult | undefined): void => {
        try {
          resolveTaken(found && take(found));
        } catch (error) {
          reject(error);
        }
      };
      this.#pool.submit(
        { table, task: { kind: 'recall', space, cue: sent, options }, inTime, readTexts, resolve, reject },
        staysHere,
      );
      this.#driver.startTicks();
    });
  }

  /** Must be called when a backlog has become shorter. */
  progressed(): void {
    this.#pool.applied();
  }

  /** Resolves when the threads have freed what they kept. */
  async endThreads(): Promise<void> {
    this.#pool.endThreads();
    await this.#driver.ended();
  }

  /** No thread has the file open during the work: Windows would not replace it, and other systems would keep the old one. */
  async withFileClosed(work: () => Promise<void>): Promise<void> {
    this.#fileClosers++;
    try {
      await this.endThreads();
      await work();
    } finally {
      this.#fileClosers--;
    }
  }

  /** Recalls that have not been answered fail with `shutting_down`. */
  async close(): Promise<void> {
    this.#driver.stopTicks();
    this.#pool.close(new EngramError('shutting_down', 'the store was closed before the recall completed'));
    await this.#driver.ended();
  }

  #sharesVectors(table: GuardedTable): boolean {
    return this.#file !== undefined && this.#fileClosers === 0 && table.asApplied.vectors.suitThreads;
  }

  #isLone(): boolean {
    const now = nowMs(this.#clock);
    const position = this.#position();
    // One write between two recalls is a client that does both in turn.
    const writesMax = Math.max(1, (now - this.#latest.atMs) / busyMs);
    if (position - this.#latest.position > writesMax) this.#busyUntilMs = now + busyMs;
    this.#latest = { position, atMs: now };
    this.#hasTime = this.#threads.sharesWork && now >= this.#busyUntilMs;
    if (!this.#pool.isIdle) this.#crowdedUntilMs = now + crowdedMs;
    if (this.#hasRecalledInTurn) return false;
    this.#hasRecalledInTurn = true;
    this.#clock.soon(() => (this.#hasRecalledInTurn = false));
    return this.#hasTime && now >= this.#crowdedUntilMs;
  }

  #start(events: RecallThreadEvents): PoolThread {
    const [file, scratchArea] = [this.#file, this.#freeScratchAreas.at(-1)];
    const vectors = file === undefined || scratchArea === undefined ? undefined : { file, scratchArea };
    const thread = this.#threads.start(events, vectors);
    if (vectors) this.#freeScratchAreas.pop();
    const onFreed = (): void => {
      if (vectors) this.#freeScratchAreas.push(vectors.scratchArea);
    };
    return {
      hasVectorAccess: vectors !== undefined,
      send: (job) => thread.send(job),
      interrupt: () => thread.interrupt(),
      end: () => this.#driver.end(thread, onFreed),
    };
  }
}
