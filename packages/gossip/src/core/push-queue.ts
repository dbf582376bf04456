import { plusMs, type Instant } from '@engram/kernel';
import { utf8Length } from '@engram/kernel/internal/core';
import { backoffMs } from '@engram/kernel/internal/timing';
import { encodePart } from './gossip-messages.js';
import { encodePush } from './map-messages.js';
import { collectedTree, deltaTreeOf, type Change, type MapTree, type RecordId } from './map-trees.js';
import { bytesOfRoute, markOf, packRoute, type PackedRoute, type Route } from './routes.js';

/** Changes that go to the same peers. */
interface Batch {
  readonly route: PackedRoute;
  readonly targets: ReadonlySet<string>;
}

interface Entry extends RecordId {
  readonly position: number;
  readonly batch: Batch;
  readonly delta: string | undefined;
  /** The JSON of the whole record, kept for the next peer if it is small. */
  json: string | undefined;
  /** The following entry of the same record. */
  next: Entry | undefined;
  /** The push that began here, if it was full and left nothing out. */
  packed: Packed | undefined;
}

/** A push, which suits every peer with the same cursor that is a target of its one batch. */
interface Packed {
  readonly bytes: Uint8Array;
  readonly upTo: number;
  readonly takesDeltas: boolean;
}

interface Peer {
  readonly mark: string;
  /** The position of the first entry that it has not confirmed. */
  cursor: number;
  /** Where the cursor goes when the push in flight is confirmed. */
  sentUpTo: number | undefined;
  /** It has taken every push from this position up to the cursor. */
  takenFrom: number;
  /** Whether it has declined the push in flight. */
  hasDeclined: boolean;
  /** Whether the push in flight reached the end of the queue. */
  isLastPush: boolean;
  failures: number;
  retryAt: Instant | undefined;
  /** Entries were dropped before it got them. */
  isBehind: boolean;
}

/** Bounds the turn in which the receiver merges a push. */
const recordsPerPushMax = 1_024;
const entriesMax = 32_768;
const keptLengthMax = 256;
/** Further changes are queued without their deltas, and so sent whole. */
const deltasLengthMax = 16 * 1024 * 1024;
/** Bytes that frame a record, and a part, at most. */
const [recordBytesBeside, partBytesBeside] = [11, 24];
/** After so many failures in a row, what is queued for the peer is left to the comparison. */
const failuresMax = 6;
const [firstRetryMs, retryMsMax] = [25, 1_000];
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
 *
 * Invariant: each write of this process before `unconfirmedFrom`, or a later one to its record, has been taken by a peer.
 */
export class PushQueue {
  readonly #self: string;
  readonly #bytesMax: number;
  readonly #encode: (record: RecordId) => string | undefined;
  readonly #takesDeltas: (peer: string) => boolean;
  readonly #peers = new Map<string, Peer>();
  #successor: string | undefined;
  #distant: ReadonlySet<string> = new Set();
  #entries: Entry[] = [];
  /** The position of the first entry. */
  #start = 0;
  /** The latest entry, by tree and key. */
  readonly #latest: ReadonlyMap<MapTree, Map<string, Entry>>;
  #deltasLength = 0;
  /** The batch of this turn's writes. */
  #own: Batch | undefined;
  /** The end of the queue when the map began to close. */
  #lastEnd: number | undefined;
  #writtenUpTo = 0;
  #unconfirmedFrom = Infinity;
  /** While a caller waits, no entry before this position is skipped for one after it. So a peer that passes it has all before. */
  #barrier: number | undefined;

  constructor(
    self: string,
    trees: readonly MapTree[],
    bytesMax: number,
    encode: (record: RecordId) => string | undefined,
    takesDeltas: (peer: string) => boolean,
  ) {
    this.#takesDeltas = takesDeltas;
    this.#self = self;
    this.#latest = new Map(trees.map((tree) => [tree, new Map()]));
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
      ({ cursor, failures, retryAt }) =>
        cursor >= (this.#lastEnd ?? this.#end) || (failures > 1 && retryAt !== undefined),
    );
  }

  /** The position after the last write of this process. */
  get writtenUpTo(): number {
    return this.#writtenUpTo;
  }

  /** Infinity if all writes are confirmed. */
  get unconfirmedFrom(): number {
    return this.#unconfirmedFrom;
  }

  /** Whether there are peers, but each has missed or declined a write that is unconfirmed, or does not answer. */
  get needsWalk(): boolean {
    const mayConfirm = ({ takenFrom, failures }: Peer): boolean => takenFrom <= this.#unconfirmedFrom && failures === 0;
    return this.#unconfirmedFrom !== Infinity && this.#peers.size > 0 && !this.#peers.values().some(mayConfirm);
  }

  /** The peer after this process, by name. */
  get successor(): string | undefined {
    return this.#successor;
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
          takenFrom: this.#end,
          hasDeclined: false,
          isLastPush: false,
          failures: 0,
          retryAt: undefined,
          isBehind: false,
        });
    const sorted = [...names].sort();
    this.#successor = sorted.find((name) => name > this.#self) ?? sorted[0];
    this.#own = undefined;
  }

  /** Names the peers that are no neighbours. Many processes find the same repair at once, so each tells only its neighbours. */
  setDistant(names: readonly string[]): void {
    this.#distant = new Set(names);
  }

  /** Queues a write of this process. */
  write(change: Change): void {
    if (this.#peers.size === 0) return this.#writeUnsent();
    this.#own ??= this.#batchOf(0, new Set(), [...this.#peers.keys()]);
    this.#unconfirmedFrom = Math.min(this.#unconfirmedFrom, this.#end);
    this.#append(change, this.#own);
    this.#writtenUpTo = this.#end;
  }

  /** The records of the file come before all positions, and no push has them. */
  loaded(): void {
    this.#unconfirmedFrom = -1;
  }

  /** A peer is known to have all writes before this position. */
  confirmUpTo(position: number): void {
    const next = position >= this.#writtenUpTo ? Infinity : position;
    this.#unconfirmedFrom = Math.max(this.#unconfirmedFrom, next);
    if (this.#barrier !== undefined && this.#barrier <= this.#unconfirmedFrom) this.#barrier = undefined;
  }

  /** Makes sure that the writes so far get confirmed, however fast later ones replace them. */
  awaitConfirmation(): void {
    if (this.#unconfirmedFrom !== Infinity) this.#barrier ??= this.#end;
  }

  /** Queues a whole record for a peer that asks for it. */
  resend(record: RecordId, to: string): void {
    const covered = new Set([...this.#peers.values()].map(({ mark }) => mark));
    if (this.#peers.has(to)) this.#append(record, this.#batchOf(spareHopsMax, covered, [to]));
  }

  /** Queues news from a peer. It has no route if a comparison brought it. A burst is not repeated for the successor. */
  passOn(records: readonly Change[], from: string, route: Route | undefined, isBurst = false): void {
    const hops = route === undefined ? spareHopsMax + 1 : route.hops + 1;
    if (records.length === 0 || hops > hopsMax) return;
    const covered = new Set(route?.covered).add(markOf(from));
    const targets = [...this.#peers]
      .filter(
        ([name, { mark }]) => !covered.has(mark) || (name === this.#successor && hops <= spareHopsMax && !isBurst),
      )
      .map(([name]) => name)
      .filter((name) => name !== from && (hops <= spareHopsMax || !this.#distant.has(name)));
    if (targets.length === 0) return;
    const batch = this.#batchOf(hops, covered, targets);
    for (const change of records) this.#append(change, batch);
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

  /** The peer has not taken all of the push in flight. */
  decline(name: string): void {
    const peer = this.#peers.get(name);
    if (peer?.sentUpTo !== undefined) peer.hasDeclined = true;
  }

  /**
   * Returns whether the peer has missed changes, and needs a comparison.
   *
   * @param isAnswered Whether the peer would have declined a push that it has not taken.
   */
  confirm(name: string, isAnswered = false): boolean {
    const peer = this.#peers.get(name);
    if (peer?.sentUpTo === undefined) return false;
    const { isBehind } = peer;
    peer.cursor = Math.max(peer.cursor, peer.sentUpTo);
    if (!isAnswered || peer.hasDeclined) peer.takenFrom = peer.cursor;
    this.#confirmBy(peer);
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
    peer.failures = Math.min(peer.failures + 1, failuresMax);
    peer.retryAt = plusMs(now, backoffMs(peer.failures - 1, firstRetryMs, retryMsMax));
    if (peer.failures < failuresMax) return false;
    peer.cursor = this.#end;
    peer.takenFrom = this.#end;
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

  /** Ends all pauses after failures. What is queued later, for other processes, need not be confirmed to be settled. */
  close(): void {
    this.#lastEnd = this.#end;
    for (const peer of this.#peers.values()) peer.retryAt = undefined;
  }

  nextWake(): Instant | undefined {
    let next: Instant | undefined;
    for (const { retryAt } of this.#peers.values())
      if (retryAt !== undefined && (next === undefined || retryAt < next)) next = retryAt;
    return next;
  }

  /** A write without peers takes a position too, which every later peer has missed. */
  #writeUnsent(): void {
    if (this.#entries.length > 0) this.#dropBefore(this.#end);
    this.#unconfirmedFrom = Math.min(this.#unconfirmedFrom, this.#end);
    this.#start += 1;
    this.#writtenUpTo = this.#end;
  }

  /** A push that was cut off may have skipped an entry for a later one of the same record. */
  #confirmBy({ takenFrom, cursor, isLastPush }: Peer): void {
    if (takenFrom > this.#unconfirmedFrom) return;
    if (isLastPush) this.confirmUpTo(cursor);
    else if (this.#barrier !== undefined && this.#barrier <= cursor) this.confirmUpTo(this.#barrier);
  }

  #batchOf(hops: number, covered: Set<string>, targets: readonly string[]): Batch {
    covered.add(markOf(this.#self));
    // A peer that does not answer is not named, so that the others try to reach it.
    for (const peer of targets.map((name) => this.#peers.get(name)!)) if (peer.failures < 2) covered.add(peer.mark);
    return { route: packRoute({ hops, covered }), targets: new Set(targets) };
  }

  #append({ tree, key, delta }: Change, batch: Batch): void {
    if (this.#entries.length === entriesMax) this.#dropBefore(this.#start + entriesMax / 2);
    const latest = this.#latest.get(tree)!;
    const earlier = latest.get(key);
    if (earlier?.batch === batch && earlier.delta === undefined) return;
    const kept = this.#deltasLength < deltasLengthMax ? delta : undefined;
    const position = this.#end;
    const entry = { tree, key, position, batch, delta: kept, json: undefined, next: undefined, packed: undefined };
    if (earlier) earlier.next = entry;
    latest.set(key, entry);
    this.#deltasLength += kept?.length ?? 0;
    this.#entries.push(entry);
  }

  #dropBefore(position: number): void {
    for (const entry of this.#entries.splice(0, position - this.#start)) {
      const latest = this.#latest.get(entry.tree)!;
      if (latest.get(entry.key) === entry) latest.delete(entry.key);
      this.#deltasLength -= entry.delta?.length ?? 0;
    }
    this.#start = position;
    for (const peer of this.#peers.values()) {
      if (peer.cursor >= position) continue;
      peer.cursor = position;
      peer.takenFrom = position;
      peer.isBehind = true;
    }
  }

  /** Whether the peer gets the whole record from a later entry. */
  #isReplaced({ position, next }: Entry, name: string, takesDeltas: boolean): boolean {
    if (!next?.batch.targets.has(name) || (takesDeltas && next.delta !== undefined)) return false;
    const barrier = this.#barrier ?? 0;
    return position >= barrier || next.position < barrier;
  }

  #next(name: string, peer: Peer): Uint8Array | undefined {
    const takesDeltas = this.#takesDeltas(name);
    const first = this.#entries[peer.cursor - this.#start];
    peer.hasDeclined = false;
    if (first?.packed?.takesDeltas === takesDeltas && first.batch.targets.has(name)) {
      peer.sentUpTo = first.packed.upTo;
      peer.isLastPush = peer.sentUpTo === this.#end;
      return first.packed.bytes;
    }
    const groups: { batch: Batch; tree: string; records: [string, string][] }[] = [];
    const blocks = new Set<string>();
    let [at, bytes, records] = [peer.cursor, 0, 0];
    for (; at < this.#end && records < recordsPerPushMax; at++) {
      const entry = this.#entries[at - this.#start]!;
      const { batch, key } = entry;
      if (!batch.targets.has(name)) continue;
      if (entry.tree === collectedTree) {
        // Deletes go at their first place, or a key that was set again would show its old value beside the new one.
        if (blocks.has(key)) continue;
        blocks.add(key);
      } else if (this.#isReplaced(entry, name, takesDeltas)) continue;
      const delta = takesDeltas ? entry.delta : undefined;
      const json = delta ?? entry.json ?? this.#encode(entry);
      if (json === undefined) continue;
      if (delta === undefined && json.length <= keptLengthMax && entry.tree !== collectedTree) entry.json = json;
      const tree = delta === undefined ? entry.tree : deltaTreeOf(entry.tree);
      const last = groups.at(-1);
      const isInLast = last?.batch === batch && last.tree === tree;
      bytes +=
        utf8Length(key) +
        utf8Length(json) +
        recordBytesBeside +
        (isInLast ? 0 : bytesOfRoute(batch.route) + partBytesBeside);
      if (bytes > this.#bytesMax && records > 0) break;
      if (isInLast) last.records.push([key, json]);
      else groups.push({ batch, tree, records: [[key, json]] });
      records += 1;
    }
    peer.isLastPush = at === this.#end;
    if (records === 0) {
      peer.cursor = at;
      this.#confirmBy(peer);
      return undefined;
    }
    peer.sentUpTo = at;
    const batches: [...PackedRoute, Uint8Array[]][] = [];
    for (const [index, group] of groups.entries()) {
      if (group.batch !== groups[index - 1]?.batch) batches.push([...group.batch.route, []]);
      batches.at(-1)![2].push(encodePart({ kind: 'records', tree: group.tree, records: group.records, wanted: [] }));
    }
    const message = encodePush(batches);
    if (groups.length === 1 && records === recordsPerPushMax && records === at - peer.cursor)
      first!.packed = { bytes: message, upTo: at, takesDeltas };
    return message;
  }
}
