import { Driver, msBetween, type EngramError, type Instant } from '@engram/kernel';
import { type HostParts, unlessAborted, within } from '@engram/kernel/internal/node';
import type { HandoverResult } from '../core/handover.js';
import type { GossipOptions } from '../core/index.js';
import { MapCore, type MapEffect, type MapEvent } from '../core/map-core.js';
import type { MapMessage } from '../core/map-messages.js';
import { ownersTree, replacedTree, tiedTree, type Change } from '../core/map-trees.js';
import type { OpeningResult } from '../core/opening.js';
import type { Records } from '../core/records.js';
import { SharedTime } from '../core/shared-time.js';
import { holdProcess } from './hold-process.js';
import { requestMs, type Link } from './link.js';
import {
  notReplicatedError,
  openingError,
  stampsReason,
  tooOldError,
  warnOfHandover,
  warnOfSilence,
  warnOfStamps,
} from './map-problems.js';
import type { MapStatus } from './map-status.js';
import { MapWire, type Sent } from './map-wire.js';
import { PeerWatch } from './peer-watch.js';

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
  /** The handle advances the time of the records, and sets its timer anew. */
  timeChanged(): void;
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
/** How long a closing map waits for every peer to confirm its last pushes. One peer gets all content in any case. */
const lastPushesMs = 5_000;
/** The records of the file that one turn hashes. */
const loadedPerTurn = 2_048;
/** What is written to these ends with the process, or follows from other writes. */
const bookkeepingTrees: readonly string[] = [ownersTree, tiedTree, replacedTree];

/** Drives the core of a shared map of any kind: connects it to the link and the file, and opens and closes it. */
export class MapDriver {
  readonly #host: HostParts;
  readonly #records: Records;
  readonly #link: Link;
  readonly #file: DrivenFile | undefined;
  readonly #handle: MapHandle;
  readonly #time = new SharedTime();
  readonly #core: MapCore;
  readonly #driver: Driver<MapEvent, MapEffect>;
  /** When each reason was reported the last time. */
  readonly #reported = new Map<string, Instant>();
  /** Writes in a row reach the core as one event. */
  readonly #untold: Change[] = [];
  readonly #watch: PeerWatch;
  readonly #wire: MapWire;
  /** Why the push at hand is declined. Undefined once the core has taken it. */
  #decline: { readonly isLasting: boolean } | undefined;
  /** The calls of `replicated`, the earliest first. */
  readonly #waiters = new Set<{ readonly upTo: number; resolve(): void; reject(error: EngramError): void }>();
  #listed: readonly string[] = [];
  #loadedFrom: string | undefined;
  #isHandedOver = false;
  /** Whether this process has written since a peer last confirmed a push, or was equal. It only decides on a warning. */
  #hasUnshared = false;
  #onOpened: ((result: OpeningResult) => void) | undefined;
  #onHandedOver: ((result: HandoverResult) => void) | undefined;
  #onProgress: (() => void) | undefined;
  /** The number of this process's writes, and how many of them are known to be saved. */
  #writes = 0;
  #savedWrites = 0;
  /** The messages that wait for a save, oldest first. */
  readonly #heldBack = new Set<{ readonly since: Instant }>();
  #closed: Promise<void> | undefined;

  constructor({ host, records, link, file, timing }: DriverParts, handle: MapHandle) {
    this.#host = host;
    this.#records = records;
    this.#link = link;
    this.#file = file;
    this.#handle = handle;
    this.#core = new MapCore(link.self, records, host.newRandom(), timing, this.#time);
    this.#driver = new Driver(this.#core, host.backgroundClock, (effect) => this.#perform(effect));
    this.#watch = new PeerWatch(host.backgroundClock, (peer, outcome) => {
      const isExpected = outcome === 'absent' && link.listsOthers;
      if (!isExpected && !this.isClosed && this.#listed.includes(peer)) warnOfSilence(link.name, peer, outcome);
    });
    this.#wire = new MapWire(link, {
      received: (from, message, hasStepped) => this.#received(from, message, hasStepped),
      refused: (peer, refusal) => this.#refuse(peer, refusal),
      reported: (peer, reason) => this.report(peer, reason),
    });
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
    const release = holdProcess(this.#host);
    try {
      await this.#hashLoaded(signal);
      const opened = new Promise<OpeningResult>((resolve) => (this.#onOpened = resolve));
      this.#dispatch({ kind: 'opening' });
      this.#startLink();
      const result = await unlessAborted(opened, signal);
      if (result.kind === 'not-opened') throw openingError(this.#link.name, this.#records, result.peer, result.cause);
      this.#loadedFrom ??= result.source;
      return result.contained;
    } catch (error) {
      this.#stop();
      throw error;
    } finally {
      release();
    }
  }

  /** The time of the map at this reading of the wall clock. The records learn of its steps, and the caller takes their changes. */
  timeMs(wallMs: number = this.#host.wallClockMs()): number {
    const timeMs = this.#time.read(wallMs, this.#host.backgroundClock.now());
    const stepMs = this.#time.takeStep();
    if (stepMs === undefined) return timeMs;
    this.#records.timeSteps(stepMs);
    this.#host.backgroundClock.soon(() => this.#timeChanged());
    return timeMs;
  }

  /** A time of the map, as the wall clock of this process shows it. Undefined for Infinity. */
  wallMsOf(timeMs: number): number | undefined {
    return timeMs === Infinity ? undefined : timeMs - this.#time.offsetMs;
  }

  status(): MapStatus {
    const peers = this.#core.peers.filter((name) => !this.#core.isSelf(name));
    const [oldest] = this.#heldBack;
    const isHeldBack = oldest !== undefined && msBetween(oldest.since, this.#host.clock.now()) >= requestMs;
    const sends = !this.#driver.stopped && !isHeldBack;
    return {
      loaded: this.#loadedFrom !== undefined,
      loadedFrom: this.#loadedFrom,
      peers: peers.map((name) => ({ name, reachable: sends && this.#watch.isReachable(name) })),
      handedOver: this.#isHandedOver,
    };
  }

  /** Saves and sends what this process has written. */
  written(changes: readonly Change[]): void {
    if (changes.length === 0) return;
    this.#writes += 1;
    this.#hasUnshared ||= changes.some(({ tree }) => !bookkeepingTrees.includes(tree));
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

  /** Resolves when each write so far has reached a peer. */
  async replicated(signal: AbortSignal | undefined): Promise<void> {
    signal?.throwIfAborted();
    this.#tellWrites();
    const upTo = this.#core.writtenUpTo;
    if (this.#core.replicatedUpTo >= upTo) return;
    if (this.#driver.stopped) throw notReplicatedError(this.#link.name);
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const waiter = { upTo, resolve, reject };
    const release = holdProcess(this.#host);
    this.#waiters.add(waiter);
    if (this.#waiters.size === 1) this.#dispatch({ kind: 'awaited', isAwaited: true });
    try {
      await unlessAborted(promise, signal);
    } finally {
      release();
      this.#waiters.delete(waiter);
      if (this.#waiters.size === 0) this.#dispatch({ kind: 'awaited', isAwaited: false });
    }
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

  async #hashLoaded(signal: AbortSignal | undefined): Promise<void> {
    const changes: Change[] = [];
    for (const [tree, key] of this.#records.all()) {
      changes.push({ tree, key });
      if (changes.length < loadedPerTurn) continue;
      this.#dispatch({ kind: 'loaded', changes: changes.splice(0) });
      await this.#host.nextTurn();
      signal?.throwIfAborted();
    }
    this.#dispatch({ kind: 'loaded', changes });
  }

  #timeChanged(): void {
    if (this.#driver.stopped) return;
    this.#handle.timeChanged();
    this.#dispatch({ kind: 'time-changed' });
  }

  #startLink(): void {
    this.#link.start({
      received: (from, bytes, isOwn = false) => {
        this.#watch.received(from);
        return this.#wire.receive(from, bytes, isOwn);
      },
      maySend: () => this.#maySend(),
      peersChanged: (peers) => {
        this.#listed = peers.peers;
        for (const peer of this.#listed) this.#handle.met?.(peer);
        this.#dispatch({ kind: 'peers', ...peers });
        this.#watch.keepOnly(this.#core.peers);
        this.#wire.keepOnly(this.#core.peers);
      },
      refused: (peer, reason) => this.report(peer, reason),
    });
  }

  /** Returns why a push is declined, if it is. */
  #received(from: string, message: MapMessage, hasStepped: boolean): { readonly isLasting: boolean } | undefined {
    if (message.kind === 'offer' && message.clock === undefined) {
      this.#refuse(from, tooOldError());
      return undefined;
    }
    // A core that has stopped takes nothing.
    this.#decline = message.kind === 'push' ? { isLasting: false } : undefined;
    this.#handle.met?.(from);
    this.#handle.receiving(() => this.#dispatch({ kind: 'received', from, message, hasStepped }));
    // The message may have moved the time.
    if (this.#time.hasStep) this.timeMs();
    return this.#decline;
  }

  #refuse(peer: string, refusal: EngramError): void {
    this.report(peer, refusal.message);
    this.#dispatch({ kind: 'refused', peer, refusal });
  }

  #resolveWaiters(): void {
    for (const waiter of this.#waiters) {
      if (waiter.upTo > this.#core.replicatedUpTo) return;
      this.#waiters.delete(waiter);
      waiter.resolve();
    }
  }

  async #close(): Promise<void> {
    if (!this.#driver.stopped) await this.#handOver();
    this.#stop();
    await this.#link.close();
    await this.#file?.close();
  }

  async #handOver(): Promise<void> {
    const release = holdProcess(this.#host);
    const handedOver = new Promise<HandoverResult>((resolve) => (this.#onHandedOver = resolve));
    this.#dispatch({ kind: 'closing' });
    const [{ heir, silent }] = await Promise.all([handedOver, this.#until(() => this.#core.isSettled, lastPushesMs)]);
    release();
    this.#isHandedOver = heir !== undefined || this.#records.all().next().done === true;
    if (this.#isHandedOver) return;
    // The last process of a service has nobody to hand over to, and says nothing unless its own writes have reached nobody.
    const hasPeers = this.#listed.some((peer) => !this.#core.isSelf(peer));
    if (silent.length > 0 || (this.#hasUnshared && hasPeers))
      warnOfHandover(this.#link.name, silent, this.#file !== undefined);
  }

  #stop(): void {
    this.#driver.stop();
    this.#watch.stop();
    for (const waiter of this.#waiters) waiter.reject(notReplicatedError(this.#link.name));
  }

  async #send(to: string, bytes: Uint8Array): Promise<Sent> {
    this.#watch.sending(to);
    const sent = await this.#wire.send(to, bytes);
    if (!this.#driver.stopped) this.#watch.note(to, sent.outcome);
    return sent;
  }

  async #push(to: string, bytes: Uint8Array): Promise<void> {
    const { outcome, isAnswered } = await this.#send(to, bytes);
    const isDelivered = outcome === 'delivered';
    if (isDelivered && this.#hasUnshared) this.#hasUnshared = this.#core.isSelf(to);
    this.#dispatch({ kind: 'pushed', to, isDelivered, isAnswered });
  }

  #equal(peer: string): void {
    if (!this.#core.isSelf(peer)) {
      this.#loadedFrom ??= peer;
      this.#hasUnshared = false;
    }
    this.#handle.equal(peer);
  }

  #reportStamps({ source, isWriter, leadMs }: Extract<MapEffect, { kind: 'stamps-ahead' }>): void {
    const roleOfPeer = isWriter ? 'writer' : 'sender';
    const reason = stampsReason(leadMs, source === this.#link.self ? 'self' : roleOfPeer);
    warnOfStamps(this.#link.name, source, reason);
    this.#handle.reported(source, reason);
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
    const message = { since: this.#host.clock.now() };
    this.#heldBack.add(message);
    return this.#file.saved().then(
      () => {
        this.#heldBack.delete(message);
        this.#savedWrites = Math.max(this.#savedWrites, writes);
        return true;
      },
      () => {
        this.#heldBack.delete(message);
        return false;
      },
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
        void this.#send(effect.to, effect.bytes);
        return;
      case 'push':
        void this.#push(effect.to, effect.bytes);
        return;
      case 'call': {
        const { to, bytes, number } = effect;
        void this.#send(to, bytes).then(({ outcome }) => this.#dispatch({ kind: 'called', to, number, outcome }));
        return;
      }
      case 'push-taken':
        this.#decline = undefined;
        return;
      case 'push-declined':
        this.#decline = { isLasting: effect.isLasting };
        return;
      case 'replicated':
        return this.#resolveWaiters();
      case 'opened':
      case 'not-opened':
        return this.#onOpened?.(effect);
      case 'handed-over':
        return this.#onHandedOver?.(effect);
      case 'await-turn':
        return this.#host.clock.soon(() => this.#dispatch({ kind: 'turn-ended' }));
      case 'merged':
        this.#file?.changed(effect.records);
        return this.#handle.merged(effect.from, effect.records);
      case 'equal':
        return this.#equal(effect.peer);
      case 'stamps-ahead':
        return this.#reportStamps(effect);
      case 'peer-reported':
        return this.report(effect.peer, effect.reason, effect.subject);
    }
  }
}
