import { Driver, msBetween, type EngramError, type Instant } from '@engram/kernel';
import type { HostParts } from '@engram/kernel/internal/node';
import { unlessAborted, within } from '@engram/kernel/node';
import type { GossipOptions } from '../core/index.js';
import { MapCore, type MapEffect, type MapEvent } from '../core/map-core.js';
import type { Change } from '../core/map-trees.js';
import type { Records } from '../core/records.js';
import { CatchUp } from './catch-up.js';
import type { Link } from './link.js';

/** What a driver uses of the file of its map. */
export interface DrivenFile {
  onFailure: (error: EngramError) => void;
  /** Whether writes must be saved before they are sent. */
  readonly hasActor: boolean;
  changed(changes: readonly Change[]): void;
  saved(): Promise<void>;
  close(): Promise<void>;
}

export interface DriverParts {
  readonly host: HostParts;
  readonly records: Records;
  readonly link: Link;
  readonly file: DrivenFile | undefined;
  readonly timing: GossipOptions;
}

/** What a driver tells the handle that the user holds. */
export interface MapHandle {
  /** Surrounds the handling of a message, which may merge records. The handle first advances their time. */
  receiving(run: () => void): void;
  /** Records of a peer have changed the map, and are on their way to the file. */
  merged(from: string, changes: readonly Change[]): void;
  /** A peer is listed, or has sent a message. */
  met?(peer: string): void;
  equal(peer: string): void;
  reported(peer: string, reason: string): void;
  notSaved(error: EngramError): void;
}

/** The same reason is reported once in this time. */
const reportedMs = 60_000;
const reportsMax = 1_000;
const untoldMax = 1_024;
const closeMs = 5_000;

/** Drives the core of a shared map of any kind: connects it to the link and the file, and opens and closes it. */
export class MapDriver {
  readonly #host: HostParts;
  readonly #records: Records;
  readonly #link: Link;
  readonly #file: DrivenFile | undefined;
  readonly #handle: MapHandle;
  readonly #core: MapCore;
  readonly #driver: Driver<MapEvent, MapEffect>;
  /** When each reason was reported the last time. */
  readonly #reported = new Map<string, Instant>();
  /** Writes in a row reach the core as one event. */
  readonly #untold: Change[] = [];
  #catchUp: CatchUp | undefined;
  #listed: { readonly peers: readonly string[]; readonly compared: readonly string[] } = { peers: [], compared: [] };
  /** The peers that were equal while the map opened. */
  readonly #equal = new Set<string>();
  #isOpen = false;
  #onProgress: (() => void) | undefined;
  /** The number of this process's writes, and how many of them are known to be saved. */
  #writes = 0;
  #savedWrites = 0;
  #closed: Promise<void> | undefined;

  constructor({ host, records, link, file, timing }: DriverParts, handle: MapHandle) {
    this.#host = host;
    this.#records = records;
    this.#link = link;
    this.#file = file;
    this.#handle = handle;
    this.#core = new MapCore(link.self, records, host.newRandom(), timing);
    this.#driver = new Driver(this.#core, host.backgroundClock, (effect) => this.#perform(effect));
    if (file) file.onFailure = (error) => handle.notSaved(error);
  }

  get address(): string {
    return this.#link.address;
  }

  /** Whether `close` was called, or the opening has failed. No write may follow. */
  get isClosed(): boolean {
    return this.#closed !== undefined || this.#driver.stopped;
  }

  /**
   * Resolves with the peers that are known to have nothing that this map lacks. If it rejects, the caller closes the link
   * and the file.
   */
  async open(signal?: AbortSignal): Promise<ReadonlySet<string>> {
    this.#dispatch({ kind: 'loaded', changes: Array.from(this.#records.all(), ([tree, key]) => ({ tree, key })) });
    this.#link.start({
      received: (from, bytes) => {
        this.#handle.met?.(from);
        this.#handle.receiving(() => this.#dispatch({ kind: 'received', from, bytes }));
      },
      maySend: () => this.#maySend(),
      peersChanged: (peers, compared) => {
        this.#listed = { peers, compared };
        for (const peer of peers) this.#handle.met?.(peer);
        this.#catchUp ??= new CatchUp(compared, this.#host.clock);
        this.#dispatch({ kind: 'peers', peers, compared });
      },
      refused: (peer, reason) => this.report(peer, reason),
    });
    try {
      await unlessAborted(this.#caughtUp(), signal);
    } catch (error) {
      this.#driver.stop();
      this.#catchUp?.cancel();
      throw error;
    }
    this.#isOpen = true;
    return this.#equal;
  }

  /** Saves and sends what this process has written. */
  written(changes: readonly Change[]): void {
    if (changes.length === 0) return;
    this.#writes += 1;
    this.#file?.changed(changes);
    if (this.#untold.length === 0) void Promise.resolve().then(() => this.#tellWrites());
    for (const change of changes) this.#untold.push(change);
    if (this.#untold.length >= untoldMax) this.#tellWrites();
  }

  /** Takes what the passing of time has changed. Dropped records are neither saved nor sent. */
  expired(changes: readonly Change[]): void {
    if (changes.length === 0) return;
    if (!this.#closed && changes.some(({ isDropped }) => !isDropped)) this.#file?.changed(changes);
    this.#dispatch({ kind: 'written', changes });
  }

  setPeers(peers: readonly string[]): void {
    this.#link.setPeers(peers);
  }

  /** Tells the handle, unless it was told of the same subject lately. */
  report(peer: string, reason: string, subject = reason): void {
    const name = `${peer} ${subject}`;
    const now = this.#host.clock.now();
    const last = this.#reported.get(name);
    if (last !== undefined && msBetween(last, now) < reportedMs) return;
    if (this.#reported.size === reportsMax) this.#reported.clear();
    this.#reported.set(name, now);
    this.#handle.reported(peer, reason);
  }

  /** Hands over what was written before the call, and closes the link and the file. */
  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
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

  #dispatch(event: MapEvent): void {
    this.#tellWrites();
    this.#driver.dispatch(event);
    this.#onProgress?.();
  }

  #perform(effect: MapEffect): void {
    switch (effect.kind) {
      case 'send':
        void this.#link.send(effect.to, effect.bytes).then((isDelivered) => {
          if (!isDelivered) this.#catchUp?.doneWith(effect.to);
        });
        return;
      case 'push':
        void this.#link
          .send(effect.to, effect.bytes)
          .then((isDelivered) => this.#dispatch({ kind: 'pushed', to: effect.to, isDelivered }));
        return;
      case 'await-turn':
        return this.#host.clock.soon(() => this.#dispatch({ kind: 'turn-ended' }));
      case 'merged':
        this.#file?.changed(effect.records);
        this.#catchUp?.received(effect.records);
        return this.#handle.merged(effect.from, effect.records);
      case 'equal':
        if (!this.#isOpen) this.#equal.add(effect.peer);
        this.#catchUp?.doneWith(effect.peer);
        return this.#handle.equal(effect.peer);
      case 'peer-reported':
        return this.report(effect.peer, effect.reason, effect.subject);
    }
  }
}
