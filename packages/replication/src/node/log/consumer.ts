import { after, EngramError, nowMs } from '@engram/kernel';
import { sleep } from '@engram/kernel/node';
import { unlessAborted } from '@engram/kernel/internal/node';
import {
  cursorsMax,
  type Claim,
  type CursorStart,
  type LedgerRecord,
  type ReplicatedCursor,
} from '../../core/log/ledger.js';
import { commitRecord } from './control-records.js';
import { stuckMs } from './cursor-watch.js';
import { tooManyCursors, type Cursors } from './cursors.js';
import type { CommittedEntry, EntryHandler } from './durable-log.js';
import { EntryAttempts } from './entry-attempts.js';
import { messageOf } from './errors.js';
import { keepingAlive } from './keep-alive.js';
import type { QuorumContact } from './quorum-contact.js';
import { patienceMs } from './read-barrier.js';
import type { Readers } from './readers.js';
import type { ReplicaParts } from './replica-parts.js';

export interface ConsumerParts extends ReplicaParts {
  readonly readers: Readers;
  readonly cursors: Cursors;
  readonly contact: QuorumContact;
}

/** How long a consumer that is told to stop may take for the entry in hand. */
const stopMsMax = 5_000;
const askAgainMs = 200;

/**
 * One call of `consume`. It claims the cursor when nobody has it, and then alternates between the handler and a record that
 * advances the cursor. It begins an entry only when the last one is recorded, so a failover repeats at most one.
 *
 * Invariant: once the handler has finished an entry, this consumer does not run it again unless the cursor was set back.
 */
export class Consumer {
  /** Tells this call from all others, also from those of an earlier process. */
  readonly call: string;
  readonly #parts: ConsumerParts;
  readonly #name: string;
  readonly #handler: EntryHandler;
  readonly #runsHere: (call: string) => boolean;
  /** Aborts when no further entry is to be begun. */
  readonly #stopping = new AbortController();
  /** Aborts when the time for the entry in hand is over too. */
  readonly #abandoned = new AbortController();
  #cancelDeadline: (() => void) | undefined;
  #lastAttempts = new EntryAttempts(0);
  /** The entry that the handler is working on. */
  #inHand: { readonly position: number; readonly sinceMs: number } | undefined;
  /** Why the last step that needs the other replicas has failed. */
  #obstacle: string | undefined;

  /** @param runsHere Whether a call of `consume` is one of this process. */
  constructor(parts: ConsumerParts, name: string, handler: EntryHandler, runsHere: (call: string) => boolean) {
    const { random } = parts.settings;
    this.call = `${random.uint32().toString(36)}-${random.uint32().toString(36)}`;
    this.#parts = parts;
    this.#name = name;
    this.#handler = handler;
    this.#runsHere = runsHere;
  }

  /** Why the consumer makes no progress. */
  get problem(): string | undefined {
    const inHand = this.#inHand;
    if (inHand && nowMs(this.#parts.settings.clock) - inHand.sinceMs >= stuckMs)
      return `the handler of the consumer ${this.#name} has been at position ${inHand.position} for over ${stuckMs / 1_000} s`;
    return this.#obstacle ?? this.#attempts.failure;
  }

  /** Resolves after `stop`. */
  async run(): Promise<void> {
    try {
      await unlessAborted(this.#work(), this.#abandoned.signal);
    } catch (error) {
      if (!this.#abandoned.signal.aborted) throw error;
    } finally {
      this.#stopping.abort();
      this.#cancelDeadline?.();
    }
  }

  stop(): void {
    if (this.#stopping.signal.aborted) return;
    const { settings, driver } = this.#parts;
    this.#stopping.abort();
    this.#cancelDeadline = after(settings.foregroundClock, stopMsMax, () => {
      this.#abandoned.abort();
      driver.changes.notify();
    });
    driver.changes.notify();
  }

  get #cursor(): ReplicatedCursor | undefined {
    return this.#parts.storage.ledger.cursors.get(this.#name);
  }

  get #attempts(): EntryAttempts {
    const savedAt = this.#cursor?.savedAt ?? 0;
    if (this.#lastAttempts.savedAt !== savedAt) this.#lastAttempts = new EntryAttempts(savedAt);
    return this.#lastAttempts;
  }

  /** The token of this call's claim, while it has one. */
  get #token(): number | undefined {
    const claim = this.#cursor?.claim;
    return claim?.call === this.call && claim.replica === this.#parts.settings.id ? claim.token : undefined;
  }

  #goesOn(): boolean {
    const { ended } = this.#parts.driver.changes;
    if (this.#stopping.signal.aborted) return false;
    if (ended) throw ended;
    return true;
  }

  async #work(): Promise<void> {
    const { contact } = this.#parts;
    await this.#createCursor();
    while (this.#goesOn()) {
      const cursor = this.#cursor;
      const token = this.#token;
      if (!cursor) throw this.#deleted();
      if (token !== undefined) await this.#serve(cursor.position, token);
      else if (cursor.claim) await this.#standBy(cursor.claim);
      else await this.#claimInTurn();
    }
    const token = this.#token;
    // Otherwise the primary ends the claim, once it misses this replica.
    if (token !== undefined && contact.isHeard())
      await this.#commit({ kind: 'release', name: this.#name, token }, this.#abandoned.signal).catch(() => undefined);
  }

  async #createCursor(): Promise<void> {
    const { storage, driver, cursors, contact } = this.#parts;
    const { signal } = this.#stopping;
    const stopExpecting = cursors.expect(0);
    try {
      let isKnown = false;
      while (!isKnown && this.#goesOn()) {
        await this.#attempt(async () => {
          await unlessAborted(driver.gate.require('consume', patienceMs), signal);
          await contact.renew(signal);
          if (!this.#cursor) await this.#claim(await unlessAborted(cursors.startOf(this.#name), signal));
          isKnown = this.#cursor !== undefined;
        }, signal);
        if (!isKnown && storage.ledger.cursors.size >= cursorsMax) throw tooManyCursors();
      }
    } finally {
      stopExpecting();
    }
  }

  /** Waits for the end of another consumer's claim. */
  async #standBy({ token, call }: Claim): Promise<void> {
    this.#obstacle = undefined;
    const { settings, storage, driver } = this.#parts;
    const ended = driver.changes.until(() => this.#cursor?.claim?.token !== token, this.#stopping.signal);
    // A consumer of this process does the work itself, and lets the process end when it is idle.
    await (this.#runsHere(call) ? ended : keepingAlive(settings, ended));
    if ((this.#cursor?.position ?? Infinity) < storage.ledger.lastEntry) this.#attempts.fruitlessClaims++;
  }

  async #claimInTurn(): Promise<void> {
    const { settings, driver } = this.#parts;
    const { signal } = this.#stopping;
    const attempts = this.#attempts;
    const isOver = (): boolean => signal.aborted || this.#cursor?.claim !== undefined || this.#attempts !== attempts;
    const delayMs = attempts.claimDelayMs(settings.random);
    if (delayMs > 0 && (await keepingAlive(settings, driver.changes.until(isOver, delayMs)))) return;
    await this.#attempt(() => this.#claim(), signal);
  }

  #claim(start?: CursorStart): Promise<unknown> {
    const replica = this.#parts.settings.id;
    return this.#commit({ kind: 'claim', name: this.#name, replica, call: this.call, start }, this.#stopping.signal);
  }

  async #serve(from: number, token: number): Promise<void> {
    const isOver = (): boolean => this.#token !== token || this.#stopping.signal.aborted;
    for await (const entry of this.#parts.readers.follow(from + 1, undefined, isOver)) {
      const attempts = this.#attempts;
      if (attempts.finished !== entry.position && !(await this.#handle(entry, token, attempts))) return;
      await this.#advance(entry.position, token);
      this.#warnIfClaimLost(token, entry.position);
    }
  }

  async #advance(position: number, token: number): Promise<void> {
    const { signal } = this.#abandoned;
    const { changes } = this.#parts.driver;
    const isUnsaved = (): boolean => this.#token === token && this.#cursor!.position < position;
    while (isUnsaved() && !signal.aborted && !changes.ended)
      await this.#attempt(() => this.#commit({ kind: 'advance', name: this.#name, token, position }, signal), signal);
  }

  /** Calls the handler until it succeeds. Resolves to false if the consumer stops or gives up its claim before that. */
  async #handle(entry: CommittedEntry, token: number, attempts: EntryAttempts): Promise<boolean> {
    const { contact } = this.#parts;
    const { signal } = this.#stopping;
    let wasInterrupted = false;
    while (this.#goesOn() && this.#token === token) {
      if (!contact.holds()) {
        await this.#attempt(() => contact.renew(signal), signal);
        continue;
      }
      const deposed = new AbortController();
      try {
        if (await this.#callHandler(entry, token, deposed)) attempts.finished = entry.position;
        else attempts.doubtfulReturns++;
        attempts.failure = undefined;
        return true;
      } catch (error) {
        wasInterrupted = deposed.signal.aborted;
        if (wasInterrupted) continue;
        this.#noteFailure(entry.position, attempts, error);
        await this.#giveWay(token, attempts);
      }
    }
    if (wasInterrupted) this.#warnIfClaimLost(token, entry.position);
    return false;
  }

  /** Resolves to whether the work is certainly done. A handler that knows of its aborted signal may have returned early. */
  async #callHandler(entry: CommittedEntry, token: number, deposed: AbortController): Promise<boolean> {
    const { settings, driver, contact } = this.#parts;
    let isDone = false;
    let hasSignal = false;
    const { mayAbort } = this.#attempts;
    const hasClaim = (): boolean => this.#token === token && contact.holds();
    const mayGoOn = (): boolean => (hasClaim() || !mayAbort) && !this.#abandoned.signal.aborted;
    void driver.changes
      .until(() => isDone || !mayGoOn())
      .then(() => {
        if (!isDone) deposed.abort(this.#deposed());
      });
    const context = {
      get signal(): AbortSignal {
        hasSignal = true;
        return deposed.signal;
      },
    };
    this.#obstacle = undefined;
    this.#inHand = { position: entry.position, sinceMs: nowMs(settings.clock) };
    try {
      // A handler that has failed may have changed its bytes.
      await this.#handler({ ...entry, bytes: Buffer.from(entry.bytes) }, context);
      return !(hasSignal && deposed.signal.aborted);
    } finally {
      isDone = true;
      this.#inHand = undefined;
    }
  }

  #noteFailure(position: number, attempts: EntryAttempts, error: unknown): void {
    attempts.failure = `the consumer ${this.#name} fails at position ${position}, and tries again: ${messageOf(error)}`;
    attempts.failures++;
    if (attempts.failures === 1) this.#parts.settings.warn('ENGRAM_LOG_HANDLER_FAILED', attempts.failure);
  }

  /** After a failure, it pauses. After several, it lets another replica try, because the cause may lie in this machine. */
  async #giveWay(token: number, attempts: EntryAttempts): Promise<void> {
    const { signal } = this.#stopping;
    if (this.#parts.settings.replicas.ids.length > 1 && attempts.hasFailedEnough)
      await this.#attempt(() => this.#commit({ kind: 'release', name: this.#name, token }, signal), signal);
    if (this.#token === token) await this.#pause(attempts.retryMs, signal);
  }

  #warnIfClaimLost(token: number, position: number): void {
    const { settings, storage } = this.#parts;
    if (this.#token === token || storage.ledger.wasResetSince(this.#name, token)) return;
    settings.warn(
      'ENGRAM_LOG_CLAIM_LOST',
      `the consumer ${this.#name} has lost its claim during the entry at position ${position}, so another replica may repeat it; check that the handler does not block the event loop, and that the replicas reach each other`,
    );
  }

  #commit(record: LedgerRecord, signal: AbortSignal): Promise<unknown> {
    return commitRecord(this.#parts, 'consume', record, signal);
  }

  /** Runs a step that needs the other replicas. After a failure it pauses, and the caller tries again. */
  async #attempt(step: () => Promise<unknown>, signal: AbortSignal): Promise<void> {
    try {
      await keepingAlive(this.#parts.settings, step());
      this.#obstacle = undefined;
    } catch (error) {
      if (signal.aborted) return;
      if (!(error instanceof EngramError)) throw error;
      this.#obstacle = `the consumer ${this.#name} waits: ${error.message}`;
      await this.#pause(askAgainMs, signal);
    }
  }

  /** Keeps the process alive, because the consumer has work left. */
  #pause(ms: number, signal: AbortSignal): Promise<void> {
    return sleep(this.#parts.settings.foregroundClock, ms, signal);
  }

  #deposed(): EngramError {
    return new EngramError(
      'unavailable',
      `this replica may no longer be the one that runs the consumer ${this.#name}`,
      {
        hint: 'Give up the entry. It is repeated under the same position.',
      },
    );
  }

  #deleted(): EngramError {
    return new EngramError('precondition_failed', `the cursor of the consumer ${this.#name} was deleted`, {
      hint: 'Stop a consumer on all replicas before you delete its cursor.',
    });
  }
}
