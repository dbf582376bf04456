import type { SpaceId } from '@engram/kernel';
import { MarkIndex, type FindMark } from './mark-index.js';
import type { IdempotencyMark } from './operation.js';
import type { IdempotencyRecord, IdempotentResult } from './record-codec.js';

/**
 * Maximum number of expired keys removed for each key that is added. Two, so that the table shrinks even under
 * constant writes.
 */
const sweepPerMark = 2;
/** Number of keys that are indexed in one turn. */
const marksAtOnce = 8_192;
/** Keys that one commit looks at after a deletion, and that it removes. */
const seenAtOnce = 16_384;
export const keysRemovedAtOnce = 2_048;
const usualLifetimeMs = 24 * 3_600_000;

interface Entry {
  readonly record: IdempotencyRecord & { readonly results: IdempotentResult[] };
  /** The lsn of the operation that added the key. */
  readonly order: number;
}

/**
 * The requests that were already executed, so that a retry gets the first result instead of being executed again. Has
 * at most `keysMax` keys; when it is full, the oldest key is removed. So with more than `keysMax` keyed writes per
 * day, a key lives shorter than its expiry. Removal depends only on the operations and their clock stamps, so a
 * replay of the log produces the same table.
 */
export class IdempotencyTable {
  /** In order of arrival. All keys have the same lifetime, so this is also the order in which they expire. */
  readonly #entries = new Map<string, Entry>();
  readonly #keysMax: number;
  /** The lowest order in use. Keys from `merge`, which have no lsn, get negative orders. */
  #leastOrder = 0;
  readonly #generationOf: (space: SpaceId) => number;
  /** The search for keys of deleted spaces, and whether another must follow. */
  #walk: Iterator<Entry, undefined> | undefined;
  #isWalkOwed = false;
  #walksEnded = 0;

  /** `persisted` must be in order of arrival. */
  constructor(
    keysMax: number,
    persisted: Iterable<readonly [order: number, record: IdempotencyRecord]> = [],
    generationOf: (space: SpaceId) => number = () => 0,
  ) {
    this.#generationOf = generationOf;
    this.#keysMax = keysMax;
    for (const [order, record] of persisted) {
      this.#entries.set(record.key, { order, record: { ...record, results: [...record.results] } });
      this.#leastOrder = Math.min(this.#leastOrder, order);
    }
  }

  get size(): number {
    return this.#entries.size;
  }

  find(key: string, nowMs: number): IdempotencyRecord | undefined {
    const entry = this.#entries.get(key);
    return entry !== undefined && nowMs < entry.record.expiresAtMs && this.#isPresent(entry) ? entry.record : undefined;
  }

  /**
   * Records that the operation at `lsn` was executed under `mark`. Each operation of a request has the same mark, and
   * their results are collected under the key in log order. Calls `changed` for every changed record, with undefined
   * for a removed one.
   */
  note(
    mark: IdempotencyMark,
    result: IdempotentResult,
    lsn: number,
    stampMs: number,
    changed: (order: number, record: IdempotencyRecord | undefined) => void,
  ): void {
    const { key, fingerprint, expiresAtMs } = mark;
    // A hybrid clock that a wrong wall clock has pushed ahead stays there. By it, every key would have expired when it is added.
    const nowMs = stampMs < expiresAtMs ? stampMs : expiresAtMs - usualLifetimeMs;
    const known = this.#presentEntry(key, changed);
    if (known !== undefined && nowMs < known.record.expiresAtMs && known.record.fingerprint === fingerprint) {
      // A repeated request is logged again, but its result is already recorded.
      if (has(known.record, result)) return;
      // Changed in place: a batch of thousands of operations under one key must not copy the results thousands of
      // times.
      known.record.results.push(result);
      changed(known.order, known.record);
      return;
    }
    if (known !== undefined) this.#drop(key, known, changed);
    const record = this.#newRecord(mark, result);
    this.#entries.set(key, { order: lsn, record });
    changed(lsn, record);
    this.#sweep(nowMs, changed);
  }

  /**
   * Adds a result that another replica has recorded and that is not in the local log. Does not change existing
   * results; a known result is ignored.
   */
  merge(
    mark: IdempotencyMark,
    result: IdempotentResult,
    changed: (order: number, record: IdempotencyRecord | undefined) => void,
  ): void {
    const { key, fingerprint } = mark;
    const known = this.#presentEntry(key, changed);
    if (known) {
      if (known.record.fingerprint !== fingerprint || has(known.record, result)) return;
      known.record.results.push(result);
      return changed(known.order, known.record);
    }
    // The key is not from an entry of the local log, so it is ordered before all keys that are.
    const order = (this.#leastOrder -= 1);
    const record = this.#newRecord(mark, result);
    this.#entries.set(key, { order, record });
    changed(order, record);
    this.#sweep(0, changed);
  }

  /** Must be called when a space was deleted. Its keys count as absent at once, and `removeDeleted` frees them. */
  spaceDeleted(): void {
    this.#isWalkOwed = this.#entries.size > 0;
  }

  /** Whether `removeDeleted` has more to do. */
  get mayHaveDeleted(): boolean {
    return this.#isWalkOwed || this.#walk !== undefined;
  }

  /** The result says whether the keys of the spaces that are deleted by now are removed, whatever is deleted meanwhile. */
  watchRemoval(): () => boolean {
    const enough = this.#walksEnded + 2;
    return () => !this.mayHaveDeleted || this.#walksEnded >= enough;
  }

  /** Removes the next few keys of deleted spaces. */
  removeDeleted(changed: (order: number, record: undefined) => void): void {
    if (!this.mayHaveDeleted) return;
    if (this.#walk === undefined) [this.#walk, this.#isWalkOwed] = [this.#entries.values(), false];
    for (let seen = 0, removed = 0; seen < seenAtOnce && removed < keysRemovedAtOnce; seen++) {
      const { value: entry } = this.#walk.next();
      if (entry === undefined) {
        this.#walk = undefined;
        this.#walksEnded++;
        return;
      }
      if (this.#isPresent(entry)) continue;
      this.#drop(entry.record.key, entry, changed);
      removed++;
    }
  }

  #isPresent({ record: { results, generation = 0 } }: Entry): boolean {
    return results[0] === undefined || generation === this.#generationOf(results[0].space);
  }

  #newRecord({ key, fingerprint, expiresAtMs }: IdempotencyMark, result: IdempotentResult): Entry['record'] {
    const generation = this.#generationOf(result.space);
    const record = { key, fingerprint, expiresAtMs, results: [result] };
    return generation === 0 ? record : { ...record, generation };
  }

  /** Removes the entry instead if its space was deleted. */
  #presentEntry(key: string, changed: (order: number, record: undefined) => void): Entry | undefined {
    const entry = this.#entries.get(key);
    if (entry === undefined || this.#isPresent(entry)) return entry;
    this.#drop(key, entry, changed);
    return undefined;
  }

  /** Finds the marks of the operations in a space. */
  marksOf(space: SpaceId): FindMark {
    const index = new MarkIndex();
    for (const entry of this.#entries.values())
      if (entry.record.results.some((result) => result.space === space) && this.#isPresent(entry))
        index.add(entry.record, space);
    return index.of(space);
  }

  /**
   * Adds all marks to an index. There can be a million of them, so other work can run after each `undefined`. Keys that are
   * added meanwhile are included.
   */
  *fill(index: MarkIndex): Generator<undefined, void> {
    let added = 0;
    for (const entry of this.#entries.values()) {
      if (this.#isPresent(entry)) index.add(entry.record);
      if (++added % marksAtOnce === 0) yield undefined;
    }
  }

  #sweep(nowMs: number, changed: (order: number, record: undefined) => void): void {
    let dropped = 0;
    for (const [key, entry] of this.#entries) {
      const overfull = this.#entries.size > this.#keysMax;
      const expired = entry.record.expiresAtMs <= nowMs && dropped < sweepPerMark;
      if (!overfull && !expired) break;
      this.#drop(key, entry, changed);
      dropped++;
    }
  }

  #drop(key: string, entry: Entry, changed: (order: number, record: undefined) => void): void {
    this.#entries.delete(key);
    changed(entry.order, undefined);
  }
}

function has({ results }: IdempotencyRecord, { kind, space, id }: IdempotentResult): boolean {
  return results.some((known) => known.id === id && known.kind === kind && known.space === space);
}
