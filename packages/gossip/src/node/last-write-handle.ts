import { every, OptionsError } from '@engram/kernel';
import { checkOptions, describeValue, isWellFormed } from '@engram/kernel/internal/core';
import { Emitter, type HostParts } from '@engram/kernel/internal/node';
import { checkNoOptions } from '@engram/kernel/internal/options';
import { checkValueSize } from '../core/cells.js';
import { tickMs, type LastWriteRecords } from '../core/last-write/last-write-records.js';
import { jsonOf } from '../core/last-write/write-text.js';
import { ExpiryTimer } from './expiry-timer.js';
import type { LastWriteMap, LastWriteMapEvents, SetOptions } from './last-write-map.js';
import { checkedTtl, checkSendable, checkWritable, prefixOf, untilReplicated, untilSaved } from './map-calls.js';
import { MapDriver, type DriverParts } from './map-driver.js';
import { MapEvents } from './map-events.js';
import type { MapFile } from './map-file.js';
import type { MapStatus } from './map-status.js';
import { jsonOfValue, valueOfJson } from './value-codec.js';

interface Parts extends DriverParts {
  readonly records: LastWriteRecords;
  readonly file: MapFile | undefined;
}

const setOptions = { ttlMs: true, tied: true };

/** The handle of a shared map without a merge. */
export class LastWriteHandle<Value> extends Emitter<LastWriteMapEvents<Value>> implements LastWriteMap<Value> {
  readonly #host: HostParts;
  readonly #records: LastWriteRecords;
  readonly #file: MapFile | undefined;
  readonly #driver: MapDriver;
  readonly #events = new MapEvents<LastWriteMapEvents<Value>>(['change', 'equal', 'peer-reported', 'not-saved']);
  readonly #expiryTimer: ExpiryTimer;
  #stopTicking: (() => void) | undefined;
  #isCollecting = false;

  constructor(parts: Parts) {
    super((name, listener) => this.#events.on(name, listener));
    this.#host = parts.host;
    this.#records = parts.records;
    this.#file = parts.file;
    this.#driver = new MapDriver(parts, {
      receiving: (run) => {
        this.#advance();
        run();
        this.#scheduleExpiry();
      },
      timeChanged: () => this.#expiryTimer.restart(),
      merged: () => undefined,
      equal: (peer) => this.#events.emit('equal', { peer }),
      reported: (peer, reason) => this.#events.emit('peer-reported', { peer, reason }),
      notSaved: (error) => this.#events.emit('not-saved', { error }),
    });
    const timeMs = (): number => this.#driver.timeMs();
    this.#expiryTimer = new ExpiryTimer(parts.host, timeMs, () => this.#advance());
  }

  async start(signal: AbortSignal | undefined): Promise<void> {
    const records = this.#records;
    const hasStoredRecords = records.all().next().done !== true;
    try {
      await this.#driver.open(signal);
    } catch (error) {
      this.#expiryTimer.stop();
      throw error;
    }
    records.opened();
    if (hasStoredRecords) await this.#dropObsolete();
    this.#advance();
    records.onValue = (key, before, after) => this.#valueChanged(key, before, after);
    this.#stopTicking = every(this.#host.backgroundClock, tickMs, () => this.#tick());
    this.#host.clock.soon(() => this.#events.release());
  }

  get address(): string {
    return this.#driver.address;
  }

  get size(): number {
    return this.#current.size;
  }

  get(key: string): Value | undefined {
    return decoded(this.#current.json(key));
  }

  has(key: string): boolean {
    return this.#current.has(key);
  }

  expiresAt(key: string): number | undefined {
    return this.has(key) ? this.#driver.wallMsOf(this.#records.endOf(key)) : undefined;
  }

  *keys(): MapIterator<string> {
    yield* this.#current.keys();
  }

  *values(): MapIterator<Value> {
    for (const [, value] of this) yield value;
  }

  entries(options?: { readonly prefix?: string | undefined }): MapIterator<[string, Value]> {
    return this.#entries(prefixOf(options));
  }

  *#entries(prefix: string | undefined): MapIterator<[string, Value]> {
    const records = this.#current;
    for (const key of prefix === undefined ? records.keys() : records.keysWithPrefix(prefix)) {
      const value = this.get(key);
      if (value !== undefined) yield [key, value];
    }
  }

  [Symbol.iterator](): MapIterator<[string, Value]> {
    return this.entries();
  }

  forEach(visit: (value: Value, key: string, map: this) => void, thisArg?: unknown): void {
    for (const [key, value] of this) visit.call(thisArg, value, key, this);
  }

  /** `console.log` shows the content. */
  [Symbol.for('nodejs.util.inspect.custom')](): Map<string, Value> {
    return new Map(this);
  }

  set(key: string, value: Value, options?: SetOptions): this {
    checkWritable(key, this.#driver);
    checkSendable(key);
    if (options !== undefined) checkOptions<SetOptions>('set', options, setOptions);
    const ttlMs = checkedTtl(options?.ttlMs);
    const tied = options?.tied ?? false;
    if (typeof tied !== 'boolean') throw new OptionsError('tied', `must be true or false, not ${describeValue(tied)}`);
    const json = jsonOfValue(value);
    checkValueSize(key, Buffer.byteLength(json));
    this.#advance();
    this.#records.set(key, json, ttlMs, tied);
    this.#written();
    if (ttlMs !== undefined) this.#scheduleExpiry();
    return this;
  }

  delete(key: string, options?: unknown): boolean {
    checkNoOptions('delete', options);
    // Closing has ended the tie. The connection that it stood for may end later.
    if (this.#driver.isClosed && this.#records.hasTied(key)) return false;
    checkWritable(key, this.#driver);
    // No map has such a key. At peers, the tombstone would delete another one.
    if (!isWellFormed(key)) return false;
    this.#advance();
    const hadValue = this.#records.has(key);
    this.#records.delete(key);
    this.#written();
    return hadValue;
  }

  saved(options?: { readonly signal?: AbortSignal | undefined }): Promise<void> {
    return untilSaved(this.#file, options);
  }

  replicated(options?: { readonly signal?: AbortSignal | undefined }): Promise<void> {
    return untilReplicated(this.#driver, options);
  }

  status(): MapStatus {
    return this.#driver.status();
  }

  setPeers(peers: readonly string[]): void {
    this.#driver.setPeers(peers);
  }

  async close(options: unknown = undefined): Promise<void> {
    checkNoOptions('close', options);
    if (!this.#driver.isClosed) {
      this.#stopTicking?.();
      this.#expiryTimer.stop();
      this.#advance();
      this.#records.leave();
      this.#written();
    }
    return this.#driver.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** The records without the keys that have expired. */
  get #current(): LastWriteRecords {
    const { lastExpiry, nextExpiry } = this.#records;
    if (lastExpiry === 0 && nextExpiry === Infinity) return this.#records;
    const timeMs = this.#driver.timeMs();
    if (timeMs < lastExpiry || nextExpiry <= timeMs) this.#advance();
    return this.#records;
  }

  #advance(): void {
    this.#records.advance(this.#driver.timeMs(preciseWallMs(this.#host)));
    this.#driver.expired(this.#records.takeChanges());
    this.#scheduleExpiry();
  }

  #scheduleExpiry(): void {
    this.#expiryTimer.schedule(this.#records.nextExpiry);
  }

  #written(): void {
    this.#driver.written(this.#records.takeChanges());
  }

  async #dropObsolete(): Promise<void> {
    const steps = this.#records.dropObsolete();
    while (!steps.next().done) {
      this.#written();
      await this.#host.nextTurn();
    }
    this.#written();
  }

  #tick(): void {
    this.#advance();
    this.#records.tick();
    this.#written();
    if (!this.#isCollecting) this.#collect();
  }

  #collect(): void {
    if (this.#driver.isClosed) return;
    this.#isCollecting = this.#records.collect();
    this.#written();
    if (this.#isCollecting) this.#host.backgroundClock.soon(() => this.#collect());
  }

  #valueChanged(key: string, before: string | undefined, after: string | undefined): void {
    if (!this.#events.isHeard('change') || this.#driver.isClosed) return;
    const previous = before && jsonOf(before);
    const value = after && jsonOf(after);
    if (value !== previous) this.#events.emit('change', { key, value: decoded(value), previous: decoded(previous) });
  }
}

function decoded<Value>(json: string | undefined): Value | undefined {
  return json === undefined ? undefined : (valueOfJson(json) as Value);
}

/** The wall clock with a fraction of a millisecond. It never stands still, so the writes of one machine keep their order. */
function preciseWallMs({ wallClockMs, isReal }: HostParts): number {
  if (!isReal) return wallClockMs();
  const preciseMs = Number(Temporal.Now.instant().epochNanoseconds) / 1e6;
  const wholeMs = wallClockMs();
  // They differ if a millisecond has just begun, or under fake timers.
  return Math.floor(preciseMs) === wholeMs ? preciseMs : wholeMs;
}
