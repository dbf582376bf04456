import type { GuardedTable } from '../table/guarded-table.js';
import { bytesLeftBehind, updateFor } from '../table/image-updates.js';
import type { TableImage } from '../table/table-image.js';
import type { JobMessage, RecallThread, Task } from './messages.js';

/** The image of a table that a thread was sent last. */
interface Sent {
  readonly number: number;
  readonly applied: number;
  readonly arrays: TableImage['arrays'];
  usedAtTick: number;
}

export interface PoolThread extends RecallThread {
  readonly hasVectorAccess: boolean;
}

/** What the pool knows of one thread. */
export class PoolWorker<Job> {
  readonly thread: PoolThread;
  /** In the order in which they are answered. */
  readonly jobs: Job[] = [];
  isReady = false;
  /** When it was started, last answered, or got a job after having none. */
  activeAtTick: number;
  /** Buffers that the tables no longer use. V8 does not count shared memory, so the thread may keep them until it ends. */
  garbageBytes = 0;
  readonly #sent = new Map<GuardedTable, Sent>();
  readonly #numbers = new WeakMap<GuardedTable, number>();
  #jobsSent = 0;

  constructor(thread: PoolThread, tick: number) {
    this.thread = thread;
    this.activeAtTick = tick;
  }

  /** Whether it may have arrays of the table. */
  knows(table: GuardedTable): boolean {
    return this.#numbers.has(table);
  }

  /** The table has a reader for this job, so it does not change. */
  send(table: GuardedTable, task: Task, tick: number): void {
    const number = ++this.#jobsSent;
    let sent = this.#sent.get(table);
    let update: JobMessage['update'];
    if (sent?.applied !== table.applied) {
      const image = table.asApplied.image('for threads');
      update = updateFor(sent?.arrays ?? [], image);
      if (sent && update.arrays.length > 0) this.garbageBytes += bytesLeftBehind(sent.arrays, image.arrays);
      // A table is known by the number of its first job.
      if (!this.#numbers.has(table)) this.#numbers.set(table, number);
      sent = { number: this.#numbers.get(table)!, applied: table.applied, arrays: image.arrays, usedAtTick: tick };
      this.#sent.set(table, sent);
    }
    sent.usedAtTick = tick;
    this.thread.send({ number, table: sent.number, update, task });
  }

  /** A table that changes and is no longer recalled may have replaced all arrays that the thread has of it. */
  writeOffUnusedSince(tick: number): void {
    for (const [table, { applied, arrays, usedAtTick }] of this.#sent) {
      if (usedAtTick >= tick || applied === table.applied) continue;
      this.garbageBytes += bytesLeftBehind(arrays, []);
      this.#sent.delete(table);
    }
  }
}
