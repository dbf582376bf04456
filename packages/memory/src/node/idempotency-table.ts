import type { SpaceId } from '@engram/kernel';
import { MarkIndex } from './mark-index.js';
import type { IdempotencyMark } from './records/operation.js';
import type { IdempotencyRecord, IdempotentResult } from './records/record-codec.js';

/**
 * Maximum number of expired keys removed for each key that is added. Two, so that the table shrinks even under
 * constant writes.
 */
const sweepPerMark = 2;
/** Number of keys that are indexed in one turn. */
const marksAtOnce = 8_192;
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
 * replay of the log produces the same table. A key outlives the deletion of its space, and its generation tells so.
 */
export class IdempotencyTable {
  /** In order of arrival. All keys have the same lifetime, so this is also the order in which they expire. */
  readonly #entries = new Map<string, Entry>();
  readonly #keysMax: number;
  /** The lowest order in use. Keys from `merge`, which have no lsn, get negative orders. */
  #leastOrder = 0;
  readonly #generationOf: (space: SpaceId) => number;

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
    return entry !== undefined && nowMs < entry.record.expiresAtMs ? entry.record : undefined;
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
    const known = this.#entries.get(key);
    if (
      known &&
      this.#isPresent(known) &&
      nowMs < known.record.expiresAtMs &&
      known.record.fingerprint === fingerprint
    ) {
      // A repeated request is logged again, but its result is already recorded.
      if (has(known.record, result)) return;
      // Changed in place: a batch of thousands of operations under one key must not copy the results thousands of
      // times.
      known.record.results.push(result);
      changed(known.order, known.record);
      return;
    }
    if (known !== undefined) this.#drop(key, known, changed);
    const record = newRecord(mark, result, this.#generationOf(result.space));
    this.#entries.set(key, { order: lsn, record });
    changed(lsn, record);
    this.#sweep(nowMs, changed);
  }

  /**
   * Adds a result that another replica has recorded and that is not in the local log. Does not change existing
   * results; a known result is ignored.
   *
   * @param generation That of the operation, which may be of a space that was deleted since.
   */
  merge(
    mark: IdempotencyMark,
    result: IdempotentResult,
    changed: (order: number, record: IdempotencyRecord | undefined) => void,
    generation = this.#generationOf(result.space),
  ): void {
    const { key, fingerprint } = mark;
    const known = this.#entries.get(key);
    const knownGeneration = known?.record.generation ?? 0;
    if (known && knownGeneration < generation) this.#drop(key, known, changed);
    else if (known) {
      if (generation < this.#generationOf(result.space)) return;
      if (known.record.fingerprint !== fingerprint || has(known.record, result)) return;
      known.record.results.push(result);
      return changed(known.order, known.record);
    }
    // The key is not from an entry of the local log, so it is ordered before all keys that are.
    const order = (this.#leastOrder -= 1);
    const record = newRecord(mark, result, generation);
    this.#entries.set(key, { order, record });
    changed(order, record);
    this.#sweep(0, changed);
  }

  #isPresent({ record: { results, generation = 0 } }: Entry): boolean {
    return results[0] === undefined || generation === this.#generationOf(results[0].space);
  }

  /** The marks of the operations in some spaces. */
  marksOf(spaces: readonly SpaceId[]): MarkIndex {
    const [index, wanted] = [new MarkIndex(), new Set(spaces)];
    for (const entry of this.#entries.values())
      if (entry.record.results.some(({ space }) => wanted.has(space))) this.#index(index, entry);
    return index;
  }

  /**
   * Adds all marks to an index. There can be a million of them, so other work can run after each `undefined`. Keys that are
   * added meanwhile are included.
   */
  *fill(index: MarkIndex): Generator<undefined, void> {
    let added = 0;
    for (const entry of this.#entries.values()) {
      this.#index(index, entry);
      if (++added % marksAtOnce === 0) yield undefined;
    }
  }

  #index(index: MarkIndex, entry: Entry): void {
    if (this.#isPresent(entry)) index.add(entry.record);
    else index.addDeleted(entry.record, entry.order);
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

function newRecord(
  { key, fingerprint, expiresAtMs }: IdempotencyMark,
  result: IdempotentResult,
  generation: number,
): Entry['record'] {
  const record = { key, fingerprint, expiresAtMs, results: [result] };
  return generation === 0 ? record : { ...record, generation };
}

function has({ results }: IdempotencyRecord, { kind, space, id }: IdempotentResult): boolean {
  return results.some((known) => known.id === id && known.kind === kind && known.space === space);
}
