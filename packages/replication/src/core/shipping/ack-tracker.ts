import type { Instant } from '@engram/kernel';
import { ackLevels, type AckLevel } from './partition-assignment.js';

/** A write that waits until everything up to `seq` has reached `level`. */
export interface PendingAck {
  readonly request: number;
  readonly partition: number;
  readonly seq: number;
  readonly level: AckLevel;
  deadline: Instant;
  /** Number of deadlines so far, including the current one. */
  rounds: number;
  /** True if the write was answered. It may stay in the deadline queue until its turn. */
  done: boolean;
}

/** The waiting writes of one partition, by ack level. Within a level they are answered in log order. */
export class AckTracker {
  /** In the order of `ackLevels`. */
  readonly #queues = ackLevels.map((): PendingAck[] => []);
  #size = 0;

  get size(): number {
    return this.#size;
  }

  add(pending: PendingAck): void {
    this.#queueOf(pending.level).push(pending);
    this.#size++;
  }

  /** Whether writes of this level wait. */
  has(level: AckLevel): boolean {
    return this.#queueOf(level).length > 0;
  }

  /** Removes and returns the writes of `level` up to `seq`, except those that were already answered. */
  take(level: AckLevel, seq: number): readonly PendingAck[] {
    const queue = this.#queueOf(level);
    let taken = 0;
    while (taken < queue.length && (queue[taken]!.seq <= seq || queue[taken]!.done)) taken++;
    if (taken === 0) return none;
    const out = queue.splice(0, taken);
    this.#size -= out.length;
    return out.filter(({ done }) => !done);
  }

  /** Removes and returns the writes after `seq`. */
  takeAfter(seq: number): readonly PendingAck[] {
    const out: PendingAck[] = [];
    for (const queue of this.#queues) {
      const first = queue.findIndex((pending) => pending.seq > seq);
      if (first >= 0) for (const pending of queue.splice(first)) out.push(pending);
    }
    this.#size -= out.length;
    return out.filter(({ done }) => !done);
  }

  /** Removes and returns all writes. */
  clear(): readonly PendingAck[] {
    return ackLevels.flatMap((level) => this.take(level, Infinity));
  }

  #queueOf(level: AckLevel): PendingAck[] {
    return this.#queues[ackLevels.indexOf(level)]!;
  }
}

const none: readonly PendingAck[] = [];
