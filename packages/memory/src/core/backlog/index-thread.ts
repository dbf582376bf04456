import { poolLimits, tickMs } from '../pool/recall-pool.js';
import { updated, updateFor } from '../table/image-updates.js';
import type { MemoryTable } from '../table/memory-table.js';
import { imageOf, type TableImage } from '../table/table-image.js';
import { backlogBytesMax } from './backlog-limit.js';
import type { IndexAnswer, Indexer, IndexerEvents } from './index-jobs.js';
import { textWeights } from './text-changes.js';

export const indexThreadLimits = {
  /** A job has 512 short texts at most, which take about 5 ms. */
  jobWeight: 512 * textWeights.min,
  /** Ten seconds. A single step can take one, when a large vocabulary is copied. */
  silentTicksMax: 40,
  /** So far beyond `backlogBytesMax`, whoever adds a text blocks. Only a writer that cannot wait gets there. */
  excessBytesMax: 256 * 2 ** 20,
} as const;

export interface IndexThreadHost {
  /** The main thread indexes a table with fewer memories. */
  readonly memoriesMin: number;
  /** A lighter backlog is not worth the start of a thread, nor a wait for one. */
  readonly startWeight: number;
  start(events: IndexerEvents): Indexer;
  /** Whether there is RAM for the thread, and it may allocate as it needs. */
  hasRoom(): boolean;
  /** Asks for a call of `advance` in a later turn. */
  wake(): void;
  /** A backlog has become shorter. Must not call a table. */
  progressed(): void;
  /** The main thread is to index the rest, in later turns. */
  handBack(table: MemoryTable): void;
  onFailure(error: unknown): void;
}

/** What the thread has of a text index. */
interface Known {
  readonly number: number;
  arrays: TableImage['arrays'];
  /** The `edits` of the main thread that it has seen. */
  edits: number;
}

/** One thread, from its start to its end. */
interface Run {
  readonly indexer: Indexer;
  readonly known: WeakMap<MemoryTable, Known>;
  tables: number;
  isReady: boolean;
  /** The table whose text index it may be changing. */
  job: MemoryTable | undefined;
  /** When it was started, got a job, or answered. */
  activeAtTick: number;
  /** V8 does not count shared memory, so the thread may keep it until it ends. */
  garbageBytes: number;
}

/**
 * Lends the text indexes of large tables to one thread, a job at a time and in turn. Invariant: from a job until its answer, the main
 * thread touches no array of that text index. Between jobs it has all of it, so a thread can end then without a loss.
 */
export class IndexThread {
  readonly #host: IndexThreadHost;
  /** The next in turn is first. Each has the `end` of the backlog up to which it is to be indexed. */
  readonly #lent = new Map<MemoryTable, number>();
  #run: Run | undefined;
  #tick = 0;
  #startsFromTick = 0;

  constructor(host: IndexThreadHost) {
    this.#host = host;
  }

  get needsTicks(): boolean {
    return this.#run !== undefined || this.#tick < this.#startsFromTick;
  }

  get isReady(): boolean {
    return this.#run?.isReady === true;
  }

  /** The backlogs of all tables that are lent. */
  get bytes(): number {
    let bytes = 0;
    for (const { texts } of this.#lent.keys()) bytes += texts.bytes;
    return bytes;
  }

  has(table: MemoryTable): boolean {
    return this.#lent.has(table);
  }

  /** Whether new texts are to wait for more. Each job begins with cold caches, and evicts those of the main thread. */
  gathers(table: MemoryTable): boolean {
    return table.texts.work < indexThreadLimits.jobWeight && this.#run?.known.has(table) === true;
  }

  /** Returns false if the caller is to index the texts that wait. Nothing of the table is lent then. */
  takes(table: MemoryTable): boolean {
    if (!this.#lent.has(table) && !this.#accepts(table)) return false;
    this.#lent.set(table, table.texts.end);
    // A long turn would leave the thread without a job.
    this.#receive(0);
    this.advance();
    const bytesMax = backlogBytesMax(table.size) + indexThreadLimits.excessBytesMax;
    while (this.#lent.has(table) && this.bytes > bytesMax) {
      this.#finishJob();
      this.advance();
    }
    return true;
  }

  /** Lets the main thread read the text index until it next changes the table, or the turn ends. Blocks until its job is over. */
  pause(table: MemoryTable): void {
    if (this.#run?.job !== table) return;
    this.#host.wake();
    this.#finishJob();
  }

  /**
   * Blocks until nothing of the table is lent. The thread reads the backlog meanwhile, unless that is light: the main thread would
   * take several times as long, with code and caches that are cold.
   */
  takeBack(table: MemoryTable): void {
    if (this.#run?.known.has(table) !== true && !this.#lent.has(table)) return;
    this.#host.wake();
    if (this.#run?.job === table) this.#finishJob();
    while (table.texts.weight > this.#host.startWeight && this.#accepts(table) && this.#host.hasRoom()) {
      this.#finishJob();
      if (this.#run === undefined) break;
      this.#lent.set(table, table.texts.end);
      this.#send(this.#run, table);
      this.#finishJob();
    }
    this.#lent.delete(table);
  }

  /** The table is not used any more. A thread that knows it is ended, which frees its arrays. */
  released(table: MemoryTable): void {
    const run = this.#run;
    this.#lent.delete(table);
    if (run?.known.has(table) !== true) return;
    if (run.job === table) run.job = undefined;
    this.end();
  }

  /** Gives the thread its next job. */
  advance(): void {
    const run = this.#run;
    if (run === undefined || !run.isReady || run.job !== undefined) return;
    for (const [table, end] of this.#lent) {
      if (!this.#host.hasRoom()) return this.end();
      if (table.texts.hasBefore(end)) return this.#send(run, table);
      // Its texts were withdrawn.
      this.#lent.delete(table);
      this.#host.progressed();
    }
    if (run.garbageBytes > poolLimits.garbageBytesMax) this.end();
  }

  tick(): void {
    const run = this.#run;
    const quiet = ++this.#tick - (run?.activeAtTick ?? 0);
    if (run === undefined) return;
    if (!run.isReady && quiet > poolLimits.startTicksMax) this.#fail(new Error('the index thread did not start'));
    else if (run.job !== undefined && quiet > indexThreadLimits.silentTicksMax) this.#fail(noAnswer());
    else if (quiet > poolLimits.idleTicksMax) this.end();
  }

  /** Blocks until the job is over, and frees all that the thread keeps, words included. Another is started when it is needed. */
  end(): void {
    this.#finishJob();
    this.#stop();
  }

  #accepts(table: MemoryTable): boolean {
    const host = this.#host;
    if (table.size < host.memoriesMin || !table.isShared || !table.textIndex.canChangeHands) return false;
    if (this.#run === undefined && table.texts.weight >= host.startWeight) this.#start();
    return this.isReady;
  }

  #start(): void {
    if (this.#tick < this.#startsFromTick || !this.#host.hasRoom()) return;
    try {
      const indexer = this.#host.start({
        ready: () => void (this.#run!.isReady = true),
        answered: (answer) => {
          this.#adopt(answer);
          this.advance();
        },
        failed: (error) => this.#fail(error),
      });
      this.#run = {
        indexer,
        known: new WeakMap(),
        tables: 0,
        isReady: false,
        job: undefined,
        activeAtTick: this.#tick,
        garbageBytes: 0,
      };
    } catch (error) {
      this.#fail(error);
    }
  }

  #send(run: Run, table: MemoryTable): void {
    const { textIndex, texts } = table;
    const known = run.known.get(table) ?? { number: ++run.tables, arrays: [], edits: -1 };
    run.known.set(table, known);
    try {
      const image = known.edits === textIndex.edits ? undefined : imageOf(textIndex);
      const update = image && updateFor(known.arrays, image);
      run.indexer.send({ table: known.number, update, changes: texts.batch(indexThreadLimits.jobWeight) });
      known.arrays = image?.arrays ?? known.arrays;
    } catch (error) {
      return this.#fail(error);
    }
    known.edits = textIndex.edits;
    run.job = table;
    run.activeAtTick = this.#tick;
  }

  /** Returns whether the thread has no job now. */
  #receive(waitMs: number): boolean {
    const run = this.#run;
    if (run?.job === undefined) return true;
    let answer: IndexAnswer | undefined;
    try {
      answer = run.indexer.receive(waitMs);
    } catch (error) {
      this.#fail(error);
      return true;
    }
    if (answer !== undefined) this.#adopt(answer);
    return answer !== undefined;
  }

  /** The time is counted in ticks, so that a pause of the whole process counts as one. */
  #finishJob(): void {
    for (let ticks = 0; ticks < indexThreadLimits.silentTicksMax; ticks++) if (this.#receive(tickMs)) return;
    this.#fail(noAnswer());
  }

  #adopt({ applied, update, freed, garbageBytes }: IndexAnswer): void {
    const run = this.#run!;
    const table = run.job!;
    const known = run.known.get(table)!;
    run.job = undefined;
    run.activeAtTick = this.#tick;
    run.garbageBytes += garbageBytes;
    known.arrays = updated(known.arrays, update);
    table.adoptTexts({ numbers: update.numbers, arrays: known.arrays }, applied, freed);
    const end = this.#lent.get(table)!;
    this.#lent.delete(table);
    if (table.texts.hasBefore(end)) this.#lent.set(table, end);
    this.#host.progressed();
  }

  #fail(error: unknown): void {
    const lost = this.#run?.job;
    this.#startsFromTick = this.#tick + poolLimits.pauseTicks;
    if (lost !== undefined) this.#lent.delete(lost);
    this.#stop();
    lost?.loseTexts();
    this.#host.onFailure(error);
  }

  #stop(): void {
    void this.#run?.indexer.end();
    this.#run = undefined;
    const tables = [...this.#lent.keys()];
    this.#lent.clear();
    for (const table of tables) this.#host.handBack(table);
    this.#host.progressed();
  }
}

const noAnswer = (): Error => new Error('the index thread did not answer');
