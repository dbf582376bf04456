import { after, EngramError } from '@engram/kernel';
import { backoffMs } from '@engram/kernel/internal/timing';
import { sleep, unlessAborted } from '@engram/kernel/node';
import { cursorsMax, type CursorStart, type LedgerRecord, type ReplicatedCursor } from '../../core/log/ledger.js';
import { commitRecord } from './control-records.js';
import { tooManyCursors, type Cursors } from './cursors.js';
import type { CommittedEntry, EntryHandler } from './durable-log.js';
import { messageOf } from './errors.js';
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
const retryMsMin = 100;
const retryMsMax = 10_000;

/**
 * One call of `consume`. It claims the cursor when nobody has it, and then alternates between the handler and a record that
 * advances the cursor. It begins an entry only when the last one is recorded, so a failover repeats at most one.
 */
export class Consumer {
  /** Tells this call from all others, also from those of an earlier process. */
  readonly call: string;
  /** Why the consumer makes no progress. */
  problem: string | undefined;
  readonly #parts: ConsumerParts;
  readonly #name: string;
  readonly #handler: EntryHandler;
  /** Aborts when no further entry is to be begun. */
  readonly #stopping = new AbortController();
  /** Aborts when the time for the entry in hand is over too. */
  readonly #abandoned = new AbortController();
  #cancelDeadline: (() => void) | undefined;

  constructor(parts: ConsumerParts, name: string, handler: EntryHandler) {
    const { random } = parts.settings;
    this.call = `${random.uint32().toString(36)}-${random.uint32().toString(36)}`;
    this.#parts = parts;
    this.#name = name;
    this.#handler = handler;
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
    const { driver, contact } = this.#parts;
    await this.#createCursor();
    while (this.#goesOn()) {
      const cursor = this.#cursor;
      const token = this.#token;
      if (!cursor) throw this.#deleted();
      if (token !== undefined) await this.#serve(cursor.position, token);
      else if (cursor.claim) await driver.changes.until(() => !this.#cursor?.claim, this.#stopping.signal);
      else await this.#attempt(() => this.#claim(), this.#stopping.signal);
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

  #claim(start?: CursorStart): Promise<unknown> {
    const replica = this.#parts.settings.id;
    return this.#commit({ kind: 'claim', name: this.#name, replica, call: this.call, start }, this.#stopping.signal);
  }

  async #serve(from: number, token: number): Promise<void> {
    const { signal } = this.#abandoned;
    const { changes } = this.#parts.driver;
    const isOver = (): boolean => this.#token !== token || this.#stopping.signal.aborted;
    for await (const entry of this.#parts.readers.follow(from + 1, undefined, isOver)) {
      const { position } = entry;
      if (!(await this.#handle(entry, token))) return;
      const isUnsaved = (): boolean => this.#token === token && this.#cursor!.position < position;
      while (isUnsaved() && !signal.aborted && !changes.ended)
        await this.#attempt(() => this.#commit({ kind: 'advance', name: this.#name, token, position }, signal), signal);
    }
  }

  /** Calls the handler until it succeeds. Resolves to false if the consumer has to stop before that. */
  async #handle(entry: CommittedEntry, token: number): Promise<boolean> {
    const { contact } = this.#parts;
    const { signal } = this.#stopping;
    let failures = 0;
    while (this.#goesOn() && this.#token === token) {
      if (!contact.holds()) {
        await this.#attempt(() => contact.renew(signal), signal);
        continue;
      }
      const deposed = new AbortController();
      try {
        await this.#callHandler(entry, token, deposed);
        this.problem = undefined;
        return true;
      } catch (error) {
        if (deposed.signal.aborted) continue;
        this.problem = `the consumer ${this.#name} fails at position ${entry.position}, and tries again: ${messageOf(error)}`;
        if (failures === 0) process.emitWarning(this.problem);
        await this.#pause(backoffMs(failures++, retryMsMin, retryMsMax), signal);
      }
    }
    this.problem = undefined;
    return false;
  }

  async #callHandler(entry: CommittedEntry, token: number, deposed: AbortController): Promise<void> {
    const { driver, contact } = this.#parts;
    let isDone = false;
    const mayGoOn = (): boolean => this.#token === token && contact.holds() && !this.#abandoned.signal.aborted;
    void driver.changes
      .until(() => isDone || !mayGoOn())
      .then(() => {
        if (!isDone) deposed.abort(this.#deposed());
      });
    try {
      // A handler that has failed may have changed its bytes.
      await this.#handler({ ...entry, bytes: Buffer.from(entry.bytes) }, { signal: deposed.signal });
    } finally {
      isDone = true;
    }
  }

  #commit(record: LedgerRecord, signal: AbortSignal): Promise<unknown> {
    return commitRecord(this.#parts, 'consume', record, signal);
  }

  /** Runs a step that needs the other replicas. After a failure it pauses, and the caller tries again. */
  async #attempt(step: () => Promise<unknown>, signal: AbortSignal): Promise<void> {
    try {
      await step();
      this.problem = undefined;
    } catch (error) {
      if (signal.aborted) return;
      if (!(error instanceof EngramError)) throw error;
      this.problem = `the consumer ${this.#name} waits: ${error.message}`;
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
