import { isCount } from '@engram/kernel/internal/values';
import { Cells, type Content, type Input, type ValueCodec } from './cells.js';
import { Creations, lifeOf, sourceOfLife, type Creation, type Source } from './creations.js';
import {
  collectedTree,
  creationsTree,
  extendedTree,
  mapTrees,
  notARecord,
  plainTree,
  textOf,
  userKeyOf,
  type Change,
  type MapTree,
} from './map-trees.js';
import { OrderedLargeMap } from './ordered-large-map.js';
import { RecentKeys } from './recent-keys.js';
import type { Records } from './records.js';
import { markOf } from './routes.js';
import { clockSkewMsMax, type Basis } from './shared-time.js';
import { SortedKeys } from './sorted-keys.js';
import { StoredActor } from './stored-actor.js';

/** A key that leaves a marker. */
interface Slot<Value> {
  readonly plain: Content<Value>;
  /** How often the key was set after a delete. */
  readonly life: number;
  readonly extended: Content<Value>;
  readonly value: Value | undefined;
}

interface RecordsOptions {
  /** Letters and digits that name this start of this process, and no other. */
  readonly origin?: string;
  readonly collectDeletes?: boolean;
}

const unused: Slot<never> = { plain: undefined, life: 0, extended: undefined, value: undefined };
const deleted = { json: null };
const movedPrefix = '_ ';

/**
 * The content of a shared map. A key has lives: a delete ends one, and a `set` that has seen the delete begins the next.
 * The later life wins. Within one life a delete wins, and values are merged. Keys that leave no marker are `Creations`.
 * The first deadline moves the value of a life to a creation, its successor, which a delete of that life still ends.
 */
export class MapRecords<Value> implements Records {
  readonly trees = mapTrees;
  readonly actor: StoredActor;
  readonly #codec: ValueCodec<Value>;
  readonly #plain: Cells<Value>;
  readonly #tagged: Cells<Value>;
  readonly #collectDeletes: boolean;
  readonly #slots = new OrderedLargeMap<Slot<Value>>();
  /** By key, the last life that has moved. It takes no more values, or old copies would outlast the deadline. */
  readonly #moved = new Map<string, number>();
  readonly #creations: Creations<Value>;
  /** What readers get of the keys that have creations. */
  readonly #views = new OrderedLargeMap<Value>();
  /** Keys that a slower clock may still show. */
  readonly #justExpired = new RecentKeys(clockSkewMsMax);
  /** The keys that have a value, from the first search for a prefix on. */
  #sorted: SortedKeys | undefined;
  #size = 0;
  #changes: Change[] = [];
  #regainedKey: string | undefined;

  constructor(codec: ValueCodec<Value>, { origin = '0', collectDeletes = false }: RecordsOptions = {}) {
    this.actor = new StoredActor(origin);
    this.#codec = codec;
    this.#plain = new Cells(codec, false);
    this.#tagged = new Cells(codec, true);
    this.#collectDeletes = collectDeletes;
    this.#creations = new Creations(this.#tagged, origin, (change) => {
      this.#changes.push(change);
      const key = userKeyOf(change);
      if (key === undefined) return;
      this.#show(key, this.value(key));
      const life = lifeOf(change.key);
      if (life !== undefined) this.#markMoved(key, life);
    });
  }

  get size(): number {
    return this.#size;
  }

  get hasDeltas(): boolean {
    return this.#codec.deltas !== undefined;
  }

  /** Whether there are records that a file of format 1 cannot hold. */
  get hasCreations(): boolean {
    return !this.#creations.isEmpty || this.#moved.size > 0;
  }

  get nextExpiry(): number {
    return this.#creations.nextExpiry;
  }

  get basis(): Basis {
    return this.#creations.basis;
  }

  set basis(basis: Basis) {
    this.#creations.basis = basis;
  }

  /** The keys whose value a faster clock has ended since the last call. */
  takeOvertaken(): readonly string[] {
    return this.#creations.takeOvertaken();
  }

  /** A key of which a peer had writes of this process that its file lacked, if there was one since the last call. */
  takeRegained(): string | undefined {
    const key = this.#regainedKey;
    this.#regainedKey = undefined;
    return key;
  }

  value(key: string): Value | undefined {
    return this.#views.get(key) ?? this.#slots.get(key)?.value;
  }

  /** What a write builds on. That is the value, without a part that has expired for the process that created the key again. */
  valueToChange(key: string, isExpiring: boolean): Value | undefined {
    const newest = this.#creations.newestOf(key);
    const isWhole = newest.length === this.#creations.of(key).length || this.#slots.get(key)?.value !== undefined;
    if (isExpiring || isWhole) return this.value(key);
    return newest.map(({ cell }) => cell!.value).reduce((older, newer) => this.#merged(key, older, newer));
  }

  *entries(): IterableIterator<readonly [key: string, value: Value]> {
    for (const [key, { value }] of this.#slots) if (value !== undefined && !this.#views.has(key)) yield [key, value];
    yield* this.#views;
  }

  keysWithPrefix(prefix: string): IterableIterator<string> {
    this.#sorted ??= new SortedKeys(Array.from(this.entries(), ([key]) => key));
    return this.#sorted.withPrefix(prefix);
  }

  /** When the last part of a key that has a value ends, by the time of the map. Infinity if one has no deadline. */
  endOf(key: string): number {
    if (this.#slots.get(key)?.value !== undefined) return Infinity;
    return Math.max(...this.#creations.of(key).map(({ expiresAt }) => expiresAt || Infinity));
  }

  /** The record as it is exchanged and stored, or with a digest in the place of its value. */
  get(tree: string, key: string, form: 'jsonOf' | 'digestOf' = 'jsonOf'): unknown {
    if (tree === collectedTree)
      return key.startsWith(movedPrefix)
        ? this.#moved.get(key.slice(movedPrefix.length))
        : this.#creations.rangesOf(key);
    if (tree === creationsTree) {
      const creation = this.#creations.get(key);
      return creation && [creation.createdAt, creation.expiresAt, this.#tagged[form](creation.cell)];
    }
    const { plain, life, extended } = this.#slots.get(key) ?? unused;
    if (tree === plainTree) return this.#plain[form](plain);
    return extended === undefined ? undefined : [life, this.#tagged[form](extended)];
  }

  textOf(tree: string, key: string): string | undefined {
    const record = this.get(tree, key);
    return record === undefined ? undefined : textOf(record);
  }

  digestOf(tree: string, key: string): string | undefined {
    const record = this.get(tree, key, 'digestOf');
    return record === undefined ? undefined : textOf(record);
  }

  mergeText(tree: string, key: string, text: string): void {
    this.merge(tree, key, JSON.parse(text));
  }

  mergeDelta(tree: string, key: string, text: string): boolean {
    return this.merge(tree, key, JSON.parse(text), true);
  }

  /** Every record, also those of deleted keys. */
  *all(): IterableIterator<readonly [tree: MapTree, key: string]> {
    for (const [key, { plain, extended }] of this.#slots) {
      if (plain !== undefined) yield [plainTree, key];
      if (extended !== undefined) yield [extendedTree, key];
    }
    for (const key of this.#moved.keys()) yield [collectedTree, movedPrefix + key];
    yield* this.#creations.all();
  }

  /** The changes since the last call. */
  takeChanges(): readonly Change[] {
    const changes = this.#changes;
    this.#changes = [];
    return changes;
  }

  /** Sets the time in milliseconds since 1970, and returns the keys that have expired. */
  advance(nowMs: number): readonly string[] {
    const expired: string[] = [];
    this.#creations.advance(nowMs, (key, atMs) => {
      if (this.#creations.of(key).every(({ createdAt, expiresAt }) => expiresAt === 0 || createdAt >= atMs))
        expired.push(key);
    });
    this.#justExpired.advance(nowMs, expired);
    return expired.length > 1 ? [...new Set(expired)] : expired;
  }

  timeSteps(stepMs: number): void {
    this.#creations.timeSteps(stepMs);
  }

  /** Names the creation or the life that the next `set` writes to. The first life has no name. */
  nextTarget(key: string, isExpiring: boolean): string | undefined {
    if (isExpiring || !this.#writesSlot(key))
      return this.#creations.nameOf(key, this.#targetOf(key, isExpiring), isExpiring);
    const life = this.#lifeToWrite(key);
    return life === 0 ? undefined : `${life}`;
  }

  /** Returns the tree that was written. Changes nothing if it throws. */
  set(key: string, value: Value, ttlMs?: number): MapTree {
    if (ttlMs !== undefined) this.#setExpiring(key, value, ttlMs);
    else if (this.#writesSlot(key)) return this.#setSlot(key, value);
    else this.#creations.write(key, this.#targetOf(key, false), value, undefined);
    return creationsTree;
  }

  delete(key: string): void {
    if (this.#isInSlot(key) || this.#hasMoved(key)) this.#deleteSlot(key);
    for (const creation of this.#creations.of(key)) this.#creations.delete(creation);
  }

  /** Merges a record of another process. Returns false for a delta that comes too early. Changes nothing if it throws. */
  merge(tree: string, key: string, record: unknown, isDelta = false): boolean {
    if (isDelta || tree === collectedTree || !this.actor.isInDoubt) return this.#merge(tree, key, record, isDelta);
    const before = this.#ownOperations(tree, key, record);
    this.#merge(tree, key, record, false);
    if (this.#ownOperations(tree, key, record) > before) {
      this.#regainedKey = userKeyOf({ tree: tree as MapTree, key });
      this.actor.abandon();
    }
    return true;
  }

  /** How much earlier starts have written to a record. They save before they send, so no peer can have more. */
  #ownOperations(tree: string, key: string, record: unknown): number {
    const value = tree === creationsTree ? this.#creations.get(key)?.cell?.value : this.#slots.get(key)?.value;
    if (value === undefined) return 0;
    const life: unknown = tree === extendedTree && Array.isArray(record) ? record[0] : 0;
    const target = tree === creationsTree ? key : life === 0 ? undefined : String(life);
    let sum = 0;
    for (const [actor, count] of this.#codec.deltas?.operations(value) ?? []) {
      if (!this.actor.isEarlier(actor)) continue;
      // An `update` may have copied operations from other records of the key.
      if (actor.split('.')[1] === (target && markOf(target))) sum += count;
    }
    return sum;
  }

  #merge(tree: string, key: string, record: unknown, isDelta: boolean): boolean {
    if (tree === plainTree) return this.#mergeSlot(tree, key, 0, isDelta ? { delta: record } : { json: record });
    if (tree === collectedTree) {
      if (!key.startsWith(movedPrefix)) this.#creations.collect(key, record);
      else if (isCount(record)) this.#markMoved(key.slice(movedPrefix.length), record);
      else throw notARecord(record);
      return true;
    }
    if (
      !Array.isArray(record) ||
      record.length !== (tree === creationsTree ? 3 : 2) ||
      !record.slice(0, -1).every(isCount)
    )
      throw notARecord(record);
    const input = isDelta ? { delta: record.at(-1) } : { json: record.at(-1) };
    return tree === creationsTree
      ? this.#isDeleted(userKeyOf({ tree, key })!, lifeOf(key)) ||
          this.#creations.merge(key, record[0], record[1], input)
      : this.#mergeSlot(extendedTree, key, record[0], input);
  }

  #isDeleted(key: string, life: number | undefined): boolean {
    if (life === undefined) return false;
    const slot = this.#slots.get(key) ?? unused;
    return life < slot.life || (life === slot.life && slot.extended === null) || (life === 0 && slot.plain === null);
  }

  #hasMoved(key: string): boolean {
    return this.#moved.has(key) && !this.#isDeleted(key, this.#moved.get(key));
  }

  /** Only a creation says when it began, so that a slower clock ends the expired value before an `update` can copy it. */
  #writesSlot(key: string): boolean {
    return this.#isInSlot(key) && (!this.#justExpired.has(key) || this.#slots.get(key)?.value !== undefined);
  }

  #isInSlot(key: string): boolean {
    // A next life would count as a delete of the successor, which a peer may have renewed.
    if (this.#hasMoved(key)) return false;
    return (!this.#collectDeletes && !this.#views.has(key)) || this.#slots.get(key)?.value !== undefined;
  }

  /**
   * The oldest, because it may be deleted already, and its value must then not live on in a newer one. A write without a deadline
   * passes over those that have ended elsewhere, because it would end with them.
   */
  #targetOf(key: string, isExpiring: boolean): Creation<Value> | undefined {
    const all = this.#creations.of(key);
    if (!isExpiring) return all.find(({ expiresAt }) => expiresAt === 0) ?? this.#creations.newestOf(key)[0];
    // If the oldest has no deadline, the target is its successor, which does not exist yet.
    return this.#slots.get(key)?.value === undefined && all[0]?.expiresAt ? all[0] : undefined;
  }

  /** Each record without a deadline moves to a successor of its own. Only the first write can throw. */
  #setExpiring(key: string, value: Value, ttlMs: number): void {
    const lasting = this.#creations
      .of(key)
      .filter(({ expiresAt }) => expiresAt === 0)
      .map((creation): [Source, Value] => [creation, this.#tagged.copyOf(creation.cell!)]);
    const slot = this.#slots.get(key);
    if (slot?.value !== undefined) lasting.unshift([sourceOfLife(key, slot.life), slot.value]);
    const target = this.#targetOf(key, true);
    if (target || lasting.length === 0) this.#creations.write(key, target, value, ttlMs);
    else lasting[0]![1] = this.#codec.merge(lasting[0]![1], this.#tagged.merge(key, undefined, { value })!.cell!.value);
    for (const [source, own] of lasting) this.#creations.write(key, source, own, ttlMs);
  }

  #markMoved(key: string, moved: number): void {
    if (moved <= (this.#moved.get(key) ?? -1)) return;
    this.#moved.set(key, moved);
    this.#changes.push({ tree: collectedTree, key: movedPrefix + key });
    const slot = this.#slots.get(key) ?? unused;
    const plain = slot.plain === null ? null : undefined;
    const extended = slot.life > moved || (slot.life === moved && slot.extended === null) ? slot.extended : undefined;
    if (plain !== slot.plain) this.#changes.push({ tree: plainTree, key, isDropped: true });
    if (extended !== slot.extended) this.#changes.push({ tree: extendedTree, key, isDropped: true });
    this.#putSlot(key, plain, Math.max(slot.life, moved), extended);
  }

  #lifeToWrite(key: string): number {
    const slot = this.#slots.get(key);
    return slot === undefined ? 0 : slot.life + (slot.value === undefined ? 1 : 0);
  }

  #setSlot(key: string, value: Value): MapTree {
    const life = this.#lifeToWrite(key);
    const tree = life === 0 && (this.hasDeltas || !this.#codec.hasBytes(value)) ? plainTree : extendedTree;
    this.#mergeSlot(tree, key, life, { value });
    return tree;
  }

  #deleteSlot(key: string): void {
    const { life, extended } = this.#slots.get(key) ?? unused;
    this.#mergeSlot(plainTree, key, 0, deleted);
    if (extended !== undefined || life > 0) this.#mergeSlot(extendedTree, key, life, deleted);
  }

  #mergeSlot(tree: MapTree, key: string, theirLife: number, input: Input<Value>): boolean {
    const slot = this.#slots.get(key) ?? unused;
    let { plain, life, extended } = slot as Slot<Value>;
    const isPlain = tree === plainTree;
    if (!isPlain && theirLife < life) return true;
    if (theirLife <= (this.#moved.get(key) ?? -1) && !('json' in input && input.json === null)) return true;
    const present = isPlain ? plain : theirLife === life ? extended : undefined;
    const merged = (isPlain ? this.#plain : this.#tagged).merge(key, present, input);
    if (!merged) return false;
    if (merged.cell === present) return true;
    if (isPlain) plain = merged.cell;
    else [life, extended] = [theirLife, merged.cell];
    this.#putSlot(key, plain, life, extended);
    const delta =
      merged.delta === undefined ? undefined : JSON.stringify(isPlain ? merged.delta : [life, merged.delta]);
    this.#changes.push({ tree, key, delta });
    return true;
  }

  #putSlot(key: string, plain: Content<Value>, life: number, extended: Content<Value>): void {
    const before = this.value(key);
    this.#slots.set(key, { plain, life, extended, value: this.#valueOf(plain, life, extended) });
    this.#show(key, before);
    for (const creation of this.#creations.of(key))
      if (this.#isDeleted(key, lifeOf(creation.id))) this.#creations.drop(creation);
  }

  #valueOf(plain: Content<Value>, life: number, extended: Content<Value>): Value | undefined {
    if (extended === undefined) return plain?.value;
    if (extended === null || (life === 0 && plain === null)) return undefined;
    return life > 0 || !plain
      ? extended.value
      : this.#codec.merge(this.#plain.copyOf(plain), this.#tagged.copyOf(extended));
  }

  /** Readers get the merge of all records of a key. */
  #show(key: string, before: Value | undefined): void {
    const creations = this.#creations.of(key);
    let value = this.#slots.get(key)?.value;
    for (const creation of creations) {
      if (creation.containedIn?.cell) continue;
      const own = creation.cell!.value;
      const { deltas } = this.#codec;
      if (value === undefined) value = own;
      else if (!deltas) value = this.#merged(key, value, own);
      else {
        value = deltas.merge(value, deltas.between(value, own));
        if (value === creations[0]!.cell!.value) creation.containedIn = creations[0];
      }
    }
    if (creations.length > 0) this.#views.set(key, value!);
    else this.#views.delete(key);
    this.#size += (value === undefined ? 0 : 1) - (before === undefined ? 0 : 1);
    if (before === undefined && value !== undefined) this.#sorted?.add(key);
    if (before !== undefined && value === undefined) this.#sorted?.delete(key);
  }

  /** Frozen. If the user's merge refuses two values that were valid apart, every process shows the older one. */
  #merged(key: string, older: Value, newer: Value): Value {
    try {
      const merged = this.#codec.merge(this.#codec.copy(older), this.#codec.copy(newer));
      return this.#codec.decode(this.#codec.encode(merged, key, true), true);
    } catch {
      return older;
    }
  }
}
