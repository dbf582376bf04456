import { EngramError, OptionsError, plusMs } from '@engram/kernel';
import { checkOptions, describeValue, isWellFormed, wrongArgument } from '@engram/kernel/internal/core';
import { onAbort, signalOf } from '@engram/kernel/internal/node';
import { isBytes } from '@engram/kernel/internal/realms';
import type { AckLevel } from '../../core/index.js';
import { ackLevels } from '../../core/shipping/partition-assignment.js';
import { encodeControl, encodeEntry, encodeList, kindOf, listEntriesMax } from '../../core/log/entry-forms.js';
import { Slabs } from '../../core/log/slabs.js';
import { notPrimary } from './appends.js';
import { cursorThatHoldsTrim } from './cursor-list.js';
import type { Waiting } from './durable-log.js';
import type { LogStorage } from './log-storage.js';
import type { Promotions } from './promotions.js';
import type { ReplicaLinks } from './replica-links.js';
import type { LogSettings } from './settings.js';
import type { ShippingDriver } from './shipping-driver.js';

const appendOptions = { ack: true, signal: true };
const listCall = 'an append of several entries';

/** Checks the user's appends, hands them to the core, and explains why no primary has taken one. */
export class Appender {
  readonly #settings: LogSettings;
  readonly #storage: LogStorage;
  readonly #links: ReplicaLinks;
  readonly #driver: ShippingDriver;
  readonly #promotions: Promotions;
  readonly #slabs = new Slabs();
  /** How long an append waits for a primary. */
  readonly #waitMs: number;

  constructor(
    settings: LogSettings,
    storage: LogStorage,
    links: ReplicaLinks,
    driver: ShippingDriver,
    promotions: Promotions,
  ) {
    this.#settings = settings;
    this.#storage = storage;
    this.#links = links;
    this.#driver = driver;
    this.#promotions = promotions;
    this.#waitMs = settings.autoPromote ? 10_000 : 5_000;
    driver.appends.findHolder = () => cursorThatHoldsTrim(storage);
    driver.appends.explainUndelivered = (operation) =>
      this.#explain(kindOf(operation) === 'list' ? listCall : 'this call');
  }

  /** Throws if the arguments are wrong. */
  append(given: unknown, options?: { readonly ack?: AckLevel } & Waiting): Promise<number | number[]> {
    if (options !== undefined) checkOptions('append', options, appendOptions);
    const signal = signalOf(options);
    const ack = options?.ack ?? 'quorum';
    if (!ackLevels.includes(ack))
      throw new OptionsError('ack', `must be one of ${ackLevels.join(', ')}, not ${describeValue(ack)}`);
    if (ack === 'replica' && this.#settings.replicas.ids.length === 1)
      throw new OptionsError('ack', 'cannot be replica in a log without replicas');
    if (Array.isArray(given)) return this.#appendList(given, ack, signal);
    const bytes = bytesOf(given);
    this.#links.limits.check('an entry', bytes.length);
    return this.#add(encodeEntry(bytes, this.#slabs), ack, signal);
  }

  /** Appends a record that readers never see, and resolves to its position once it is committed. */
  async appendControl(bytes: Uint8Array, signal?: AbortSignal): Promise<number> {
    signal?.throwIfAborted();
    this.#driver.gate.want();
    return this.#add(encodeControl(bytes), 'quorum', signal);
  }

  async #appendList(given: readonly unknown[], ack: AckLevel, signal: AbortSignal | undefined): Promise<number[]> {
    if (given.length > listEntriesMax)
      throw new EngramError('payload_too_large', `a list has at most ${listEntriesMax} entries, not ${given.length}`);
    const entries = Array.from(given, bytesOf);
    if (entries.length === 0) return [];
    const bytes = entries.reduce((sum, { length }) => sum + length, 0);
    this.#links.limits.check('a list', bytes);
    if (entries.length === 1) return [await this.#add(encodeEntry(entries[0]!), ack, signal)];
    this.#driver.gate.want();
    const last = await this.#add(encodeList(entries), ack, signal);
    return entries.map((_, at) => last - entries.length + 1 + at);
  }

  #add(operation: Uint8Array, ack: AckLevel, signal: AbortSignal | undefined): Promise<number> {
    const { clock } = this.#settings;
    const { appends, changes } = this.#driver;
    if (changes.ended) throw changes.ended;
    const isFirst = !appends.hasGathered;
    const position = appends.add(operation, ack, plusMs(clock.now(), this.#waitMs));
    if (isFirst) clock.soon(() => void this.#submit());
    if (!signal) return position;
    const serial = appends.lastSerial;
    const abandon = (): void => {
      appends.reject(serial, signal.reason);
      this.#driver.dispatch({ kind: 'abandon', serial });
    };
    return position.finally(onAbort(signal, abandon));
  }

  async #submit(): Promise<void> {
    const driver = this.#driver;
    const { appends, changes } = driver;
    if (!driver.core) await changes.until(() => driver.core !== undefined, this.#waitMs);
    const refusal = this.#refusal();
    if (!refusal) return driver.dispatch({ kind: 'submit', appends: appends.takeGathered() });
    appends.refuseGathered(refusal);
    changes.notify();
  }

  /** Whether this replica is about to learn if it is the primary. */
  get #isStarting(): boolean {
    return this.#promotions.isFounding || this.#driver.isResuming;
  }

  /** Why it would not help to wait. */
  #refusal(): EngramError | undefined {
    const { primary, core, appends } = this.#driver;
    if (!core) return this.#explain('this call');
    if (this.#storage.replica.reign || this.#isStarting) return undefined;
    // A primary without a reign waits for its disk to take the first entry of an epoch.
    if (primary === this.#settings.id) return appends.diskError;
    return primary === undefined ? this.#storage.refusal : undefined;
  }

  #explain(what: string): EngramError {
    const { primary, isResuming, gate, core, loss } = this.#driver;
    const { refusal } = this.#storage;
    if (this.#promotions.isFounding) return needsAll('a new log', this.#links);
    if (refusal) return refusal;
    const why =
      [loss ?? [], this.#links.describeProblems()].flat().join('; ') || 'it is catching up, or its disk is full';
    if (isResuming)
      return new EngramError('unavailable', `a majority has yet to confirm the log of this restarted primary: ${why}`, {
        hint: 'Start the other replicas.',
      });
    if (primary !== undefined && !gate.isOpen) return gate.refusal(what);
    if (primary === undefined && !this.#settings.autoPromote) return notPrimary(this.#links.describeProblems());
    if (!core) return needsAll('a replica with an empty directory', this.#links);
    return new EngramError('unavailable', `no primary took the entry within ${this.#waitMs} ms: ${why}`, {
      hint: 'A primary needs a majority of the replicas. status() shows which ones this replica reaches.',
    });
  }
}

export function needsAll(what: string, links: ReplicaLinks): EngramError {
  const why = links.describeProblems().join('; ') || 'not all of them have reached each other';
  return new EngramError('unavailable', `${what} needs all replicas: ${why}`, {
    hint: 'Start every replica. One whose disk is lost starts with an empty directory.',
  });
}

function bytesOf(given: unknown): Uint8Array {
  if (typeof given === 'string' && !isWellFormed(given))
    throw wrongArgument('the text contains half of a surrogate pair, which UTF-8 cannot express; use toWellFormed()');
  const bytes = typeof given === 'string' ? Buffer.from(given) : given;
  if (!isBytes(bytes))
    throw wrongArgument(`append takes bytes or a string, or a list of them, not ${describeValue(given)}`);
  return bytes;
}
