import { describeValue, Driver, EngramError, msBetween, OptionsError, type Instant } from '@engram/kernel';
import { inContextOfCaller, type HostParts } from '@engram/kernel/internal/node';
import { within } from '@engram/kernel/node';
import type { GossipOptions } from '../core/index.js';
import { MapCore, type MapEffect, type MapEvent } from '../core/map-core.js';
import type { MapRecords, MapTree } from '../core/map-records.js';
import { CatchUp } from './catch-up.js';
import type { Link } from './link.js';
import type { MapFile } from './map-file.js';
import type { LiveMap, LiveMapEvents } from './shared-map.js';

/** Each listener, and the same bound to the context in which it was added. */
type Listeners = { readonly [Name in keyof LiveMapEvents]: Map<unknown, (about: LiveMapEvents[Name]) => void> };

interface Parts<Value> {
  readonly host: HostParts;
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
const closeMs = 5_000;

/** Drives the core of a shared map: connects it to the caller, the link and the file. */
export class GossipMap<Value> implements LiveMap<Value> {
  readonly #host: HostParts;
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
  };
  /** When each reason was reported the last time. */
  readonly #reported = new Map<string, Instant>();
  #catchUp: CatchUp | undefined;
  /** The events of the opening, which wait until the caller has had the chance to listen. */
  #held: (() => void)[] | undefined = [];
  #onProgress: (() => void) | undefined;
  #closed: Promise<void> | undefined;

  constructor({ host, records, link, file, timing, empty }: Parts<Value>) {
    this.#host = host;
    this.#records = records;
    this.#link = link;
    this.#file = file;
    this.#empty = empty;
    this.#core = new MapCore(link.self, records, host.newRandom(), timing);
    this.#driver = new Driver(this.#core, host.backgroundClock, (effect) => this.#perform(effect));
    if (file) file.onFailure = (error) => this.#emit('not-saved', { error });
  }

  async start(): Promise<void> {
    for (const [tree, key] of this.#records.all()) this.#dispatch({ kind: 'loaded', tree, key });
    this.#link.start({
      received: (from, bytes) => this.#dispatch({ kind: 'received', from, bytes }),
      peersChanged: (peers, compared) => {
        this.#catchUp ??= new CatchUp(compared, this.#host.clock);
        this.#dispatch({ kind: 'peers', peers, compared });
      },
      refused: (peer, reason) => this.#report(peer, reason),
    });
    await this.#catchUp?.ended;
    this.#host.clock.soon(() => {
      const held = this.#held ?? [];
      this.#held = undefined;
      for (const emit of held) emit();
    });
  }

  get address(): string {
    return this.#link.address;
  }

  get size(): number {
    return this.#records.size;
  }

  get(key: string): Value | undefined {
    return this.#records.value(key);
  }

  has(key: string): boolean {
    return this.get(key) !== undefined;
  }

  [Symbol.iterator](): IterableIterator<readonly [key: string, value: Value]> {
    return this.#records.entries();
  }

  *keys(): IterableIterator<string> {
    for (const [key] of this) yield key;
  }

  set(key: string, value: Value): Value {
    this.#checkWritable(key);
    this.#written(this.#records.set(key, value), key);
    return this.get(key) as Value;
  }

  update(key: string, change: (present: Value | undefined) => Value): Value {
    if (typeof change !== 'function')
      throw new OptionsError('change', `must be a function, not ${describeValue(change)}`);
    return this.set(key, change(this.get(key) ?? this.#empty));
  }

  delete(key: string): void {
    this.#checkWritable(key);
    for (const tree of this.#records.delete(key)) this.#written(tree, key);
  }

  async saved(): Promise<void> {
    if (!this.#file) throw new OptionsError('directory', 'is needed to save the map');
    await this.#file.saved();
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
    this.#driver.stop();
    await this.#link.close();
    await this.#file?.close();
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

  #written(tree: MapTree, key: string): void {
    this.#file?.changed(tree, key);
    this.#dispatch({ kind: 'written', tree, key });
  }

  #dispatch(event: MapEvent): void {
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
        for (const { tree, key } of effect.records) this.#file?.changed(tree as MapTree, key);
        this.#catchUp?.received(effect.records);
        return this.#emit('received', { keys: [...new Set(effect.records.map(({ key }) => key))], from: effect.from });
      case 'equal':
        this.#catchUp?.doneWith(effect.peer);
        return this.#emit('equal', { peer: effect.peer });
      case 'peer-reported':
        return this.#report(effect.peer, effect.reason);
    }
  }

  #report(peer: string, reason: string): void {
    const name = `${peer} ${reason}`;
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
