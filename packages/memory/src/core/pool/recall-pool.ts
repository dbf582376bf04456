import type { RecallResult } from '../cue.js';
import type { GuardedTable, TableReader, TableWatcher } from '../table/guarded-table.js';
import type { JobAnswer, RecallThreadEvents, Task } from './messages.js';
import { PoolWorker, type PoolThread } from './pool-worker.js';
import { perform } from './table-copies.js';

/** How often the driver calls `tick`. */
export const tickMs = 250;

export const poolLimits = {
  /** Beyond it, the main thread answers a recall at once, which slows down whoever sends them. */
  waitingMax: 1_024,
  /** So many keep a thread busy while the main thread is. */
  jobsOfThreadMax: 16,
  /**
   * When each thread has so many, a main thread that has time answers one recall in each of its turns. With fewer, a thread
   * runs out of jobs during such a turn.
   */
  jobsBeforeHelp: 8,
  /** Another thread is started when each has so many jobs. */
  jobsOfBusyThread: 2,
  garbageBytesMax: 32 * 2 ** 20,
  silentTicksMax: 8,
  startTicksMax: 240,
  /** Five minutes, because a new thread needs thousands of recalls until its code is optimised. */
  idleTicksMax: 1_200,
  /** No thread is started for so long after one could not be. */
  pauseTicks: 120,
} as const;

export interface PoolHost {
  readonly threadsMax: number;
  start(events: RecallThreadEvents): PoolThread;
  /** Whether threads can search the vectors of the table now. */
  sharesVectors(table: GuardedTable): boolean;
  /** Whether there is RAM for another thread, or for a shared copy of a table. */
  hasRoom(): boolean;
  /** Whether the main thread has no writes to serve. */
  hasTime(): boolean;
  /** Asks for a call of `advance` in a later turn. */
  wake(): void;
  onFailure(error: unknown): void;
}

export interface PoolRequest {
  readonly table: GuardedTable;
  readonly task: Task;
  inTime(): boolean;
  /** Begins to index the backlog of the table. */
  readTexts(): void;
  /**
   * Undefined if the time was up before its turn, or the table was released or is behind. During this call, the table has each hit, or
   * has it as `leaving`.
   */
  resolve(result: RecallResult | undefined): void;
  reject(error: unknown): void;
}

interface Job extends TableReader {
  readonly request: PoolRequest;
  /** A job goes to a thread only once, so none is repeated without end. */
  staysHere: boolean;
  /** Whether the table has changed since the job began to hold it. It goes to no thread then, so that it is not revoked without end. */
  isRevoked: boolean;
  worker: Worker | undefined;
}

type Worker = PoolWorker<Job>;

/**
 * Decides which thread answers a recall, and when. A recall holds its table once that has the rows of the changes before it,
 * and begins once the index thread has read their texts. Whatever a thread does not answer, the main thread does.
 */
export class RecallPool implements TableWatcher {
  readonly #host: PoolHost;
  readonly #workers = new Set<Worker>();
  #waiting: Job[] = [];
  /** The jobs that `advance` is looking at are not among those that wait. */
  #isAdvancing = false;
  #tick = 0;
  #startsFromTick = 0;

  constructor(host: PoolHost) {
    this.#host = host;
  }

  /** Whether no recall waits or runs. */
  get isIdle(): boolean {
    for (const { jobs } of this.#workers) if (jobs.length > 0) return false;
    return this.#waiting.length === 0;
  }

  get needsTicks(): boolean {
    return this.#workers.size + this.#waiting.length > 0 || this.#tick < this.#startsFromTick;
  }

  /** @param staysHere Whether the main thread is to answer it, when its turn has come. */
  submit(request: PoolRequest, staysHere: boolean): void {
    const { table } = request;
    table.watcher = this;
    const job: Job = {
      request,
      staysHere,
      isRevoked: false,
      worker: undefined,
      revoke: () => {
        job.isRevoked = true;
        job.staysHere = true;
        this.#interrupt(job.worker);
        this.#host.wake();
      },
    };
    const place = this.#place(job);
    if (place === 'thread') return;
    if (place === 'here' || this.#waiting.length >= poolLimits.waitingMax) return this.#answerHere(job);
    this.#waiting.push(job);
    if (place === 'here-or-later') this.#host.wake();
  }

  /** Begins the jobs whose turn has come. The main thread answers one of them at most, so that its turn stays short. */
  advance(mayAnswer = true): void {
    if (this.#waiting.length === 0) return;
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#isAdvancing = true;
    let answersLeft = Number(mayAnswer);
    const left = waiting.filter((job) => {
      const { request } = job;
      if (!request.inTime() || request.table.isReleased) {
        this.#finish(job, undefined);
        return false;
      }
      const place = this.#place(job);
      if (place === 'thread' || place === 'later') return place === 'later';
      if (answersLeft-- > 0) return void this.#answerHere(job);
      this.#host.wake();
      return true;
    });
    this.#isAdvancing = false;
    this.#waiting = [...this.#waiting, ...left];
  }

  tick(): void {
    const tick = ++this.#tick;
    for (const worker of this.#workers) {
      const quiet = tick - worker.activeAtTick;
      worker.writeOffUnusedSince(tick - poolLimits.idleTicksMax);
      if (!worker.isReady) {
        if (quiet > poolLimits.startTicksMax) this.#fail(worker, new Error('it did not start'));
      } else if (worker.jobs.length > 0 && quiet > poolLimits.silentTicksMax)
        this.#fail(worker, new Error('it did not answer'));
      else if (quiet > poolLimits.idleTicksMax || worker.garbageBytes > poolLimits.garbageBytesMax) this.#end(worker);
    }
    this.advance();
  }

  /** Frees all that the threads keep, words of cues included. Others are started when they are needed. */
  endThreads(): void {
    for (const worker of this.#workers) this.#end(worker);
  }

  /** Ends the threads, and rejects all recalls. */
  close(error: unknown): void {
    this.endThreads();
    for (const job of this.#waiting.splice(0)) {
      job.request.table.leave(job);
      job.request.reject(error);
    }
  }

  /** Must also be called when the index thread has answered. */
  applied(): void {
    if (this.#waiting.length > 0 || this.#isAdvancing) this.#host.wake();
  }

  released(table: GuardedTable): void {
    for (const worker of this.#workers) if (worker.knows(table)) this.#end(worker);
    this.applied();
  }

  /** Sends the job to a thread, or says what else is to happen. */
  #place(job: Job): 'thread' | 'here' | 'later' | 'here-or-later' {
    const { table, task } = job.request;
    if (!table.isReleased && !table.enter(job)) return 'later';
    if (this.#waitsForTexts(job)) return 'later';
    // The caller searches in the moment when the main thread has caught up, which steady writes could hide from this pool.
    if (table.asApplied.isBehind) return 'here';
    const hasVector = task.cue.embedding !== undefined;
    if (job.staysHere || table.isReleased || (hasVector && !this.#host.sharesVectors(table))) return 'here';
    const worker = this.#leastBusy(hasVector);
    if (worker === undefined) return 'here';
    if (worker.jobs.length >= poolLimits.jobsBeforeHelp && this.#host.hasTime()) return 'here-or-later';
    if (worker.jobs.length >= poolLimits.jobsOfThreadMax) return 'later';
    return this.#send(job, worker) ? 'thread' : 'here';
  }

  /** A job that was revoked reads a short backlog itself. */
  #waitsForTexts({ request, isRevoked }: Job): boolean {
    if (request.table.isReleased) return false;
    const table = request.table.asApplied;
    request.readTexts();
    return table.isLent && (table.isBehind || !isRevoked);
  }

  /** Undefined while none is ready. Starts another one if all are busy. */
  #leastBusy(forVector: boolean): Worker | undefined {
    let best: Worker | undefined;
    let isStarting = false;
    for (const worker of this.#workers) {
      if (!worker.isReady) isStarting = true;
      else if (forVector && !worker.thread.hasVectorAccess) continue;
      else if (best === undefined || worker.jobs.length < best.jobs.length) best = worker;
    }
    if (!isStarting && (best === undefined || best.jobs.length >= poolLimits.jobsOfBusyThread)) this.#start();
    return best;
  }

  #start(): void {
    const host = this.#host;
    if (this.#workers.size >= host.threadsMax || this.#tick < this.#startsFromTick || !host.hasRoom()) return;
    try {
      const events: RecallThreadEvents = {
        ready: () => {
          worker.isReady = true;
          worker.activeAtTick = this.#tick;
          this.advance();
        },
        answered: (answer) => this.#answered(worker, answer),
        failed: (error) => this.#fail(worker, error),
      };
      const worker: Worker = new PoolWorker(host.start(events), this.#tick);
      this.#workers.add(worker);
    } catch (error) {
      this.#pauseAfter(error);
    }
  }

  #send(job: Job, worker: Worker): boolean {
    const { table, task } = job.request;
    job.staysHere = true;
    if (!table.asApplied.isShared && !this.#host.hasRoom()) return false;
    try {
      table.share();
      worker.send(table, task, this.#tick);
    } catch (error) {
      this.#end(worker);
      this.#pauseAfter(error);
      return false;
    }
    job.worker = worker;
    if (worker.jobs.push(job) === 1) worker.activeAtTick = this.#tick;
    return true;
  }

  /** Beyond `waitingMax`, the job may not have had its turn. */
  #answerHere(job: Job): void {
    const { table, task } = job.request;
    try {
      const read = table.enter(job) ? table.asApplied : table.forReading();
      const isBehind = read.isBehind && !read.isLent;
      if (!table.isReleased && !isBehind) read.readTexts();
      job.request.resolve(table.isReleased || isBehind ? undefined : perform(read, task));
    } catch (error) {
      job.request.reject(error);
    }
    table.leave(job);
  }

  #finish(job: Job, answer: RecallResult | undefined): void {
    job.request.resolve(answer);
    job.request.table.leave(job);
  }

  #answered(worker: Worker, answer: JobAnswer): void {
    const job = worker.jobs.shift()!;
    worker.activeAtTick = this.#tick;
    job.worker = undefined;
    const { table } = job.request;
    // An answer may have been on its way when the job was revoked.
    const isOutdated = job.isRevoked && answer?.hits.some(({ id }) => !table.has(id)) === true;
    if (answer === undefined || isOutdated) this.#waiting.unshift(job);
    else this.#finish(job, answer);
    this.advance(false);
  }

  /** A thread that reads while its table changes may leave its own state broken, so nothing more is taken from it. */
  #interrupt(worker: Worker | undefined): void {
    if (worker !== undefined && !worker.thread.interrupt()) this.#end(worker);
  }

  #fail(worker: Worker, error: unknown): void {
    this.#end(worker);
    if (worker.isReady) this.#host.onFailure(error);
    else this.#pauseAfter(error);
  }

  #pauseAfter(error: unknown): void {
    this.#startsFromTick = this.#tick + poolLimits.pauseTicks;
    this.#host.onFailure(error);
  }

  /** Its jobs remain readers, so no table changes within this call. */
  #end(worker: Worker): void {
    if (!this.#workers.delete(worker)) return;
    void worker.thread.end();
    for (const job of worker.jobs) job.worker = undefined;
    this.#waiting.unshift(...worker.jobs);
    this.#host.wake();
  }
}
