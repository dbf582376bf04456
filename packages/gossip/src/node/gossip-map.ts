import { OptionsError } from '@engram/kernel';
import { checkOptions, describeValue, isWellFormed } from '@engram/kernel/internal/core';
import { Emitter, warnOnce, type HostParts } from '@engram/kernel/internal/node';
import { checkNoOptions } from '@engram/kernel/internal/options';
import type { MapRecords } from '../core/map-records.js';
import { userKeyOf, type Change } from '../core/map-trees.js';
import { markOf } from '../core/routes.js';
import { ExpiryTimer } from './expiry-timer.js';
import { checkedTtl, checkSendable, checkWritable, prefixOf, untilReplicated, untilSaved } from './map-calls.js';
import { MapDriver, type DriverParts } from './map-driver.js';
import { MapEvents } from './map-events.js';
import type { MapFile } from './map-file.js';
import type { MapStatus } from './map-status.js';
import type { LiveMap, LiveMapEvents, WriteOptions } from './shared-map.js';
import { countActors } from './value-codec.js';

interface Parts<Value> extends DriverParts {
  /** Names this start of the map. */
  readonly origin: string;
  readonly records: MapRecords<Value>;
  readonly file: MapFile | undefined;
  /** Makes what `update` starts from. */
  readonly empty: () => Value | undefined;
  /** Makes what the user gets of a value. */
  readonly copy: (value: Value) => Value;
}

/** A value may have this many actors beside two for each process, before the map warns. */
const spareActorsMax = 16;

const writeOptions = { ttlMs: true };

/** The handle of a shared map with a merge. */
export class GossipMap<Value> extends Emitter<LiveMapEvents> implements LiveMap<Value> {
  readonly #host: HostParts;
  readonly #origin: string;
  readonly #records: MapRecords<Value>;
  readonly #file: MapFile | undefined;
  readonly #empty: () => Value | undefined;
  readonly #copy: (value: Value) => Value;
  readonly #driver: MapDriver;
  readonly #events = new MapEvents<LiveMapEvents>(['received', 'equal', 'peer-reported', 'not-saved', 'expired']);
  readonly #expiryTimer: ExpiryTimer;
  /** Set while the user's functions may run, during which nothing expires. */
  #operation: WriteOptions | undefined;
  /** The key that the last call found, until its caller yields. */
  #justRead: string | undefined;
  #endOfRead: Promise<undefined> | undefined;
  #updates = 0;

  constructor(parts: Parts<Value>) {
    super((name, listener) => this.#events.on(name, listener));
    this.#host = parts.host;
    this.#origin = parts.origin;
    this.#records = parts.records;
    this.#file = parts.file;
    this.#empty = parts.empty;
    this.#copy = parts.copy;
    this.#driver = new MapDriver(parts, {
      receiving: (run) => this.#operate({}, run),
      timeChanged: () => this.#expiryTimer.restart(),
      merged: (from, changes) => this.#merged(from, changes),
      met: (peer) => this.#met(peer),
      equal: (peer) => this.#events.emit('equal', { peer }),
      reported: (peer, reason) => this.#events.emit('peer-reported', { peer, reason }),
      notSaved: (error) => this.#events.emit('not-saved', { error }),
    });
    const timeMs = (): number => this.#driver.timeMs();
    this.#expiryTimer = new ExpiryTimer(parts.host, timeMs, () => {
      this.#expire();
      this.#expiryTimer.schedule(this.#records.nextExpiry);
    });
  }

  /** @param expectsPeers Whether the options give the map peers, or an address at which they can find it again. */
  async start(expectsPeers: boolean, signal?: AbortSignal): Promise<void> {
    // What ended while the file was read was never shown.
    this.#records.takeOvertaken();
    this.#expiryTimer.schedule(this.#records.nextExpiry);
    try {
      this.#records.actor.confirm(await this.#driver.open(signal), expectsPeers);
    } catch (error) {
      this.#expiryTimer.stop();
      throw error;
    }
    this.#host.clock.soon(() => this.#events.release());
  }

  #met(peer: string): void {
    if (this.#records.actor.met(peer) && !this.#driver.isClosed) this.#file?.changed([]);
  }

  get address(): string {
    return this.#driver.address;
  }

  get size(): number {
    return this.#current.size;
  }

  get(key: string): Value | undefined {
    const value = this.#read(key);
    return value === undefined ? undefined : this.#copy(value);
  }

  has(key: string): boolean {
    return this.#read(key) !== undefined;
  }

  expiresAt(key: string): number | undefined {
    return this.has(key) ? this.#driver.wallMsOf(this.#records.endOf(key)) : undefined;
  }

  entries(options?: { readonly prefix?: string | undefined }): IterableIterator<readonly [key: string, value: Value]> {
    const prefix = prefixOf(options);
    return prefix === undefined ? this[Symbol.iterator]() : this.#entriesWithPrefix(prefix);
  }

  *#entriesWithPrefix(prefix: string): IterableIterator<readonly [key: string, value: Value]> {
    for (const key of this.#current.keysWithPrefix(prefix)) {
      const value = this.get(key);
      if (value !== undefined) yield [key, value];
    }
  }

  *[Symbol.iterator](): IterableIterator<readonly [key: string, value: Value]> {
    for (const [key, value] of this.#current.entries()) yield [key, this.#copy(value)];
  }

  *keys(): IterableIterator<string> {
    for (const [key] of this.#current.entries()) yield key;
  }

  set(key: string, value: Value, options?: WriteOptions): Value {
    return this.#write(key, () => value, options);
  }

  update(key: string, change: (present: Value | undefined) => Value, options?: WriteOptions): Value {
    if (typeof change !== 'function')
      throw new OptionsError('change', `must be a function, not ${describeValue(change)}`);
    const changed = (): Value => {
      const present = this.#records.valueToChange(key, options?.ttlMs !== undefined);
      return change(present === undefined ? this.#empty() : this.#copy(present));
    };
    return this.#write(key, changed, options);
  }

  #read(key: string): Value | undefined {
    const value = this.#current.value(key);
    if (value === undefined || this.#operation || this.#records.nextExpiry === Infinity) return value;
    this.#justRead = key;
    this.#endOfRead ??= Promise.resolve().then(() => (this.#justRead = this.#endOfRead = undefined));
    return value;
  }

  #write(key: string, newValue: () => Value, options: WriteOptions | undefined): Value {
    checkWritable(key, this.#driver);
    checkSendable(key);
    if (options !== undefined) checkOptions<WriteOptions>('a write', options, writeOptions);
    const ttlMs = checkedTtl(options?.ttlMs);
    // The caller relies on the deadline of the key that it has just seen. After that deadline, it would create one that has none.
    if (ttlMs !== undefined || this.#justRead !== key) this.#expire();
    this.#justRead = undefined;
    return this.#withoutExpiry({ ttlMs }, () => {
      this.#records.set(key, newValue(), ttlMs);
      this.#written();
      const value = this.#records.value(key) as Value;
      if (!this.#file) this.#checkActors(value);
      return this.#copy(value);
    });
  }

  /** To count costs the size of the value, so only the updates number 1, 2, 4, 8 … do it. */
  #checkActors(value: Value): void {
    this.#updates += 1;
    if (!Number.isInteger(Math.log2(this.#updates))) return;
    if (countActors(value) <= spareActorsMax + 2 * (this.#records.actor.peers.length + 1)) return;
    warnOnce(
      'A value in a shared map has far more actors than the map has processes. Without the option directory, each start adds one, and the value grows without bound. Set directory, or let the key expire with ttlMs.',
      'ENGRAM_MANY_ACTORS',
    );
  }

  delete(key: string, options?: unknown): void {
    checkNoOptions('delete', options);
    checkWritable(key, this.#driver);
    // Only a file of an earlier release can have such a key. At peers, the marker would delete another one.
    if (!isWellFormed(key) && !this.has(key)) return;
    this.#operate({}, () => {
      this.#records.delete(key);
      this.#written();
    });
  }

  actorFor(key: string): string {
    checkWritable(key, this.#driver);
    const actor = this.#file ? this.#records.actor.use() : this.#origin;
    // Each creation or life of a key numbers its operations from 1, and their values may be merged.
    const target = this.#current.nextTarget(key, this.#operation?.ttlMs !== undefined);
    return target === undefined ? actor : `${actor}.${markOf(target)}`;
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
    return this.#driver.close().finally(() => this.#expiryTimer.stop());
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** The records without those that have expired. */
  get #current(): MapRecords<Value> {
    if (this.#records.nextExpiry !== Infinity) this.#expire();
    return this.#records;
  }

  /** Runs what may change the records, at one instant. */
  #operate<Result>(operation: WriteOptions, run: () => Result): Result {
    this.#expire();
    return this.#withoutExpiry(operation, run);
  }

  #withoutExpiry<Result>(operation: WriteOptions, run: () => Result): Result {
    const outer = this.#operation;
    this.#operation = operation;
    try {
      return run();
    } finally {
      this.#operation = outer;
      this.#expiryTimer.schedule(this.#records.nextExpiry);
    }
  }

  #expire(): void {
    if (this.#operation) return;
    this.#justRead = undefined;
    this.#operation = {};
    const keys = this.#records.advance(this.#driver.timeMs());
    this.#operation = undefined;
    this.#driver.expired(this.#records.takeChanges());
    this.#emitExpired(keys);
  }

  #emitExpired(keys: readonly string[]): void {
    if (keys.length > 0 && !this.#driver.isClosed) this.#events.emit('expired', { keys });
  }

  #written(): void {
    const changes = this.#records.takeChanges();
    if (changes.length === 0) return;
    this.#emitExpired(this.#records.takeOvertaken());
    this.#driver.written(changes);
  }

  #merged(from: string, changes: readonly Change[]): void {
    this.#emitExpired(this.#records.takeOvertaken());
    if (!this.#events.isHeard('received')) return;
    const keys = [...new Set(changes.map(userKeyOf))].filter((key) => key !== undefined);
    if (keys.length > 0) this.#events.emit('received', { keys, from });
  }
}
