import { msBetween, type Instant } from '@engram/kernel';
import type { AckLevel } from '@engram/replication/core';

/** Asks replication to confirm all entries of a partition. Answered by `Confirmations.answered` with the same number. */
export type Confirm = (request: number, partition: number, level: AckLevel) => void;

/** That all entries of a partition have reached `level` in an epoch. */
export interface Confirmation {
  readonly partition: number;
  readonly epoch: number;
  readonly level: AckLevel;
}

interface Request extends Confirmation {
  readonly at: Instant;
  readonly isForHandover: boolean;
}

const retryMs = 1_500;
const inFlightMax = 64;

/** The confirmations that a primary needs before it changes the replicas of a partition: those in flight, and those it has. */
export class Confirmations {
  readonly #confirm: Confirm;
  readonly #asked = new Map<number, Request>();
  readonly #confirmed = new Map<number, Confirmation & { readonly at: Instant }>();
  #nextRequest = -1;

  constructor(confirm: Confirm) {
    this.#confirm = confirm;
  }

  get held(): number {
    return Math.max(this.#asked.size, this.#confirmed.size);
  }

  /** Whether the confirmation came at least `agoMs` ago. If it has not come, requests it. */
  ensure(wanted: Confirmation, agoMs: number, now: Instant): boolean {
    const { partition, epoch, level } = wanted;
    const confirmed = this.#confirmed.get(partition);
    if (confirmed?.epoch === epoch && (confirmed.level === level || confirmed.level === 'all'))
      return msBetween(confirmed.at, now) >= agoMs;
    const isAsked = [...this.#asked.values()].some(
      (asked) => asked.partition === partition && asked.epoch === epoch && asked.level === level,
    );
    if (!isAsked && this.#asked.size < inFlightMax) this.#ask({ ...wanted, at: now, isForHandover: false });
    return false;
  }

  /** Requests a quorum for the writes in flight, however many requests there are: handovers have a limit of their own. */
  askForHandover(partition: number, epoch: number, now: Instant): void {
    this.#ask({ partition, epoch, level: 'quorum', at: now, isForHandover: true });
  }

  #ask(request: Request): void {
    const number = this.#nextRequest--;
    this.#asked.set(number, request);
    this.#confirm(number, request.partition, request.level);
  }

  /** Records an answer. Returns the partition whose handover has waited for it, if there is one. */
  answered(request: number, reached: boolean, now: Instant): number | undefined {
    const asked = this.#asked.get(request);
    if (!asked) return undefined;
    this.#asked.delete(request);
    const { partition, epoch, level } = asked;
    if (reached) this.#confirmed.set(partition, { partition, epoch, level, at: now });
    return asked.isForHandover ? partition : undefined;
  }

  forget(partition: number): void {
    this.#confirmed.delete(partition);
  }

  /** Drops confirmations of earlier epochs, and requests that took too long. */
  dropStale(isPast: (partition: number, epoch: number) => boolean, now: Instant): void {
    for (const [partition, { epoch }] of this.#confirmed) if (isPast(partition, epoch)) this.forget(partition);
    for (const [request, { at }] of this.#asked) if (msBetween(at, now) > retryMs) this.#asked.delete(request);
  }
}
