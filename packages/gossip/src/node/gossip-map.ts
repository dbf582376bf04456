import {
  checkOptions,
  describeValue,
  Driver,
  EngramError,
  isWellFormed,
  msBetween,
  OptionsError,
  plusMs,
  type Instant,
} from '@engram/kernel';
import { inContextOfCaller, signalOf, type HostParts } from '@engram/kernel/internal/node';
import { unlessAborted, within } from '@engram/kernel/node';
import type { GossipOptions } from '../core/index.js';
import { MapCore, type MapEffect, type MapEvent } from '../core/map-core.js';
import type { MapRecords } from '../core/map-records.js';
import { userKeyOf, type Change } from '../core/map-trees.js';
import { markOf } from '../core/push-messages.js';
import { CatchUp } from './catch-up.js';
import type { Link } from './link.js';
import type { MapFile } from './map-file.js';
import type { LiveMap, LiveMapEvents, WriteOptions } from './shared-map.js';

/** Each listener, and the same bound to the context in which it was added. */
type Listeners = { readonly [Name in keyof LiveMapEvents]: Map<unknown, (about: LiveMapEvents[Name]) => void> };

interface Parts<Value> {
  readonly host: HostParts;
  /** Names this start of the map. */
  readonly origin: string;
  readonly records: MapRecords<Value>;
  readonly link: Link;
  readonly file: MapFile | undefined;
  readonly timing: GossipOptions;
  /** What `update` starts from. */
  readonly empty: Value | undefined;
}

/** The same reason is reported once in this time. */
const reportedMs = 60_000;
const reportsMax = 1_000;
const untoldMax = 1_024;
const closeMs = 5_000;
/** Deadlines are times of the wall clock, which may be set while a timer runs. */
const expiryTimerMsMax = 10_000;

/** Drives the core of a shared map: connects it to the caller, the link and the file. */
export class GossipMap<Value> implements LiveMap<Value> {
  readonly #host: HostParts;
  readonly #origin: string;
  readonly #records: MapRecords<Value>;
  readonly #link: Link;
  readonly #file: MapFile | undefined;
  readonly #empty: Value | undefined;
  readonly #core: MapCore;
  readonly #driver: Driver<MapEvent, MapEffect>;
  readonly #listeners: Listeners = {
    received: new Map(),
    equal: new Map(),
    'peer-reported': new Map(),
    'not-saved': new Map(),
    expired: new Map(),
  };
  /** When each reason was reported the last time. */
  readonly #reported = new Map<string, Instant>();
  /** Writes in a row reach the core as one event. */
  readonly #untold: Change[] = [];
  #catchUp: CatchUp | undefined;
  #listed: { readonly peers: readonly string[]; readonly compared: readonly string[] } = { peers: [], compared: [] };
  /** The peers that were equal while the map opened. */
  readonly #equal = new Set<string>();
  /** The events of the opening, which wait until the caller has had the chance to listen. */
  #held: (() => void)[] | undefined = [];
  #onProgress: (() => void) | undefined;
  #expiryTimer: { readonly atMs: number; readonly cancel: () => void } | undefined;
  /** Set while the user's functions may run, during which nothing expires. */
  #operation: WriteOptions | undefined;
  /** The key that the last call found, until its caller yields. */
  #justRead: string | undefined;
  #endOfRead: Promise<undefined> | undefined;
  /** The number of this process's writes, and how many of them are known to be saved. */
  #writes = 0;
  #savedWrites = 0;
  #closed: Promise<void> | undefined;

  constructor({ host, origin, records, link, file, timing, empty }: Parts<Value>) {
    this.#host = host;
    this.#origin = origin;
    this.#records = records;
    this.#link = link;
    this.#file = file;
    this.#empty = empty;
    this.#core = new MapCore(link.self, records, host.newRandom(), timing);
    this.#driver = new Driver(this.#core, host.backgroundClock, (effect) => this.#perform(effect));
    if (file) file.onFailure = (error) => this.#emit('not-saved', { error });
  }

  /** @param expectsPeers Whether the options give the map peers, or an address at which they can find it again. */
  async start(expectsPeers: boolean, signal?: AbortSignal): Promise<void> {
    // What ended while the file was read was never shown.
    this.#records.takeOvertaken();
    this.#dispatch({ kind: 'loaded', changes: Array.from(this.#records.all(), ([tree, key]) => ({ tree, key })) });
    this.#scheduleExpiry();
    this.#link.start({
      received: (from, bytes) => {
        this.#met(from);
        this.#operate({}, () => this.#dispatch({ kind: 'received', from, bytes }));
      },
      maySend: () => this.#maySend(),
      peersChanged: (peers, compared) => {
        this.#listed = { peers, compared };
        for (const peer of peers) this.#met(peer);
        this.#catchUp ??= new CatchUp(compared, this.#host.clock);
        this.#dispatch({ kind: 'peers', peers, compared });
      },
      refused: (peer, reason) => this.#report(peer, reason),
    });
    try {
      await unlessAborted(this.#caughtUp(), signal);
    } catch (error) {
      this.#stop();
      this.#catchUp?.cancel();
      throw error;
    }
    this.#records.actor.confirm(this.#equal, expectsPeers);
    this.#host.clock.soon(() => {
      const held = this.#held ?? [];
      this.#held = undefined;
      for (const emit of held) emit();
    });
  }

  async #caughtUp(): Promise<void> {
    await this.#catchUp?.ended;
    if (this.#file?.hasActor && !this.#driver.stopped) await this.#compareWithTheRest();
  }

  /** Over swim, a map compares with a few neighbours. To keep its actor, it needs the word of the other members too. */
  async #compareWithTheRest(): Promise<void> {
    const { peers, compared } = this.#listed;
    const rest = peers.filter((peer) => !this.#equal.has(peer));
    if (rest.length === 0 || rest.some((peer) => compared.includes(peer))) return;
    this.#catchUp = new CatchUp(rest, this.#host.clock);
    this.#dispatch({ kind: 'peers', peers, compared: peers });
    await this.#catchUp.ended;
    this.#dispatch({ kind: 'peers', ...this.#listed });
  }

  #met(peer: string): void {
    if (this.#records.actor.met(peer) && !this.#closed) this.#file?.changed([]);
  }

  get address(): string {
    return this.#link.address;
  }

  get size(): number {
    return this.#current.size;
  }

  get(key: string): Value | undefined {
    const value = this.#current.value(key);
    if (value === undefined || this.#operation || this.#records.nextExpiry === Infinity) return value;
    this.#justRead = key;
    this.#endOfRead ??= Promise.resolve().then(() => (this.#justRead = this.#endOfRead = undefined));
    return value;
  }

  has(key: string): boolean {
    return this.get(key) !== undefined;
  }

  [Symbol.iterator](): IterableIterator<readonly [key: string, value: Value]> {
    return this.#current.entries();
  }

  *keys(): IterableIterator<string> {
    for (const [key] of this) yield key;
  }

  set(key: string, value: Value, options?: WriteOptions): Value {
    return this.update(key, () => value, options);
  }

  update(key: string, change: (present: Value | undefined) => Value, options?: WriteOptions): Value {
    if (typeof change !== 'function')
      throw new OptionsError('change', `must be a function, not ${describeValue(change)}`);
    this.#checkWritable(key);
    if (!isWellFormed(key))
      throw new OptionsError('key', 'contains half of a surrogate pair, which no peer can receive');
    const ttlMs = options === undefined ? undefined : ttlOf(options);
    // The caller relies on the deadline of the key that it has just seen. After that deadline, it would create one that has none.
    if (ttlMs !== undefined || this.#justRead !== key) this.#expire();
    this.#justRead = undefined;
    return this.#withoutExpiry({ ttlMs }, () => {
      this.#records.set(key, change(this.#records.value(key) ?? this.#empty), ttlMs);
      this.#written();
      return this.#records.value(key) as Value;
    });
  }

  delete(key: string): void {
    this.#checkWritable(key);
    // Only a file of an earlier release can have such a key. At peers, the marker would delete another one.
    if (!isWellFormed(key) && !this.has(key)) return;
    this.#operate({}, () => {
      this.#records.delete(key);
      this.#written();
    });
  }

  actorFor(key: string): string {
    this.#checkWritable(key);
    const actor = this.#file ? this.#records.actor.use() : this.#origin;
    // Each creation or life of a key numbers its operations from 1, and their values may be merged.
    const target = this.#current.nextTarget(key, this.#operation?.ttlMs !== undefined);
    return target === undefined ? actor : `${actor}.${markOf(target)}`;
  }

  async saved(options?: { readonly signal?: AbortSignal | undefined }): Promise<void> {
    const signal = signalOf(options);
    if (!this.#file) throw new OptionsError('directory', 'is needed to save the map');
    await unlessAborted(this.#file.saved(), signal);
  }

  setPeers(peers: readonly string[]): void {
    this.#link.setPeers(peers);
  }

  on<Name extends keyof LiveMapEvents>(name: Name, listener: (about: LiveMapEvents[Name]) => void): () => void {
    const listeners = this.#listeners[name];
    if (!listeners)
      throw new OptionsError(name, `is not an event; the events are ${Object.keys(this.#listeners).join(', ')}`);
    if (typeof listener !== 'function')
      throw new OptionsError('listener', `must be a function, not ${describeValue(listener)}`);
    listeners.set(listener, inContextOfCaller(listener));
    return () => void listeners.delete(listener);
  }

  close(): Promise<void> {
    return (this.#closed ??= this.#close());
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    this.#dispatch({ kind: 'closing' });
    await this.#until(() => this.#core.isSettled, closeMs);
    this.#stop();
    await this.#link.close();
    await this.#file?.close();
  }

  #stop(): void {
    this.#driver.stop();
    this.#expiryTimer?.cancel();
  }

  async #until(holds: () => boolean, ms: number): Promise<void> {
    if (!holds())
      await within(
        ms,
        new Promise<void>((resolve) => (this.#onProgress = () => holds() && resolve())),
        this.#host.clock,
      );
    this.#onProgress = undefined;
  }

  #checkWritable(key: string): void {
    if (typeof key !== 'string') throw new OptionsError('key', `must be a text, not ${describeValue(key)}`);
    if (this.#closed || this.#driver.stopped)
      throw new EngramError('shutting_down', 'The map is closed, so no peer would receive the change.');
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
      this.#scheduleExpiry();
    }
  }

  #expire(): void {
    if (this.#operation) return;
    this.#justRead = undefined;
    this.#operation = {};
    const keys = this.#records.advance(this.#host.wallClockMs());
    this.#operation = undefined;
    const changes = this.#records.takeChanges();
    if (!this.#closed && changes.some(({ isDropped }) => !isDropped)) this.#file?.changed(changes);
    if (changes.length > 0) this.#dispatch({ kind: 'written', changes });
    this.#emitExpired(keys);
  }

  #emitExpired(keys: readonly string[]): void {
    if (keys.length > 0 && !this.#closed) this.#emit('expired', { keys });
  }

  #scheduleExpiry(): void {
    const atMs = this.#records.nextExpiry;
    if (atMs >= (this.#expiryTimer?.atMs ?? Infinity) || this.#driver.stopped) return;
    this.#expiryTimer?.cancel();
    const { backgroundClock: clock, wallClockMs } = this.#host;
    const cancel = clock.schedule(
      plusMs(clock.now(), Math.min(Math.max(atMs - wallClockMs(), 1), expiryTimerMsMax)),
      () => {
        this.#expiryTimer = undefined;
        this.#expire();
        this.#scheduleExpiry();
      },
    );
    this.#expiryTimer = { atMs, cancel };
  }

  #written(): void {
    const changes = this.#records.takeChanges();
    if (changes.length === 0) return;
    this.#emitExpired(this.#records.takeOvertaken());
    this.#writes += 1;
    this.#file?.changed(changes);
    if (this.#untold.length === 0) void Promise.resolve().then(() => this.#tellWrites());
    if (this.#untold.push(...changes) >= untoldMax) this.#tellWrites();
  }

  #tellWrites(): void {
    if (this.#untold.length > 0) this.#driver.dispatch({ kind: 'written', changes: this.#untold.splice(0) });
  }

  /** If a peer had a write that a crash then took from the file, the stored actor would use its number again. */
  #maySend(): boolean | Promise<boolean> {
    const writes = this.#writes;
    if (!this.#file?.hasActor || this.#savedWrites === writes) return true;
    return this.#file.saved().then(
      () => {
        this.#savedWrites = Math.max(this.#savedWrites, writes);
        return true;
      },
      () => false,
    );
  }

  #merged(from: string, changes: readonly Change[]): void {
    this.#file?.changed(changes);
    this.#catchUp?.received(changes);
    this.#emitExpired(this.#records.takeOvertaken());
    const keys = [...new Set(changes.map(userKeyOf))].filter((key) => key !== undefined);
    if (keys.length > 0) this.#emit('received', { keys, from });
  }

  #dispatch(event: MapEvent): void {
    this.#tellWrites();
    this.#driver.dispatch(event);
    this.#onProgress?.();
  }

  #perform(effect: MapEffect): void {
    switch (effect.kind) {
      case 'send':
        return void this.#link.send(effect.to, effect.bytes).then((isDelivered) => {
          if (!isDelivered) this.#catchUp?.doneWith(effect.to);
        });
      case 'push':
        return void this.#link
          .send(effect.to, effect.bytes)
          .then((isDelivered) => this.#dispatch({ kind: 'pushed', to: effect.to, isDelivered }));
      case 'await-turn':
        return this.#host.clock.soon(() => this.#dispatch({ kind: 'turn-ended' }));
      case 'merged':
        return this.#merged(effect.from, effect.records);
      case 'equal':
        if (this.#held) this.#equal.add(effect.peer);
        this.#catchUp?.doneWith(effect.peer);
        return this.#emit('equal', { peer: effect.peer });
      case 'peer-reported':
        return this.#report(effect.peer, effect.reason, effect.subject);
    }
  }

  #report(peer: string, reason: string, subject = reason): void {
    const name = `${peer} ${subject}`;
    const now = this.#host.clock.now();
    const last = this.#reported.get(name);
    if (last !== undefined && msBetween(last, now) < reportedMs) return;
    if (this.#reported.size === reportsMax) this.#reported.clear();
    this.#reported.set(name, now);
    this.#emit('peer-reported', { peer, reason });
  }

  #emit<Name extends keyof LiveMapEvents>(name: Name, about: LiveMapEvents[Name]): void {
    if (this.#held) return void this.#held.push(() => this.#emit(name, about));
    // After the core has handled its event, so that a listener may change the map.
    for (const listener of this.#listeners[name].values()) queueMicrotask(() => listener(about));
  }
}

function ttlOf(options: WriteOptions): number | undefined {
  checkOptions<WriteOptions>('a write', options, { ttlMs: true });
  const { ttlMs } = options;
  if (ttlMs === undefined || (Number.isFinite(ttlMs) && ttlMs > 0)) return ttlMs;
  throw new OptionsError('ttlMs', `must be a number of milliseconds above 0, not ${describeValue(ttlMs)}`);
}
