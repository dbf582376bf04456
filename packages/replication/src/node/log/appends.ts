import { EngramError, type Instant } from '@engram/kernel';
import type { AckLevel } from '../../core/index.js';
import type { AppendOutcome, NewAppend } from '../../core/log/append-sender.js';
import type { AppendFailure } from '../../core/log/forward-messages.js';
import { positionOf } from '../../core/log/ledger.js';
import { entryOverheadBytes } from '../../core/shipping/log-writer.js';
import type { CursorStatus } from './cursor-list.js';

interface Waiter extends NewAppend {
  resolve(position: number): void;
  reject(error: Error): void;
}

const gatheredBytesMax = 16 * 1024 * 1024;
const waitingBytesMax = 64 * 1024 * 1024;
const waitingMax = 65_536;
const retryHint = 'It may still be committed, so a retry can append it twice. status() shows the other replicas.';

/** The appends that have no result yet. They are gathered, and then handed to the core together. */
export class Appends {
  /** Why the write-ahead log refused its last append. */
  diskError: EngramError | undefined;
  /** Says why no primary has taken an operation. */
  explainUndelivered: (operation: Uint8Array) => Error = () => notPrimary([]);
  /** Finds the cursor that keeps a full disk from being freed. */
  findHolder: () => CursorStatus | undefined = () => undefined;
  lastSerial = 0;
  readonly #waiting = new Map<number, Waiter>();
  #waitingBytes = 0;
  #gathered: Waiter[] = [];
  #gatheredBytes = 0;
  readonly #keepAlive: () => () => void;
  #letProcessEnd: (() => void) | undefined;

  constructor(keepAlive: () => () => void) {
    this.#keepAlive = keepAlive;
  }

  get size(): number {
    return this.#waiting.size;
  }

  get hasGathered(): boolean {
    return this.#gathered.length > 0;
  }

  /**
   * Resolves to the position of the operation.
   * @throws EngramError `overloaded`
   */
  add(operation: Uint8Array, level: AckLevel, deadline: Instant): Promise<number> {
    if (this.#gatheredBytes >= gatheredBytesMax || this.#waitingBytes >= waitingBytesMax || this.size >= waitingMax)
      throw overloaded();
    if (this.size === 0) this.#letProcessEnd = this.#keepAlive();
    this.lastSerial++;
    this.#gatheredBytes += operation.length + entryOverheadBytes;
    this.#waitingBytes += operation.length;
    return new Promise((resolve, reject) => {
      const waiter = { serial: this.lastSerial, level, operation, deadline, resolve, reject };
      this.#waiting.set(waiter.serial, waiter);
      this.#gathered.push(waiter);
    });
  }

  takeGathered(): NewAppend[] {
    this.#gatheredBytes = 0;
    return this.#gathered.splice(0).filter(({ serial }) => this.#waiting.has(serial));
  }

  refuseGathered(error: Error): void {
    const refusal = this.#withHolder(error);
    for (const { serial } of this.takeGathered()) this.reject(serial, refusal);
  }

  failAll(error: Error): void {
    for (const serial of this.#waiting.keys()) this.reject(serial, error);
  }

  reject(serial: number, error: Error): void {
    this.#remove(serial)?.reject(error);
  }

  conclude(serial: number, outcome: AppendOutcome): void {
    const waiter = this.#remove(serial);
    if (outcome.kind === 'acknowledged') waiter?.resolve(positionOf(outcome.seq));
    else if (outcome.kind === 'undelivered')
      waiter?.reject(this.#withHolder(this.explainUndelivered(waiter.operation)));
    else if (outcome.kind === 'unknown') waiter?.reject(unknownResult());
    else waiter?.reject(this.#withHolder(this.#errorOf(outcome, waiter.level)));
  }

  #withHolder(error: Error): Error {
    if (!(error instanceof EngramError && error.code === 'disk_full')) return error;
    const holder = this.findHolder();
    if (!holder) return error;
    const message = `${error.message}; no trim passes the cursor ${holder.name} at position ${holder.position}`;
    const details = { ...error.details, cursor: holder.name };
    return new EngramError('disk_full', message, { hint: error.hint, cause: error.cause, details });
  }

  #remove(serial: number): Waiter | undefined {
    const waiter = this.#waiting.get(serial);
    this.#waiting.delete(serial);
    this.#waitingBytes -= waiter?.operation.length ?? 0;
    if (waiter && this.size === 0) this.#letProcessEnd?.();
    return waiter;
  }

  #errorOf({ reason, copies, isRemote }: AppendFailure & { readonly isRemote: boolean }, level: AckLevel): Error {
    if (reason === 'overloaded') return overloaded();
    if (reason === 'headroom') return noHeadroom();
    if (reason === 'disk') return this.#diskFailure(isRemote);
    if (reason === 'disk-in-doubt')
      return this.#diskFailure(isRemote, {
        hint: 'Make room on the disk. The entry may still be committed, so a retry can append it twice.',
        details: { indeterminate: true },
      });
    const why = reason === 'deposed' ? 'before another replica was promoted' : 'in time';
    const message = `the entry did not reach the level ${level} ${why}; replicas that have it: ${copies}`;
    return new EngramError('unavailable', message, { hint: retryHint, details: { indeterminate: true, copies } });
  }

  #diskFailure(isRemote: boolean, more?: Pick<EngramError, 'hint' | 'details'>): EngramError {
    if (isRemote)
      return new EngramError('disk_full', 'the disk of the primary is full, or it cannot open a file', more);
    return new EngramError(this.diskError!.code, this.diskError!.message, { cause: this.diskError, ...more });
  }
}

/** @param problems Why other replicas cannot be reached. */
export function notPrimary(problems: readonly string[]): EngramError {
  const why = problems.length > 0 ? `: ${problems.join('; ')}` : '';
  return new EngramError('not_primary', `this replica is not the primary, and is connected to none${why}`, {
    hint: 'If the primary is lost, call promote() on one replica.',
  });
}

const overloaded = (): EngramError => new EngramError('overloaded', 'too many appends wait for the disks');

const noHeadroom = (): EngramError =>
  new EngramError('disk_full', 'the disks are almost full, and the rest is kept for consumers and replicated cursors', {
    hint: 'Let them catch up, or remove them with deleteCursor. Then call trim.',
  });

const unknownResult = (): EngramError =>
  new EngramError('unavailable', 'the primary was lost, and this replica cannot tell whether it had taken the entry', {
    hint: retryHint,
    details: { indeterminate: true },
  });
