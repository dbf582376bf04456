import type { Cell, Cells, Input } from './cells.js';
import { DeadlineHeap } from './deadline-heap.js';
import { LargeMap } from './large-map.js';
import { collectedTree, creationsTree, notARecord, type Change } from './map-trees.js';
import { includes, packRanges, union, unpackRanges, type Ranges } from './serial-ranges.js';
import { clockSkewMsMax, otherTime, ownTime, type Basis } from './shared-time.js';

/** A key from the `set` that created it until its delete or expiry. Times are milliseconds since 1970. */
export interface Creation<Value> {
  /** `<block>.<serial> <key>`. The block names the start of the process that created the key. */
  readonly id: string;
  readonly createdAt: number;
  /** How many creations this start of the process had made, loaded or received before. */
  readonly arrival: number;
  /** 0 for never. */
  expiresAt: number;
  cell: Cell<Value> | null;
  /** Of `expiresAt`. */
  basis: Basis;
  /** The latest deadline that this process has given it. One of another basis may hide it. */
  ownDeadline?: number | undefined;
  /** An older creation of the key whose value is known to contain this one's. */
  containedIn?: Creation<Value> | undefined;
}

/** A creation, or a life of a key that leaves a marker. */
export type Source = Pick<Creation<unknown>, 'id' | 'createdAt' | 'expiresAt'>;

/** Bounds the record that a delete changes. */
const blockSize = 4_096;
const none: readonly never[] = [];

/**
 * The keys that leave no marker. Each creation has a serial number that is never used again, so a delete need only remember
 * that number, and neighbouring numbers join into ranges. A process that returns with a deleted creation is recognised by
 * them, however long it was away. An expiry needs not even that: every copy of the creation ends by itself.
 *
 * The first deadline moves the value of `a.0.7` to its successor `a.m0.7`. The ranges of `a.m0` list what has moved, and end
 * only the original. Those of `a.0` list what was deleted, and end both.
 */
export class Creations<Value> {
  /** Of the deadlines that `merge` gets. */
  basis: Basis = { isOwnTime: false };
  readonly #cells: Cells<Value>;
  readonly #origin: string;
  readonly #changed: (change: Change) => void;
  /** By the id without its key. */
  readonly #bySerial = new LargeMap<Creation<Value>>();
  readonly #byKey = new LargeMap<readonly Creation<Value>[]>();
  readonly #collected = new Map<string, Ranges>();
  readonly #deadlines = new DeadlineHeap<Creation<Value>>(({ cell }) => Boolean(cell));
  /** Expiring creations are counted apart, because they would leave gaps in the ranges. */
  readonly #counts = { lasting: 0, expiring: 0 };
  readonly #overtaken: string[] = [];
  #arrivals = 0;
  #nowMs = 0;

  constructor(cells: Cells<Value>, origin: string, changed: (change: Change) => void) {
    this.#cells = cells;
    this.#origin = origin;
    this.#changed = changed;
  }

  get isEmpty(): boolean {
    return this.#bySerial.size + this.#collected.size === 0;
  }

  /** The keys whose value a faster clock has ended since the last call. */
  takeOvertaken(): readonly string[] {
    return this.#overtaken.length === 0 ? none : [...new Set(this.#overtaken.splice(0))];
  }

  /** Never too late, but too early after a renewal. */
  get nextExpiry(): number {
    return this.#deadlines.next;
  }

  /** Those that have a value, the oldest first. There are several if processes created the key concurrently. */
  of(key: string): readonly Creation<Value>[] {
    return this.#byKey.get(key) ?? none;
  }

  get(id: string): Creation<Value> | undefined {
    return this.#bySerial.get(serialOf(id));
  }

  rangesOf(block: string): Ranges | string | undefined {
    const ranges = this.#collected.get(block);
    return ranges && packRanges(ranges);
  }

  *all(): IterableIterator<readonly [tree: typeof collectedTree | typeof creationsTree, key: string]> {
    for (const block of this.#collected.keys()) yield [collectedTree, block];
    for (const { id } of this.#bySerial.values()) yield [creationsTree, id];
  }

  /**
   * Names the copy that `write` changes. An expiring creation has a new name each time it arrives: after it has expired here,
   * a peer that renewed it may return it without this process's latest operations.
   */
  nameOf(key: string, target: Creation<Value> | undefined, hasTtl: boolean): string {
    if (target ? target.expiresAt > 0 : hasTtl) return `${this.#origin} ${target?.arrival ?? this.#arrivals}`;
    return target?.id ?? this.#nextId(key, false);
  }

  #nextId(key: string, isExpiring: boolean): string {
    const count = this.#counts[isExpiring ? 'expiring' : 'lasting'];
    return `${this.#origin}.${isExpiring ? 't' : ''}${Math.floor(count / blockSize)}.${count % blockSize} ${key}`;
  }

  /** Writes to a creation, or makes a new one. The first deadline of a target makes its successor. */
  write(key: string, target: Source | undefined, value: Value, ttlMs: number | undefined): void {
    const isExpiring = ttlMs !== undefined || (target !== undefined && target.expiresAt > 0);
    const deadlines = [
      this.#nowMs + Math.ceil(ttlMs ?? 0),
      ...(target?.expiresAt
        ? [this.#lastOverlapping(key, target).expiresAt]
        : [this.#timeOf(key) + 1, ...this.of(key).map(({ expiresAt }) => expiresAt)]),
    ];
    const expiresAt = isExpiring ? Math.min(Math.max(...deadlines), Number.MAX_SAFE_INTEGER) : 0;
    const id = target?.id ?? this.#nextId(key, isExpiring);
    const writtenId = isExpiring && target?.expiresAt === 0 ? successorOf(id) : id;
    this.merge(writtenId, target?.createdAt ?? this.#nowMs, expiresAt, { value }, otherTime);
    if (!target) this.#counts[isExpiring ? 'expiring' : 'lasting'] += 1;
    const written = ttlMs === undefined ? undefined : this.get(writtenId);
    if (written) written.ownDeadline = Math.max(written.ownDeadline ?? 0, deadlines[0]!);
  }

  /** See `Records`. */
  timeSteps(stepMs: number): void {
    for (const creation of this.#bySerial.values()) {
      if (creation.expiresAt === 0) continue;
      const deadline = creation.basis.isOwnTime ? creation.expiresAt : creation.ownDeadline;
      creation.ownDeadline = undefined;
      if (stepMs <= 0 && creation.basis.isOwnTime) creation.basis = otherTime;
      if (deadline === undefined || deadline + stepMs <= creation.expiresAt) continue;
      creation.expiresAt = Math.min(deadline + stepMs, Number.MAX_SAFE_INTEGER);
      creation.basis = ownTime;
      this.#changed({ tree: creationsTree, key: creation.id });
    }
  }

  /**
   * Those that make up the newest value of a key. One that began after the end of the earlier ones shows that its creator has
   * seen them expire, although they last a while longer on a slower clock.
   */
  newestOf(key: string): readonly Creation<Value>[] {
    const all = this.of(key);
    let first = 0;
    let endMs = 0;
    for (const [at, { createdAt, expiresAt }] of all.entries()) {
      if (createdAt >= endMs) first = at;
      endMs = Math.max(endMs, expiresAt || Infinity);
    }
    return first === 0 ? all : all.slice(first);
  }

  delete({ id }: Creation<Value>): void {
    const { block, serial } = partsOf(id);
    this.collect(originalOf(block), [serial, 1]);
  }

  /** Returns false for a delta that comes too early. */
  merge(id: string, createdAt: number, expiresAt: number, input: Input<Value>, basis: Basis = this.basis): boolean {
    const { block, serial, key } = partsOf(id);
    const present = this.get(id);
    const isIn = (name: string): boolean => includes(this.#collected.get(name) ?? none, serial);
    if (!present && (isIn(originalOf(block)) || (expiresAt === 0 && isIn(successorOf(block))))) return true;
    if (!present && expiresAt > 0 && expiresAt <= this.#timeOf(key)) return true;
    const merged = this.#cells.merge(key, present?.cell, input);
    if (!merged) return false;
    if (!merged.cell) throw notARecord(null);
    if (present?.cell === merged.cell && present.expiresAt >= expiresAt) return true;

    const creation = present ?? { id, createdAt, arrival: this.#arrivals++, expiresAt, basis, cell: merged.cell };
    creation.cell = merged.cell;
    if (expiresAt > creation.expiresAt) creation.basis = basis;
    creation.expiresAt = Math.max(creation.expiresAt, expiresAt);
    creation.containedIn = undefined;
    if (!present) this.#bySerial.set(serialOf(id), creation);
    if (!present && expiresAt > 0) this.#deadlines.add(expiresAt, creation);
    this.#list(key, creation);
    const delta =
      merged.delta === undefined ? undefined : JSON.stringify([createdAt, creation.expiresAt, merged.delta]);
    this.#changed({ tree: creationsTree, key: id, delta });
    if (!present && originalOf(block) !== block && lifeOf(id) === undefined) this.collect(block, [serial, 1]);
    if (!present && createdAt > this.#nowMs) this.#dropOvertaken(key);
    return true;
  }

  collect(block: string, record: unknown): void {
    const ranges = unpackRanges(record, blockSize);
    if (!ranges) throw notARecord(record);
    const serials: number[] = [];
    const all = union(this.#collected.get(block) ?? none, ranges, (serial) => serials.push(serial));
    if (serials.length === 0) return;
    this.#collected.set(block, all);
    this.#changed({ tree: collectedTree, key: block });
    for (const ended of originalOf(block) === block ? [block, successorOf(block)] : [originalOf(block)])
      for (const serial of serials) {
        const creation = this.#bySerial.get(`${ended}.${serial}`);
        if (creation) this.drop(creation);
      }
  }

  /** Sets the time, and drops what has expired. `ended` gets the key and the deadline of each. */
  advance(nowMs: number, ended: (key: string, atMs: number) => void): void {
    this.#nowMs = Math.floor(nowMs);
    while (this.#deadlines.next <= nowMs) {
      const creation = this.#deadlines.take();
      const { key } = partsOf(creation.id);
      if (!creation.cell) continue;
      if (creation.expiresAt <= nowMs) this.#extend(key, creation);
      if (creation.expiresAt > nowMs) this.#deadlines.add(creation.expiresAt, creation);
      else {
        this.drop(creation);
        ended(key, creation.expiresAt);
      }
    }
  }

  /**
   * Gives a creation that is due the latest deadline of those that began before its end, unless its value lives on there.
   * Any earlier, a key that was deleted and set again could inherit the old deadline, while the delete is on its way.
   */
  #extend(key: string, creation: Creation<Value>): void {
    const last = this.#lastOverlapping(key, creation);
    if (last.expiresAt <= this.#nowMs || this.#cells.contains(key, last.cell!, creation.cell!)) return;
    creation.expiresAt = last.expiresAt;
    creation.basis = last.basis;
    this.#changed({ tree: creationsTree, key: creation.id });
  }

  /** The one that ends last, of those that follow a creation without a gap. One that began after its end is a new value. */
  #lastOverlapping<First extends Source>(key: string, first: First): First | Creation<Value> {
    let last: First | Creation<Value> = first;
    for (const other of this.of(key))
      if (other.createdAt < last.expiresAt && other.expiresAt > last.expiresAt) last = other;
    return last;
  }

  /** The time that a key has reached, here or at a peer that created it. A clock that is far ahead must not end values. */
  #timeOf(key: string): number {
    const latest = this.of(key).findLast(({ createdAt }) => createdAt <= this.#nowMs + clockSkewMsMax);
    return Math.max(this.#nowMs, latest?.createdAt ?? 0);
  }

  /** A faster clock has seen the key expire, and created it again. An `update` here would mix the old value with the new one. */
  #dropOvertaken(key: string): void {
    const timeMs = this.#timeOf(key);
    for (const creation of this.of(key))
      if (creation.expiresAt > 0 && this.#lastOverlapping(key, creation).expiresAt <= timeMs) {
        this.drop(creation);
        this.#overtaken.push(key);
      }
  }

  /** Forgets a creation. Something else must keep its copies from returning. */
  drop(creation: Creation<Value>): void {
    creation.cell = null;
    this.#bySerial.delete(serialOf(creation.id));
    this.#list(partsOf(creation.id).key, creation);
    this.#changed({ tree: creationsTree, key: creation.id, isDropped: true });
  }

  #list(key: string, creation: Creation<Value>): void {
    const list = this.of(key).filter((other) => other !== creation);
    if (creation.cell) list.push(creation);
    if (list.length === 0) this.#byKey.delete(key);
    else
      this.#byKey.set(
        key,
        list.sort((a, b) => a.createdAt - b.createdAt || (a.id < b.id ? -1 : 1)),
      );
  }
}

/** These take an id or a block. */
const successorOf = (name: string): string => name.replace('.', '.m');
const originalOf = (name: string): string => name.replace(/^(\w+\.)m/, '$1');

export const sourceOfLife = (key: string, life: number): Source => ({
  id: `_.0.${life} ${key}`,
  createdAt: 0,
  expiresAt: 0,
});
/** The life of which this creation is the successor, if any. */
export const lifeOf = (id: string): number | undefined => (id.startsWith('_.') ? partsOf(id).serial : undefined);

/** The number of a life is unique only with its key. */
const serialOf = (id: string): string => (id.startsWith('_.') ? id : id.slice(0, id.indexOf(' ')));

function partsOf(id: string): { readonly block: string; readonly serial: number; readonly key: string } {
  const match = /^(\w+\.\w+)\.(\d+) /.exec(id);
  if (!match) throw notARecord(id);
  return { block: match[1]!, serial: Number(match[2]), key: id.slice(match[0].length) };
}
