import type { MemoryId, SpaceId } from '@engram/kernel';
import { inGeneration, type ForgetOperation, type IdempotencyMark } from './records/operation.js';
import type { IdempotencyRecord } from './records/record-codec.js';

/** The idempotency marks of one space. */
export interface FindMark {
  /** Returns the mark of the request that has stored or forgotten an id. A tombstone inherits the mark of its store. */
  (kind: 'store' | 'forget', id: MemoryId): IdempotencyMark | undefined;
  /**
   * The keys from before a deletion of the space, after the given order. Each travels in a forget of its own generation, of which a store
   * keeps only the key, and an earlier release nothing.
   */
  deleted?(after: number): Iterable<readonly [order: number, operation: ForgetOperation]>;
}

/** Idempotency keys by what their requests have changed. It refers to the records of the table and copies none. */
export class MarkIndex {
  readonly #spaces = new Map<SpaceId, Record<'store' | 'forget', Map<MemoryId, IdempotencyRecord>>>();
  readonly #deleted = new Map<SpaceId, (readonly [order: number, record: IdempotencyRecord])[]>();

  add(record: IdempotencyRecord): void {
    for (const { kind, space, id } of record.results) {
      let marks = this.#spaces.get(space);
      if (marks === undefined) this.#spaces.set(space, (marks = { store: new Map(), forget: new Map() }));
      marks[kind].set(id, record);
    }
  }

  /** Adds a key from before a deletion of its space. */
  addDeleted(record: IdempotencyRecord, order: number): void {
    const { space } = record.results[0]!;
    const records = this.#deleted.get(space) ?? [];
    records.push([order, record]);
    this.#deleted.set(space, records);
  }

  of(space: SpaceId): FindMark {
    const marks = this.#spaces.get(space);
    const records = this.#deleted.get(space) ?? [];
    const find: FindMark = (kind, id) => {
      const record = marks?.[kind].get(id) ?? (kind === 'forget' ? marks?.store.get(id) : undefined);
      return record && markOf(record);
    };
    find.deleted = function* (after) {
      for (const [order, record] of records.sort(([a], [b]) => a - b)) {
        if (order <= after) continue;
        const forget = {
          kind: 'forget',
          space,
          id: record.results[0]!.id,
          atMs: 0,
          idempotency: markOf(record),
        } as const;
        yield [order, inGeneration<ForgetOperation>(forget, record.generation ?? 0)];
      }
    };
    return find;
  }
}

function markOf({ key, fingerprint, expiresAtMs }: IdempotencyRecord): IdempotencyMark {
  return { key, fingerprint, expiresAtMs };
}
