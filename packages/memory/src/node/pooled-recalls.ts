import { EngramError, every, nowMs, type Clock } from '@engram/kernel';
import { backgroundClock } from '@engram/kernel/node';
import type { Cue, RecallOptions, RecallResult } from '../core/index.js';
import type { LazyIndex } from '../core/lazy-index.js';
import type { RecallThread, RecallThreadEvents } from '../core/pool/messages.js';
import { RecallPool, tickMs } from '../core/pool/recall-pool.js';
import type { RamKeeper } from './recall-indexes.js';

/** Threads that answer the recalls of large spaces. `workerThreads` makes real ones. */
export interface RecallThreads {
  /** The most that run at a time. */
  readonly count: number;
  /** The main thread answers for a space with fewer memories. */
  readonly memoriesMin: number;
  /** Whether the main thread, while it has no writes, answers a recall that comes alone or finds all threads busy. */
  readonly sharesWork: boolean;
  /** @internal */
  start(events: RecallThreadEvents): RecallThread;
  /** Hears that a thread has died, hung or not started. No recall is lost by that. */
  readonly onFailure?: ((error: unknown) => void) | undefined;
}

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
  readonly #ending = new Set<Promise<void>>();
  #stopTicks: (() => void) | undefined;
  #isWaking = false;
  #hasRecalledInTurn = false;
  /** The recall before this one. The first has none, so the replay of a start is not taken for writes. */
  #latest = { position: Infinity, atMs: 0 };
  #busyUntilMs = -Infinity;
  #crowdedUntilMs = -Infinity;
  #hasTime = false;

  /** @param position Grows with every operation that the store applies. */
  constructor(
    threads: RecallThreads,
    { clock = backgroundClock, ram }: { readonly clock?: Clock; readonly ram?: RamKeeper },
    position: () => number,
  ) {
    this.#threads = threads;
    this.#clock = clock;
    this.#position = position;
    this.#pool = new RecallPool({
      threadsMax: Math.min(threads.count, Math.floor((ram?.limitBytes ?? Infinity) / ramOfThreadBytes)),
      start: (events) => this.#start(events),
      hasRoom: () => ram?.shortage === undefined,
      hasTime: () => this.#hasTime,
      wake: () => this.#wake(),
      onFailure: (error) => threads.onFailure?.(error),
    });
  }

  /**
   * Returns undefined if the caller is to recall by itself. The promise has no result if the time is up before the recall
   * begins, or if the index is dropped.
   */
  recall(
    index: LazyIndex,
    cue: Cue,
    options: RecallOptions,
    inTime: () => boolean,
  ): Promise<RecallResult | undefined> | undefined {
    if (this.#threads.count === 0 || index.size < this.#threads.memoriesMin) return undefined;
    const table = index.ownTable();
    // The floats of vectors are in the store, which only this thread reads.
    const staysHere = this.#isLone() || cue.embedding !== undefined;
    if (staysHere && table.applied === table.accepted) return undefined;
    return new Promise((resolve, reject) => {
      this.#pool.submit({ table, task: { kind: 'recall', cue, options }, inTime, resolve, reject }, staysHere);
      this.#stopTicks ??= every(this.#clock, tickMs, () => this.#tick());
    });
  }

  /** Resolves when the threads have freed what they kept. */
  async endThreads(): Promise<void> {
    this.#pool.endThreads();
    await Promise.all(this.#ending);
  }

  /** Recalls that have not been answered fail with `shutting_down`. */
  async close(): Promise<void> {
    this.#stopTicks?.();
    this.#pool.close(new EngramError('shutting_down', 'the store was closed before the recall completed'));
    await Promise.all(this.#ending);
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

  #start(events: RecallThreadEvents): RecallThread {
    const thread = this.#threads.start(events);
    return {
      send: (job) => thread.send(job),
      interrupt: () => thread.interrupt(),
      end: () => {
        const ending: Promise<void> = Promise.resolve(thread.end()).then(() => void this.#ending.delete(ending));
        this.#ending.add(ending);
      },
    };
  }

  #wake(): void {
    if (this.#isWaking) return;
    this.#isWaking = true;
    this.#clock.soon(() => {
      this.#isWaking = false;
      this.#pool.advance();
    });
  }

  #tick(): void {
    this.#pool.tick();
    if (this.#pool.needsTicks) return;
    this.#stopTicks?.();
    this.#stopTicks = undefined;
  }
}
