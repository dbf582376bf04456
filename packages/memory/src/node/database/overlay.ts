import type { MemoryId, SpaceId } from '@engram/kernel';
import { TextMap } from '@engram/kernel/internal/text-map';
import type { SpaceRecord } from '../records/record-codec.js';
import type { SpaceDeletion } from '../erasure/space-deletions.js';

/** The record of an id that is not committed to lmdb yet. */
export type PendingRecord =
  | { readonly kind: 'memory'; readonly bytes: Uint8Array }
  | { readonly kind: 'forgotten'; readonly atMs: number }
  /** Removed without a tombstone, as if it had never been stored. */
  | { readonly kind: 'removed' };

/** The position up to which a partition is applied. */
export interface Position {
  readonly epoch: number;
  readonly seq: number;
}

/**
 * The changes since the last commit, in the form in which lmdb stores them. One overlay becomes one transaction
 * together with its log position. So lmdb has either all of it or nothing, at whatever moment the process dies.
 */
export class Overlay {
  readonly memories = new Map<SpaceId, TextMap<MemoryId, PendingRecord>>();
  /** Undefined marks a resolved conflict. */
  readonly conflicts = new Map<SpaceId, Map<MemoryId, Uint8Array | undefined>>();
  /** Undefined marks a removed space. */
  readonly spaces = new Map<SpaceId, SpaceRecord | undefined>();
  /** Undefined marks a space that has left this store. */
  readonly deletions = new Map<SpaceId, SpaceDeletion | undefined>();
  /** Spaces that lose all their earlier records, before those of this overlay are written. */
  readonly cleared = new Set<SpaceId>();
  readonly partitions = new Map<number, Position>();
  /** The rows of idempotency keys; undefined marks one to delete. Filled when the commit begins. */
  readonly idempotency = new Map<number, Uint8Array | undefined>();
  /** By key; undefined marks a record to delete. Filled when the commit begins. */
  readonly segmentRecords = new Map<string, Uint8Array | undefined>();
  /** The log position after the changes in this overlay. */
  lsn = 0;
  hlc = 0n;
  operations = 0;
  /** Whether the overlay is durable in lmdb. */
  isDurable = false;
  /** Bytes of the encoded memories: a measure of the RAM that uncommitted changes use while commits are stalled. */
  bytes = 0;

  /** Whether the changes leave text in files that no read returns any more. */
  leavesRemains = false;
  /** The spaces in which a record was forgotten, removed or replaced. Their segments may have its words. @internal */
  readonly spacesWithRemains = new Set<SpaceId>();

  /** The versions of keys that began with this overlay. @internal */
  readonly unwritten = new Set<PendingRecord>();

  get(space: SpaceId, id: MemoryId): PendingRecord | undefined {
    return this.memories.get(space)?.get(id);
  }

  /** Whether it removes a version that began with this overlay, which neither the file nor a segment has. @internal */
  leavesNoTrace(record: PendingRecord): boolean {
    return record.kind === 'removed' && this.unwritten.has(record);
  }

  put(space: SpaceId, id: MemoryId, record: PendingRecord): void {
    let records = this.memories.get(space);
    if (records === undefined) {
      records = new TextMap();
      this.memories.set(space, records);
    }
    const earlier = records.get(id);
    if (earlier !== undefined && this.unwritten.delete(earlier)) this.unwritten.add(record);
    this.bytes += bytesOf(record) - bytesOf(earlier);
    records.set(id, record);
    if (record.kind === 'memory') return;
    this.leavesRemains = true;
    this.spacesWithRemains.add(space);
  }

  putConflict(space: SpaceId, id: MemoryId, bytes: Uint8Array | undefined): void {
    const records = this.conflicts.get(space) ?? new Map<MemoryId, Uint8Array | undefined>();
    this.bytes += (bytes?.byteLength ?? 0) - (records.get(id)?.byteLength ?? 0);
    this.conflicts.set(space, records.set(id, bytes));
  }

  clear(space: SpaceId): void {
    for (const record of this.memories.get(space)?.values() ?? []) this.bytes -= bytesOf(record);
    for (const bytes of this.conflicts.get(space)?.values() ?? []) this.bytes -= bytes?.byteLength ?? 0;
    this.memories.delete(space);
    this.conflicts.delete(space);
    this.spaces.set(space, undefined);
    this.cleared.add(space);
    this.leavesRemains = true;
  }
}

function bytesOf(record: PendingRecord | undefined): number {
  return record?.kind === 'memory' ? record.bytes.byteLength : 0;
}
