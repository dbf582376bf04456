import { EngramError, hlcFromBigInt, hlcZero, type Clock, type Hlc, type Random } from '@engram/kernel';
import type { AckLevel, ReplicationEffect } from '../../core/index.js';
import { entryOverheadBytes } from '../../core/shipping/log-writer.js';
import type { AppendEvent } from '../../core/shipping/messages.js';
import { positionOf } from './log-storage.js';

type Outcome = Extract<ReplicationEffect, { kind: 'acknowledged' | 'indeterminate' | 'refused' }>;

const gatheredBytesMax = 16 * 1024 * 1024;

/** The appends that have no result yet. They are gathered, and then handed to the core together. */
export class Appends {
  /** Why the write-ahead log refused its last append. */
  diskError: EngramError | undefined;
  readonly #waiting = new Map<number, { resolve(position: number): void; reject(error: Error): void }>();
  #gathered: AppendEvent[] = [];
  #gatheredBytes = 0;
  #lastRequest = 0;
  readonly #clock: Clock;
  readonly #stampOffset: number;
  /** It orders nothing, and only tells entries apart that an older copy of a primary gives the same position. */
  #stamp: Hlc = hlcZero;

  constructor(clock: Clock, random: Random) {
    this.#clock = clock;
    this.#stampOffset = random.below(2 ** 31);
  }

  get size(): number {
    return this.#waiting.size;
  }

  get hasGathered(): boolean {
    return this.#gathered.length > 0;
  }

  add(payload: Uint8Array, level: AckLevel): Promise<number> {
    if (this.#gatheredBytes >= gatheredBytesMax) return Promise.reject(overloaded());
    if (!this.hasGathered) this.#stamp = hlcFromBigInt(BigInt(this.#stampOffset + Math.floor(this.#clock.now())));
    const request = ++this.#lastRequest;
    this.#gatheredBytes += payload.length + entryOverheadBytes;
    this.#gathered.push({ kind: 'append', request, partition: 0, level, entries: [{ hlc: this.#stamp, payload }] });
    return new Promise((resolve, reject) => this.#waiting.set(request, { resolve, reject }));
  }

  takeGathered(): AppendEvent[] {
    this.#gatheredBytes = 0;
    return this.#gathered.splice(0);
  }

  refuseGathered(error: Error): void {
    for (const { request } of this.takeGathered()) this.#settle(request, error);
  }

  failAll(error: Error): void {
    for (const request of this.#waiting.keys()) this.#settle(request, error);
  }

  conclude(outcome: Outcome): void {
    this.#settle(outcome.request, this.#resultOf(outcome));
  }

  #settle(request: number, result: number | Error): void {
    const waiting = this.#waiting.get(request);
    this.#waiting.delete(request);
    if (typeof result === 'number') waiting?.resolve(result);
    else waiting?.reject(result);
  }

  #resultOf(outcome: Outcome): number | Error {
    if (outcome.kind === 'acknowledged') return positionOf(outcome.token.seq);
    if (outcome.kind === 'refused') {
      if (outcome.refusal.reason === 'overloaded') return overloaded();
      if (outcome.refusal.reason !== 'log') return notPrimary(undefined);
      return this.#diskFailure();
    }
    if (outcome.reason === 'log-failed')
      return this.#diskFailure({
        hint: 'Make room on the disk. A follower may have the entry, so a retry can append it twice.',
        details: { indeterminate: true },
      });
    const { requested, copies } = outcome.durability;
    const why = outcome.reason === 'deposed' ? 'before another replica was promoted' : 'in time';
    const message = `the entry did not reach the level ${requested} ${why}; replicas that have it: ${copies}`;
    return new EngramError('unavailable', message, {
      hint: 'It may still be committed, so a retry can append it twice. status() shows the other replicas.',
      details: { indeterminate: true, copies },
    });
  }

  #diskFailure(more?: Pick<EngramError, 'hint' | 'details'>): EngramError {
    return new EngramError(this.diskError!.code, this.diskError!.message, { cause: this.diskError, ...more });
  }
}

export function notPrimary(primary: string | undefined): EngramError {
  const known = primary === undefined ? 'and is connected to none' : `which is ${primary}`;
  return new EngramError('not_primary', `this replica is not the primary, ${known}`, {
    hint: 'Append at the primary. If that is lost, call promote() on one replica.',
    details: { primary },
  });
}

const overloaded = (): EngramError => new EngramError('overloaded', 'too many appends wait for the disks');
