import {
  lastWriteTrees,
  notARecord,
  ownersTree,
  replacedTree,
  tiedTree,
  writesTree,
  type Change,
  type MapTree,
} from '../map-trees.js';
import type { Records } from '../records.js';
import type { Basis } from '../shared-time.js';
import { SortedKeys } from '../sorted-keys.js';
import { Horizon, keptRemains } from './horizon.js';
import { ReplacedWrites } from './replaced-writes.js';
import { Stamps } from './stamps.js';
import { TiedKeys } from './tied-keys.js';
import { WriteTable } from './write-table.js';
import { checkWrite, deleteText, jsonOf, setText, stampMsOf, writerLength } from './write-text.js';

/** The time between two calls of `tick`. */
export const tickMs = 2_000;
const ticksPerMark = 15;
/** The key of the horizon in the tree of replaced writes. */
const horizonKey = 'horizon';
const checksPerTurn = 4_096;

/**
 * The content of a map without a merge: of two writes to a key, the one with the later stamp wins. Values are JSON texts.
 *
 * Invariant: a set that has lost to a later write is in `ReplacedWrites`. So when that write was a delete, and its tombstone has
 * been dropped, the set is still refused, while a set that nobody has seen is still accepted.
 */
export class LastWriteRecords implements Records {
  readonly trees = lastWriteTrees;
  readonly hasDeltas = false;
  basis: Basis = { isOwnTime: false };
  /** Called when a key gets another set, or loses its value. The arguments are for `jsonOf`. */
  onValue: ((key: string, before: string | undefined, after: string | undefined) => void) | undefined;
  readonly #self: string;
  readonly #stamps = new Stamps();
  readonly #writes: WriteTable;
  readonly #replaced: ReplacedWrites;
  readonly #ties: TiedKeys;
  readonly #horizon: Horizon;
  /** Sets with a deadline are counted apart, because those that expire would leave gaps among the replaced ones. */
  readonly #serials = { lasting: 0, expiring: 1 };
  #changes: Change[] = [];
  /** The keys that have a value, from the first search for a prefix on. */
  #sorted: SortedKeys | undefined;
  #size = 0;
  #ticks = 0;
  #isOpen = false;
  /** The tick at which a map that has missed tombstones looks for the sets that they deleted. Later writes arrive before it. */
  #sweepAtTick: number | undefined;
  #sweep: Generator<void> | undefined;

  /** @param self Names this start of the map, in `writerLength` digits. */
  constructor(self: string, kept = keptRemains) {
    this.#self = self;
    const stamps = this.#stamps;
    const horizonMs = (): number => this.#horizon.ms;
    const changed = (change: Change): void => {
      this.#changes.push(change);
    };
    this.#replaced = new ReplacedWrites(changed);
    this.#writes = new WriteTable({
      self,
      stamps,
      horizonMs,
      replaced: (text) => this.#replaced.add(text),
      // A map that is still copying may lack the later write only so far.
      isObsolete: (text) => this.#isOpen && this.#isObsolete(text),
      recordChanged: (key, isDropped) => changed({ tree: writesTree, key, isDropped }),
      valueChanged: (key, before, after) => {
        if (this.#ties.live(key) === undefined) this.#valueChanged(key, before, after);
      },
    });
    this.#ties = new TiedKeys({
      self,
      stamps,
      horizonMs,
      changed,
      valueChanged: (key, before, after) => {
        const untied = this.#writes.live(key);
        this.#valueChanged(key, before ?? untied, after ?? untied);
      },
    });
    const remains = [this.#writes, this.#ties.table, this.#ties.owners];
    this.#horizon = new Horizon(stamps, remains, kept, () => changed({ tree: replacedTree, key: horizonKey }));
  }

  get size(): number {
    return this.#size;
  }

  get nowMs(): number {
    return Math.floor(this.#stamps.wallMs);
  }

  get nextExpiry(): number {
    return Math.min(this.#writes.nextExpiry, this.#ties.table.nextExpiry);
  }

  /** A clock that goes back before this time may bring keys back. 0 if none has expired. */
  get lastExpiry(): number {
    return Math.max(this.#writes.lastExpiry, this.#ties.table.lastExpiry);
  }

  has(key: string): boolean {
    return this.#live(key) !== undefined;
  }

  /** Whether this process has tied the key, even if it has deleted it since. */
  hasTied(key: string): boolean {
    return this.#ties.isOwn(key);
  }

  /** The JSON of the value of a key. */
  json(key: string): string | undefined {
    const text = this.#live(key);
    return text === undefined ? undefined : jsonOf(text);
  }

  /** The keys that have a value. */
  *keys(): IterableIterator<string> {
    for (const key of this.#writes.keys()) if (this.#writes.live(key) !== undefined) yield key;
    for (const key of this.#ties.keys()) if (this.#writes.live(key) === undefined) yield key;
  }

  keysWithPrefix(prefix: string): IterableIterator<string> {
    this.#sorted ??= new SortedKeys(this.keys());
    return this.#sorted.withPrefix(prefix);
  }

  /** When the last set of a key that has a value ends, by the time of the map. Infinity if one has no deadline. */
  endOf(key: string): number {
    return Math.max(this.#writes.liveUntil(key), this.#ties.liveUntil(key));
  }

  set(key: string, json: string, ttlMs?: number, isTied = false): void {
    const deadline = ttlMs === undefined ? 0 : Math.min(this.nowMs + Math.ceil(ttlMs), Number.MAX_SAFE_INTEGER);
    if (isTied) {
      this.#ties.owners.join();
      this.#ties.write(key, setText(this.#stamps.next(), this.#self, 1, deadline, json));
      this.#writes.deletePresent(key);
      return;
    }
    const serial = this.#serials[deadline === 0 ? 'lasting' : 'expiring']++;
    this.#write(key, setText(this.#stamps.next(), this.#self, serial, deadline, json));
  }

  /** A process that has tied the key leaves the ties of others alone, whose users may have connected there meanwhile. */
  delete(key: string): void {
    const text = deleteText(this.#stamps.next(), this.#self);
    if (!this.#ties.isOwn(key)) return this.#write(key, text);
    this.#writes.deletePresent(key);
    this.#ties.write(key, text);
  }

  /** Sets the time of the map, in milliseconds since 1970 with a fraction, and expires keys or brings them back. */
  advance(wallMs: number): void {
    this.#stamps.wallMs = wallMs;
    this.#writes.advance();
    this.#ties.table.advance();
    this.#replaced.advance(wallMs);
  }

  timeSteps(stepMs: number): void {
    this.#writes.timeSteps(stepMs);
    this.#ties.table.timeSteps(stepMs);
  }

  tick(): void {
    this.#ties.owners.tick();
    this.#ticks += 1;
    if (this.#ticks % ticksPerMark === 0) this.#horizon.mark();
    if (this.#ticks !== this.#sweepAtTick) return;
    this.#sweepAtTick = undefined;
    this.#sweep = this.dropObsolete();
  }

  /** Drops some remains or obsolete sets, and returns whether there may be more. */
  collect(): boolean {
    if (this.#horizon.collect()) return true;
    if (this.#sweepAtTick === undefined && this.#horizon.takeMissed()) this.#sweepAtTick = this.#ticks + ticksPerMark;
    return this.#sweep?.next().done === false;
  }

  /** The map has the content of its peers, or has found none. */
  opened(): void {
    this.#isOpen = true;
  }

  /** Drops the sets that were replaced and forgotten while this map or its file was away. It yields after each turn's work. */
  *dropObsolete(): Generator<void> {
    if (this.#horizon.ms === 0) return;
    let checks = 0;
    for (const key of this.#writes.keys()) {
      const text = this.#writes.live(key);
      if (text !== undefined && this.#isObsolete(text)) this.#writes.drop(key);
      checks += 1;
      if (checks % checksPerTurn === 0) yield;
    }
  }

  /** Ends the ties of this process at its peers. */
  leave(): void {
    this.#ties.owners.leave();
  }

  textOf(tree: string, key: string): string | undefined {
    if (tree === writesTree) return this.#writes.textOf(key);
    if (tree === tiedTree) return this.#ties.table.textOf(key);
    if (tree === ownersTree) return this.#ties.owners.textOf(key);
    if (key !== horizonKey) return this.#replaced.textOf(key);
    return this.#horizon.ms === 0 ? undefined : `${this.#horizon.ms}`;
  }

  /** Merges what `textOf` has returned in another process. Changes nothing if it throws. */
  mergeText(tree: string, key: string, text: string): void {
    if (tree === ownersTree) return this.#ties.owners.merge(key, text);
    if (tree === replacedTree) return key === horizonKey ? this.#horizon.merge(text) : this.#replaced.merge(key, text);
    if (tree !== writesTree && tree !== tiedTree) throw notARecord(text);
    checkWrite(text);
    this.#stamps.observe(text);
    if (tree === writesTree) {
      this.#writes.merge(key, text, this.basis);
      this.#ties.dropBefore(key, text);
    } else if (text > (this.#writes.textOf(key.slice(writerLength)) ?? '')) this.#ties.merge(key, text);
  }

  *all(): IterableIterator<readonly [tree: MapTree, key: string, text?: string]> {
    for (const tree of this.trees) {
      if (tree === writesTree) for (const [key, text] of this.#writes.entries()) yield [tree, key, text];
      else for (const key of this.keysOf(tree)) yield [tree, key];
    }
  }

  /** The keys of the records of one tree. */
  keysOf(tree: MapTree): Iterable<string> {
    if (tree === writesTree) return this.#writes.keys();
    if (tree === tiedTree) return this.#ties.table.keys();
    if (tree === ownersTree) return this.#ties.owners.names();
    return this.#horizon.ms === 0 ? this.#replaced.keys() : [...this.#replaced.keys(), horizonKey];
  }

  takeChanges(): readonly Change[] {
    const changes = this.#changes;
    this.#changes = [];
    return changes;
  }

  takeStampLead(): number | undefined {
    return this.#stamps.takeLead();
  }

  #live(key: string): string | undefined {
    return this.#ties.live(key) ?? this.#writes.live(key);
  }

  #write(key: string, text: string): void {
    this.#writes.write(key, text);
    this.#ties.dropBefore(key, text);
  }

  /** Above the horizon nothing was dropped, so the later write is still on its way. */
  #isObsolete(text: string): boolean {
    return this.#horizon.ms !== 0 && stampMsOf(text) <= this.#horizon.ms && this.#replaced.has(text);
  }

  #valueChanged(key: string, before: string | undefined, after: string | undefined): void {
    if (before === after) return;
    if (before === undefined) {
      this.#size += 1;
      this.#sorted?.add(key);
    }
    if (after === undefined) {
      this.#size -= 1;
      this.#sorted?.delete(key);
    }
    this.onValue?.(key, before, after);
  }
}
