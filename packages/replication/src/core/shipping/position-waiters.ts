import { plusMs, type Instant } from '@engram/kernel';
import { startPosition } from './epoch-history.js';
import type { ReplicationEvent } from './messages.js';
import type { PartitionReplica } from './partition-replica.js';
import type { ReplicationContext } from './context.js';

/** About 30 years. An instant cannot hold `Infinity`. */
const waitMsMax = 1e12;

interface Waiter {
  readonly request: number;
  readonly epoch: number;
  readonly seq: number;
  readonly deadline: Instant;
}

/** Reads with a session token that wait until this replica has applied the client's write. */
export class PositionWaiters {
  readonly #shared: ReplicationContext;
  readonly #byPartition = new Map<number, Waiter[]>();
  #size = 0;
  /** A lower bound of all deadlines. */
  #next: Instant | undefined;

  constructor(shared: ReplicationContext) {
    this.#shared = shared;
  }

  get size(): number {
    return this.#size;
  }

  add({ request, token, waitMs }: Extract<ReplicationEvent, { kind: 'await-position' }>, now: Instant): void {
    // The token comes from a client. It must not create state for a partition that this node does not have.
    const copy = this.#shared.replicas.get(token.partition);
    if (copy === undefined)
      return void this.#shared.effects.push({ kind: 'position-timeout', request, position: startPosition });
    if (copy.hasApplied(token)) return void this.#shared.effects.push({ kind: 'position-reached', request });
    if (!(waitMs > 0) || this.#size >= this.#shared.options.waitersMax)
      return void this.#shared.effects.push({ kind: 'position-timeout', request, position: copy.position });
    const waiter = { request, epoch: token.epoch, seq: token.seq, deadline: plusMs(now, Math.min(waitMs, waitMsMax)) };
    this.#byPartition.set(token.partition, [...(this.#byPartition.get(token.partition) ?? []), waiter]);
    this.#size++;
    if (this.#next === undefined || waiter.deadline < this.#next) this.#next = waiter.deadline;
  }

  /** Answers the reads whose position the replica has now applied. */
  advanced(copy: PartitionReplica): void {
    const waiters = this.#byPartition.get(copy.partition);
    if (waiters === undefined) return;
    this.#keep(copy.partition, waiters, (waiter) => {
      if (!copy.hasApplied(waiter)) return true;
      this.#shared.effects.push({ kind: 'position-reached', request: waiter.request });
      return false;
    });
  }

  expire(now: Instant): void {
    if (this.#next === undefined || this.#next > now) return;
    this.#next = undefined;
    for (const [partition, waiters] of this.#byPartition) {
      const { position } = this.#shared.replicas.get(partition)!;
      this.#keep(partition, waiters, (waiter) => {
        if (waiter.deadline <= now) {
          this.#shared.effects.push({ kind: 'position-timeout', request: waiter.request, position });
          return false;
        }
        if (this.#next === undefined || waiter.deadline < this.#next) this.#next = waiter.deadline;
        return true;
      });
    }
  }

  nextDeadline(): Instant | undefined {
    return this.#next;
  }

  #keep(partition: number, waiters: readonly Waiter[], keeps: (waiter: Waiter) => boolean): void {
    const kept = waiters.filter(keeps);
    this.#size -= waiters.length - kept.length;
    if (kept.length > 0) this.#byPartition.set(partition, kept);
    else this.#byPartition.delete(partition);
  }
}
