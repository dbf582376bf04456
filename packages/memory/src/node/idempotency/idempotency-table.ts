import type { MemoryId, SpaceId } from '@engram/kernel';
import { receiptOf, versionOfReceipt } from '../keyed/receipts.js';
import { isVersion } from '../keyed/version-ids.js';
import { damaged } from '../records/memory-fields.js';
import { inGeneration, type ForgetOperation, type IdempotencyMark, type Operation } from '../records/operation.js';
import type { IdempotencyRecord, IdempotentResult } from '../records/record-codec.js';
import { markedDimension } from '../spaces/dimension-mark.js';
import { hashOfText, KeySlots, type Slot } from './key-slots.js';
import type { StoredKeys } from './stored-keys.js';

/**
 * Maximum number of expired keys removed for each key that is added. Two, so that the table shrinks even under
 * constant writes.
 */
const sweepPerMark = 2;
const usualLifetimeMs = 24 * 3_600_000;

/** The idempotency marks of one space. */
export interface FindMark {
  /** Returns the mark of the request that has stored or forgotten an id. A tombstone inherits the mark of its store. */
  (kind: 'store' | 'forget', id: MemoryId): IdempotencyMark | undefined;
  /**
   * The keys from before a deletion of the space, after the given order. Each travels in a forget of its own generation, of which a store
   * keeps only the key, and an earlier release nothing.
   */
  deleted?(after: number): Iterable<readonly [order: number, operation: ForgetOperation]>;
  /** The receipts of each record after the given order. Records without any are listed too, so that a reader can pause among them. */
  receipts?(after: number): Iterable<readonly [order: number, receipts: readonly ForgetOperation[]]>;
}

interface TableOptions {
  readonly keysMax: number;
  readonly leavesOutDamaged: boolean;
  readonly generationOf: (space: SpaceId) => number;
}

interface Entry {
  readonly record: IdempotencyRecord;
  readonly slot: number;
}

/**
 * The requests that were already executed, so that a retry gets the first result instead of being executed again. Has
 * at most `keysMax` keys; when it is full, the oldest key is removed. So with more than `keysMax` keyed writes per
 * day, a key lives shorter than its expiry. Removal depends only on the operations and their clock stamps, so a
 * replay of the log produces the same table. A key outlives the deletion of its space, and its generation tells so.
 *
 * The records are on disk, each under its order: the lsn of the operation that added it. RAM has only their hashes.
 */
export class IdempotencyTable {
  readonly #records: StoredKeys;
  readonly #options: TableOptions;
  /** In order of arrival. All keys have the same lifetime, so this is also the order in which they expire. */
  readonly #slots = new KeySlots();
  #size = 0;
  /** Entries come in runs of one space. */
  #lastSpace = { space: '', hash: 0 };
  /** The lowest order in use. Keys from `merge`, which have no lsn, get negative orders. */
  #leastOrder = 0;

  constructor(records: StoredKeys, options: TableOptions) {
    this.#records = records;
    this.#options = options;
    this.#load();
  }

  get size(): number {
    return this.#size;
  }

  /** @throws EngramError `store_damaged` if the disk has lost the record of the key, so that a retry would run again */
  find(key: string, nowMs: number): IdempotencyRecord | undefined {
    const keyHash = this.#hashOf(key);
    const slots = this.#slots.with('key', keyHash);
    if (slots.length === 0) return undefined;
    const record = this.#entryOf(key, keyHash)?.record;
    const isLost = (slot: number): boolean =>
      nowMs < this.#slots.expiryOf(slot) && !this.#records.get(this.#slots.orderOf(slot));
    if (!record && !this.#options.leavesOutDamaged && slots.some(isLost))
      throw damaged('the record of this idempotency key', 'does not match its checksum');
    return record !== undefined && nowMs < record.expiresAtMs ? record : undefined;
  }

  /**
   * Records that the operation at `lsn` was executed, if it has a mark. Each operation of a request has the same mark, and
   * their results are collected under the key in log order.
   *
   * @param hlc The clock stamp of the entry. With the local clock, a replay would expire other keys.
   */
  note(operation: Operation, lsn: number, hlc: bigint): void {
    if (!hasKey(operation)) return;
    const { idempotency: mark } = operation;
    const result = resultOf(operation);
    const stampMs = Number(hlc >> 16n);
    // A hybrid clock that a wrong wall clock has pushed ahead stays there. By it, every key would have expired when it is added.
    const nowMs = stampMs < mark.expiresAtMs ? stampMs : mark.expiresAtMs - usualLifetimeMs;
    const keyHash = this.#hashOf(mark.key);
    const known = this.#entryOf(mark.key, keyHash);
    if (known !== undefined) {
      const { record } = known;
      if (this.#isPresent(record) && nowMs < record.expiresAtMs && record.fingerprint === mark.fingerprint)
        return this.#addResult(known, keyHash, result);
      this.#drop(known.slot);
    }
    this.#add(lsn, keyHash, newRecord(mark, result, this.#options.generationOf(result.space)));
    this.#sweep(nowMs);
  }

  /**
   * Adds a result that another replica has recorded and that is not in the local log. Does not change existing
   * results; a known result is ignored. The operation may be of a space that was deleted since.
   */
  merge(operation: Operation): void {
    if (!hasKey(operation)) return;
    const { idempotency: mark, generation = 0 } = operation;
    const [result, keyHash] = [resultOf(operation), this.#hashOf(mark.key)];
    const known = this.#entryOf(mark.key, keyHash);
    if (known && (known.record.generation ?? 0) < generation) this.#drop(known.slot);
    else if (known) {
      if (generation >= this.#options.generationOf(result.space) && known.record.fingerprint === mark.fingerprint)
        this.#addResult(known, keyHash, result);
      return;
    }
    // The key is not from an entry of the local log, so it is ordered before all keys that are.
    this.#add(--this.#leastOrder, keyHash, newRecord(mark, result, generation));
    this.#sweep(0);
  }

  marksOf(space: SpaceId): FindMark {
    const spaceHash = this.#hashOf(space);
    const find: FindMark = (kind, id) => {
      const records = this.#slots
        .with('result', hashOfText(spaceHash, id))
        .map((slot) => this.#records.get(this.#slots.orderOf(slot)));
      const latest = (of: typeof kind): IdempotencyRecord | undefined =>
        records.find((record) => record && this.#isPresent(record) && has(record, { kind: of, space, id }));
      const record = latest(kind) ?? latest('store');
      return record && markOf(record);
    };
    find.deleted = (after) => this.#deletedOf(space, after);
    find.receipts = (after) => this.#receiptsOf(space, after);
    return find;
  }

  *#receiptsOf(space: SpaceId, after: number): Iterable<readonly [number, ForgetOperation[]]> {
    for (const order of this.#slots.orders(this.#hashOf(space), after)) {
      const record = this.#records.get(order);
      if (record === undefined) continue;
      const versions = record.results.filter((result) => result.space === space && isVersion(result.id));
      const receipt = ({ id }: IdempotentResult): ForgetOperation => ({
        kind: 'forget',
        space,
        id: receiptOf(id),
        atMs: 0,
        idempotency: markOf(record),
      });
      yield [order, this.#isPresent(record) ? versions.map(receipt) : []];
    }
  }

  *#deletedOf(space: SpaceId, after: number): Iterable<readonly [number, ForgetOperation]> {
    const present = this.#options.generationOf(space);
    if (present === 0) return;
    for (const order of this.#slots.deletedOrders(this.#hashOf(space), present, after)) {
      const record = this.#records.get(order);
      if (record?.results[0]?.space !== space) continue;
      const forget = { kind: 'forget', space, id: record.results[0].id, atMs: 0, idempotency: markOf(record) } as const;
      yield [order, inGeneration<ForgetOperation>(forget, record.generation ?? 0)];
    }
  }

  #load(): void {
    // Records with rows of their own follow the block in which they would be.
    let ofBlock: Slot[] = [];
    let next = 0;
    const addBefore = (order: number): void => {
      for (; next < ofBlock.length && ofBlock[next]!.order < order; next++) this.#slots.add(ofBlock[next]!);
    };
    for (const [row, content] of this.#records.all(this.#options.leavesOutDamaged)) {
      if (Array.isArray(content)) {
        addBefore(Infinity);
        [ofBlock, next] = [content, 0];
        // Merged keys have arrived in descending order.
        if (row < -1) ofBlock.sort((a, b) => a.order - b.order);
        this.#size += ofBlock.length;
      } else {
        addBefore(row);
        for (const result of content.results) this.#addSlot(row, this.#hashOf(content.key), content, result);
        this.#size++;
      }
    }
    addBefore(Infinity);
    const { oldest } = this.#slots;
    if (oldest !== undefined) this.#leastOrder = Math.min(0, this.#slots.orderOf(oldest));
  }

  #hashOf(text: string): number {
    return hashOfText(this.#records.seed, text);
  }

  #entryOf(key: string, keyHash: number): Entry | undefined {
    for (const slot of this.#slots.with('key', keyHash)) {
      const record = this.#records.get(this.#slots.orderOf(slot));
      if (record?.key === key) return { record, slot };
    }
    return undefined;
  }

  #isPresent({ results, generation = 0 }: IdempotencyRecord): boolean {
    return results[0] === undefined || generation === this.#options.generationOf(results[0].space);
  }

  #add(order: number, keyHash: number, record: IdempotencyRecord): void {
    this.#records.set(order, record);
    this.#addSlot(order, keyHash, record, record.results[0]!);
    this.#size++;
  }

  #addResult({ record, slot }: Entry, keyHash: number, result: IdempotentResult): void {
    // A repeated request is logged again, but its result is already recorded.
    if (has(record, result) || (isVersion(result.id) && has(record, { ...result, kind: 'store' }))) return;
    // Changed in place: a batch of thousands of operations under one key must not copy the results thousands of times.
    (record.results as IdempotentResult[]).push(result);
    const order = this.#slots.orderOf(slot);
    this.#records.set(order, record);
    this.#addSlot(order, keyHash, record, result);
  }

  #addSlot(order: number, keyHash: number, record: IdempotencyRecord, { space, id }: IdempotentResult): void {
    const { expiresAtMs, generation = 0 } = record;
    if (space !== this.#lastSpace.space) this.#lastSpace = { space, hash: this.#hashOf(space) };
    const spaceHash = this.#lastSpace.hash;
    this.#slots.add({ order, expiresAtMs, generation, keyHash, spaceHash, resultHash: hashOfText(spaceHash, id) });
  }

  #sweep(nowMs: number): void {
    for (let dropped = 0, slot = this.#slots.oldest; slot !== undefined; dropped++, slot = this.#slots.oldest) {
      const expired = this.#slots.expiryOf(slot) <= nowMs && dropped < sweepPerMark;
      if (this.#size <= this.#options.keysMax && !expired) return;
      this.#drop(slot);
    }
  }

  #drop(slot: number): void {
    this.#records.set(this.#slots.orderOf(slot), undefined);
    this.#slots.removeRecord(slot);
    this.#size--;
  }
}

type KeyedOperation = Extract<Operation, { kind: 'store' | 'forget' }> & { readonly idempotency: IdempotencyMark };

function hasKey(operation: Operation): operation is KeyedOperation {
  if (operation.kind !== 'store' && operation.kind !== 'forget') return false;
  return operation.idempotency !== undefined && markedDimension(operation) === undefined;
}

function resultOf(operation: KeyedOperation): IdempotentResult {
  const { space, id } = operation.kind === 'store' ? operation.memory : operation;
  return { kind: operation.kind, space, id: versionOfReceipt(id) ?? id };
}

function markOf({ key, fingerprint, expiresAtMs }: IdempotencyRecord): IdempotencyMark {
  return { key, fingerprint, expiresAtMs };
}

function newRecord(
  { key, fingerprint, expiresAtMs }: IdempotencyMark,
  result: IdempotentResult,
  generation: number,
): IdempotencyRecord {
  const record = { key, fingerprint, expiresAtMs, results: [result] };
  return generation === 0 ? record : { ...record, generation };
}

function has({ results }: IdempotencyRecord, { kind, space, id }: IdempotentResult): boolean {
  return results.some((known) => known.id === id && known.kind === kind && known.space === space);
}
