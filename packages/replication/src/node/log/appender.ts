import { checkOptions, describeValue, EngramError, isWellFormed, OptionsError, wrongArgument } from '@engram/kernel';
import { signalOf } from '@engram/kernel/internal/node';
import { isBytes } from '@engram/kernel/internal/realms';
import { unlessAborted } from '@engram/kernel/node';
import { ackLevels, type AckLevel } from '../../core/index.js';
import { encodeControl } from '../../core/log/entry-forms.js';
import { notPrimary } from './appends.js';
import type { Waiting } from './durable-log.js';
import type { LogStorage } from './log-storage.js';
import type { Promotions } from './promotions.js';
import type { ReplicaLinks } from './replica-links.js';
import type { LogSettings } from './settings.js';
import type { ShippingDriver } from './shipping-driver.js';

const entryBytesMax = 1024 * 1024;
const foundingWaitMs = 5_000;

/** Checks the user's appends, and hands them to the primary. */
export class Appender {
  readonly #settings: LogSettings;
  readonly #storage: LogStorage;
  readonly #links: ReplicaLinks;
  readonly #driver: ShippingDriver;
  readonly #promotions: Promotions;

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
  }

  async append(bytes: Uint8Array | string, options?: { readonly ack?: AckLevel } & Waiting): Promise<number> {
    if (options !== undefined) checkOptions('append', options, { ack: true, signal: true });
    const signal = signalOf(options);
    const ack = options?.ack ?? 'quorum';
    if (!ackLevels.includes(ack))
      throw new OptionsError('ack', `must be one of ${ackLevels.join(', ')}, not ${describeValue(ack)}`);
    if (ack === 'replica' && this.#settings.replicas.ids.length === 1)
      throw new OptionsError('ack', 'cannot be replica in a log without replicas');
    return this.#add(payloadOf(bytes), ack, signal);
  }

  /**
   * Appends a record that readers never see, and resolves to its position once it is committed.
   * @param what Names the user's call in an error.
   */
  async appendControl(what: string, bytes: Uint8Array, signal?: AbortSignal): Promise<number> {
    await this.#driver.gate.require(what, foundingWaitMs);
    return this.#add(encodeControl(bytes), 'quorum', signal);
  }

  #add(payload: Uint8Array, ack: AckLevel, signal: AbortSignal | undefined): Promise<number> {
    const { appends } = this.#driver;
    if (!appends.hasGathered) this.#settings.clock.soon(() => void this.#handOver());
    return unlessAborted(appends.add(payload, ack), signal);
  }

  async #handOver(): Promise<void> {
    const driver = this.#driver;
    const { appends, changes } = driver;
    const isFounded = (): boolean => !this.#promotions.isFounding;
    if (!isFounded()) await changes.until(isFounded, foundingWaitMs);
    if (driver.isResuming && !(await changes.until(() => !driver.isResuming, foundingWaitMs))) {
      appends.refuseGathered(this.#unconfirmed());
      return changes.notify();
    }
    const isPrimary = driver.primary === this.#settings.id;
    if (isPrimary && this.#storage.replica.reign)
      return driver.dispatch({ kind: 'appends', appends: appends.takeGathered() });
    const { state, reason } = this.#storage.wal.status();
    // A primary without a reign waits for its disk to take the first entry of an epoch.
    if (isPrimary) appends.refuseGathered(appends.diskError!);
    else if (state === 'full' && driver.primary === undefined)
      appends.refuseGathered(new EngramError('disk_full', reason!));
    else appends.refuseGathered(isFounded() ? notPrimary(driver.primary) : needsAll('a new log', this.#links));
    changes.notify();
  }

  #unconfirmed(): EngramError {
    const { state, reason } = this.#storage.wal.status();
    if (state === 'full') return new EngramError('disk_full', reason!);
    const why = [this.#driver.loss ?? [], this.#links.describeProblems()].flat().join('; ') || 'it is catching up';
    return new EngramError('unavailable', `a majority has yet to confirm the log of this restarted primary: ${why}`, {
      hint: 'Start the other replicas.',
    });
  }
}

export function needsAll(what: string, links: ReplicaLinks): EngramError {
  const why = links.describeProblems().join('; ') || 'not all of them have reached each other';
  return new EngramError('unavailable', `${what} needs all replicas: ${why}`, {
    hint: 'Start every replica. One whose disk is lost starts with an empty directory.',
  });
}

/** A copy after a zero byte, so that no entry looks like one of the protocol. */
function payloadOf(given: unknown): Uint8Array {
  if (typeof given === 'string' && !isWellFormed(given))
    throw wrongArgument('the text contains half of a surrogate pair, which UTF-8 cannot express; use toWellFormed()');
  const bytes = typeof given === 'string' ? Buffer.from(given) : given;
  if (!isBytes(bytes)) throw wrongArgument(`append takes bytes or a string, not ${describeValue(given)}`);
  if (bytes.length > entryBytesMax)
    throw new EngramError('payload_too_large', `an entry has at most ${entryBytesMax} bytes, not ${bytes.length}`);
  // Not from the pool of Buffer, because each cached entry could keep a whole slab alive.
  const payload = new Uint8Array(1 + bytes.length);
  payload.set(bytes, 1);
  return payload;
}
