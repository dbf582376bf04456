import { plusMs, type Instant } from '@engram/kernel';
import { encodeMessage } from './gossip-messages.js';
import { encodeRoute, markOf, type Route } from './push-messages.js';

/** A record that has changed. */
export interface RecordId {
  readonly tree: string;
  readonly key: string;
}

/** Changes that go to the same peers. */
interface Batch {
  readonly route: Uint8Array;
  readonly targets: ReadonlySet<string>;
}

interface Entry extends RecordId {
  readonly batch: Batch;
  /** Kept for the next peer if it is small. */
  part?: Uint8Array;
  /** A later write of this process sends the record to all peers. */
  isReplaced?: boolean;
}

interface Peer {
  readonly mark: string;
  /** The position of the first entry that it has not confirmed. */
  cursor: number;
  /** Where the cursor goes when the push in flight is confirmed. */
  sentUpTo: number | undefined;
  failures: number;
  retryAt: Instant | undefined;
  /** Entries were dropped before it got them. */
  isBehind: boolean;
}

/** Bounds the turn in which the receiver merges a push. */
export const recordsPerPushMax = 256;
const entriesMax = 32_768;
const keptPartBytesMax = 256;
/** The pause after each failure in a row. After the last, what is queued for the peer is left to the comparison. */
const retryMs = [20, 50, 100, 200, 400, 1_000];
/** Ends the journey of a record whose merge never settles. */
const hopsMax = 255;
/** Up to this hop, a receiver also tells its successor. */
const spareHopsMax = 2;

/**
 * Decides which changes go to which peer. The writer sends a change to all its peers, and names them. A receiver passes it on
 * to its peers that are not named, and to its successor by name in case the writer cannot reach it.
 *
 * All peers read one queue of keys, with one push in flight each. A slow peer therefore gets larger pushes and skips
 * values that were overwritten.
 */
export class PushQueue {
  readonly #self: string;
  readonly #bytesMax: number;
  readonly #encode: (record: RecordId) => Uint8Array;
  readonly #peers = new Map<string, Peer>();
  #successor: string | undefined;
  #entries: Entry[] = [];
  /** The position of the first entry. */
  #start = 0;
  /** The latest queued write of this process, by tree and key. */
  readonly #written = new Map<string, Entry>();
  /** The batch of this turn's writes. */
  #own: Batch | undefined;

  constructor(self: string, bytesMax: number, encode: (record: RecordId) => Uint8Array) {
    this.#self = self;
    this.#bytesMax = bytesMax;
    this.#encode = encode;
  }

  /** Number of queued entries. */
  get length(): number {
    return this.#entries.length;
  }

  /** Whether every peer has confirmed everything, or has failed repeatedly and is not being tried. */
  get isSettled(): boolean {
    return [...this.#peers.values()].every(
      ({ cursor, failures, retryAt }) => cursor >= this.#end || (failures > 1 && retryAt !== undefined),
    );
  }

  get #end(): number {
    return this.#start + this.#entries.length;
  }

  setPeers(names: ReadonlySet<string>): void {
    for (const name of this.#peers.keys()) if (!names.has(name)) this.#peers.delete(name);
    for (const name of names)
      if (!this.#peers.has(name))
        this.#peers.set(name, {
          mark: markOf(name),
          cursor: this.#end,
          sentUpTo: undefined,
          failures: 0,
          retryAt: undefined,
          isBehind: false,
        });
    const sorted = [...names].sort();
    this.#successor = sorted.find((name) => name > this.#self) ?? sorted[0];
    this.#own = undefined;
  }

  /** Queues a write of this process. */
  write({ tree, key }: RecordId): void {
    if (this.#peers.size === 0) return;
    this.#own ??= this.#batchOf(0, new Set(), [...this.#peers.keys()]);
    const earlier = this.#written.get(`${tree} ${key}`);
    if (earlier?.batch === this.#own) return;
    if (earlier) earlier.isReplaced = true;
    const entry = { tree, key, batch: this.#own };
    this.#written.set(`${tree} ${key}`, entry);
    this.#append(entry);
  }

  /** Queues news from a peer. It has no route if a comparison brought it. */
  passOn(records: readonly RecordId[], from: string, route: Route | undefined): void {
    const hops = route === undefined ? spareHopsMax + 1 : route.hops + 1;
    if (records.length === 0 || hops > hopsMax) return;
    const covered = new Set(route?.covered).add(markOf(from));
    const targets = [...this.#peers]
      .filter(([name, { mark }]) => !covered.has(mark) || (name === this.#successor && hops <= spareHopsMax))
      .map(([name]) => name)
      .filter((name) => name !== from);
    if (targets.length === 0) return;
    const batch = this.#batchOf(hops, covered, targets);
    for (const { tree, key } of records) this.#append({ tree, key, batch });
  }

  /** The pushes that can be sent now. Each must be answered with `confirm` or `fail`. */
  take(now: Instant): readonly { readonly to: string; readonly bytes: Uint8Array }[] {
    this.#own = undefined;
    const pushes = [];
    let needed = this.#end;
    for (const [to, peer] of this.#peers) {
      if (peer.retryAt !== undefined && peer.retryAt <= now) peer.retryAt = undefined;
      const bytes = peer.sentUpTo === undefined && peer.retryAt === undefined ? this.#next(to, peer) : undefined;
      if (bytes) pushes.push({ to, bytes });
      needed = Math.min(needed, peer.cursor);
    }
    // Dropping copies the rest, so it waits until that is worth it.
    if (2 * (needed - this.#start) >= this.#entries.length) this.#dropBefore(needed);
    return pushes;
  }

  /** Returns whether the peer has missed changes, and needs a comparison. */
  confirm(name: string): boolean {
    const peer = this.#peers.get(name);
    if (peer?.sentUpTo === undefined) return false;
    const { isBehind } = peer;
    peer.cursor = Math.max(peer.cursor, peer.sentUpTo);
    peer.sentUpTo = undefined;
    peer.failures = 0;
    peer.isBehind = false;
    return isBehind;
  }

  /** Returns whether the queue has given up on what it had for the peer. */
  fail(name: string, now: Instant): boolean {
    const peer = this.#peers.get(name);
    if (peer?.sentUpTo === undefined) return false;
    peer.sentUpTo = undefined;
    peer.failures = Math.min(peer.failures + 1, retryMs.length);
    peer.retryAt = plusMs(now, retryMs[peer.failures - 1]!);
    if (peer.failures < retryMs.length) return false;
    peer.cursor = this.#end;
    peer.isBehind = true;
    this.#own = undefined;
    return true;
  }

  /** A peer that was down is back, so its next push need not wait. Returns whether it was down. */
  heardFrom(name: string): boolean {
    const peer = this.#peers.get(name);
    if (peer === undefined || peer.failures < 2) return false;
    peer.failures = 1;
    peer.retryAt = undefined;
    return true;
  }

  /** Ends all pauses after failures. */
  retryNow(): void {
    for (const peer of this.#peers.values()) peer.retryAt = undefined;
  }

  nextWake(): Instant | undefined {
    let next: Instant | undefined;
    for (const { retryAt } of this.#peers.values())
      if (retryAt !== undefined && (next === undefined || retryAt < next)) next = retryAt;
    return next;
  }

  #batchOf(hops: number, covered: Set<string>, targets: readonly string[]): Batch {
    covered.add(markOf(this.#self));
    // A peer that does not answer is not named, so that the others try to reach it.
    for (const peer of targets.map((name) => this.#peers.get(name)!)) if (peer.failures < 2) covered.add(peer.mark);
    return { route: encodeRoute({ hops, covered }), targets: new Set(targets) };
  }

  #append(entry: Entry): void {
    if (this.#entries.length === entriesMax) this.#dropBefore(this.#start + entriesMax / 2);
    this.#entries.push(entry);
  }

  #dropBefore(position: number): void {
    for (const entry of this.#entries.splice(0, position - this.#start))
      if (this.#written.get(`${entry.tree} ${entry.key}`) === entry) this.#written.delete(`${entry.tree} ${entry.key}`);
    this.#start = position;
    for (const peer of this.#peers.values()) {
      if (peer.cursor >= position) continue;
      peer.cursor = position;
      peer.isBehind = true;
    }
  }

  #next(name: string, peer: Peer): Uint8Array | undefined {
    const parts: Uint8Array[] = [];
    let [at, bytes, records] = [peer.cursor, 0, 0];
    let batch: Batch | undefined;
    for (; at < this.#end && records < recordsPerPushMax; at++) {
      const entry = this.#entries[at - this.#start]!;
      if (entry.isReplaced || !entry.batch.targets.has(name)) continue;
      const part = entry.part ?? this.#encode(entry);
      if (part.length <= keptPartBytesMax) entry.part = part;
      const added = entry.batch === batch ? [part] : [entry.batch.route, part];
      for (const { length } of added) bytes += length;
      if (bytes > this.#bytesMax && records > 0) break;
      parts.push(...added);
      batch = entry.batch;
      records += 1;
    }
    if (records === 0) {
      peer.cursor = at;
      return undefined;
    }
    peer.sentUpTo = at;
    return encodeMessage(parts);
  }
}
