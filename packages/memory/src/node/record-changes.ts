import { unreachable, type MemoryId, type SpaceId } from '@engram/kernel';
import type { Memory } from '../core/memory.js';
import type { ConflictTable } from './conflict-table.js';
import type { Committer } from './database/committer.js';
import type { DigestRecounts } from './digests/digest-recounts.js';
import {
  memoryFingerprint,
  policyFingerprint,
  tombstoneFingerprint,
  type RecordDigests,
} from './digests/record-digests.js';
import type { VersionTombstoneTable } from './erasure/version-tombstones.js';
import type { ExpiryTimes } from './expiry-times.js';
import { KeyVersions } from './keyed/key-versions.js';
import type { RecordSummary } from './keyed/packed-versions.js';
import { versionOfReceipt } from './keyed/receipts.js';
import { isVersion } from './keyed/version-ids.js';
import type { StoreIndexes } from './recall/recall-indexes.js';
import type { StorePatterns } from './recall/space-patterns.js';
import { wasOnce, type DamagedMemories } from './records/damaged-memories.js';
import type { ConflictOperation, Operation, SpacePolicy } from './records/operation.js';
import { loggedFields } from './records/plain-record.js';
import { memoryRecord } from './records/record-codec.js';
import type { SegmentKeeper } from './segments/segment-keeper.js';
import { markedDimension } from './spaces/dimension-mark.js';
import type { SpaceState } from './spaces/space-state.js';
import type { SpaceTable } from './spaces/space-table.js';
import type { StoredRecords } from './stored-records.js';

export interface RecordChangesParts {
  readonly spaces: SpaceTable;
  readonly records: StoredRecords;
  readonly committer: Committer;
  readonly damaged: DamagedMemories;
  readonly conflicts: ConflictTable;
  readonly versionTombstones: VersionTombstoneTable;
  readonly digests: RecordDigests;
  readonly recounts: DigestRecounts;
  readonly indexes: StoreIndexes;
  readonly patterns: StorePatterns;
  readonly expiryTimes: ExpiryTimes;
  readonly lifetimes: Map<SpaceId, number>;
  segments(): SegmentKeeper | undefined;
  intactMemory(space: SpaceId, id: MemoryId): Memory | undefined;
  intactPagesOf(space: SpaceId): Iterable<readonly Memory[]>;
}

/** Applies one operation to the records of a space, and to everything that the store derives from them. */
export class RecordChanges {
  readonly #parts: RecordChangesParts;

  constructor(parts: RecordChangesParts) {
    this.#parts = parts;
  }

  apply(operation: Operation, encoded?: Uint8Array): void {
    switch (operation.kind) {
      case 'store':
        this.store(operation.memory, false, encoded && loggedFields(operation, encoded));
        return this.#setDimension(operation.memory.space, markedDimension(operation));
      case 'forget':
        return this.#forget(operation.space, operation.id, operation.atMs);
      case 'set-space-policy':
        return this.#setPolicy(operation.space, operation.policy);
      case 'conflict':
        this.#noteConflict(operation);
        return this.#reconsiderDimension(operation.memory.space, operation.others);
      case 'delete-space':
        return;
      default:
        return unreachable(operation);
    }
  }

  /**
   * Stores a memory from the log. The log has one content for an id, so it replaces another content in this store:
   * the diverged end of an earlier log, or a part of an interrupted snapshot. A memory that lost a conflict does not
   * replace the one that kept the id, and a forgotten id stays forgotten.
   *
   * @param keepsId Whether a conflict in the log says that this memory keeps the id. An earlier one may have said otherwise.
   * @param fields Those of the memory, if they are encoded already.
   */
  store(memory: Memory, keepsId = false, fields?: Uint8Array): void {
    const { space, id } = memory;
    const state = this.#parts.spaces.open(space);
    if (this.#parts.records.isForgotten(state, space, id) || this.#parts.versionTombstones.has(memory))
      return this.ignoreText();
    const isNewVersion = this.advanceKey(state, id) && this.#parts.committer.pending(space, id) === undefined;
    this.#parts.damaged.replaced(space, id);
    const bytes = fields ? memoryRecord.ofFields(fields) : memoryRecord.encode(memory);
    if (state.has(id)) {
      const known = this.#parts.records.bytesOf(space, id);
      if (
        isSame(known, bytes) ||
        (!keepsId &&
          this.#parts.conflicts.get(space, id).others.some((other) => isSame(memoryRecord.encode(other), bytes)))
      )
        return state.repaired(id);
      if (wasOnce(known, bytes)) {
        this.#parts.committer.overlay.put(space, id, { kind: 'memory', bytes });
        return state.repaired(id);
      }
      this.removeMemory(state, space, id, known);
      this.#parts.committer.overlay.spacesWithRemains.add(space);
    }
    const fingerprint = memoryFingerprint(space, id, bytes);
    this.#parts.digests.add(space, fingerprint, id);
    state.keys?.summarize(memory, bytes.byteLength, fingerprint);
    if (state.add(memory, bytes.byteLength)) this.#parts.committer.overlay.spaces.set(space, state.record());
    const record = { kind: 'memory', bytes } as const;
    this.#parts.committer.overlay.put(space, id, record);
    if (isNewVersion) this.#parts.committer.overlay.unwritten.add(record);
    this.#parts.patterns.added(memory);
    this.#parts.expiryTimes.added(memory);
    this.#parts.indexes.added(bytes.byteLength);
  }

  /** If the id is a new version of a key, removes the record that the key had, and returns true. The id must not be replaced. */
  advanceKey(state: SpaceState, id: MemoryId): boolean {
    if (!isVersion(id) || state.keys?.latest(id) === id) return false;
    const earlier = (state.keys ??= new KeyVersions()).advance('latest', id);
    if (earlier !== undefined) this.removeVersion(state, earlier, state.keys.summaryOf(earlier, id));
    if (state.held?.has(id) !== true) state.reveal(id);
    return true;
  }

  removeVersion(state: SpaceState, id: MemoryId, summary?: RecordSummary): void {
    const { space } = state;
    const isMemory = state.has(id);
    if (isMemory && summary && !this.#parts.damaged.has(space, id) && state.removeUnread(id, summary.bytes)) {
      this.#parts.digests.subtract(space, summary.fingerprint, id);
      this.#parts.expiryTimes.removed(space, id);
    } else if (isMemory) this.removeMemory(state, space, id, this.#parts.records.bytesOf(space, id));
    else if (this.#parts.records.get(space, id)?.kind === 'forgotten') {
      this.#parts.digests.subtract(space, tombstoneFingerprint(space, id), id);
      state.noteForgotten(-1);
    }
    this.#parts.damaged.replaced(space, id);
    this.#parts.patterns.removed(space, id);
    this.#parts.conflicts.forget(space, id);
    this.#parts.committer.overlay.put(space, id, { kind: 'removed' });
  }

  /** A memory that has lost its id may have fixed the dimension here. If no other has that one, the first vector decides again. */
  #reconsiderDimension(space: SpaceId, losers: readonly Memory[]): void {
    const present = this.#parts.spaces.get(space)?.dimension;
    if (present === undefined || !losers.some(({ embedding }) => embedding?.length === present)) return;
    let other: number | undefined;
    for (const page of this.#parts.intactPagesOf(space))
      for (const { id, embedding: shown } of page) {
        // Readers may still see the loser.
        const length = (id === losers[0]!.id ? this.#parts.intactMemory(space, id)?.embedding : shown)?.length;
        if (length === present) return;
        other ??= length;
      }
    this.#setDimension(space, other);
  }

  /** Corrects the dimension of a space. That reads all of it, but only on a replica that had another one. */
  #setDimension(space: SpaceId, dimension: number | undefined): void {
    if (dimension === undefined) return;
    const state = this.#parts.spaces.open(space);
    if (state.dimension === dimension) return;
    const hadAnother = state.dimension !== undefined;
    state.setDimension(dimension);
    this.#parts.committer.overlay.spaces.set(space, state.record());
    if (!hadAnother) return;
    this.#parts.segments()?.spaceRemoved(space);
    this.#parts.patterns.spaceRemoved(space);
    for (const page of this.#parts.intactPagesOf(space))
      for (const memory of page) if (memory.embedding?.length === dimension) state.indexAgain(memory);
  }

  /** The text of a forgotten memory has arrived again. The store does not take it, but the log has it. */
  ignoreText(): void {
    this.#parts.committer.overlay.leavesRemains = true;
  }

  removeMemory(state: SpaceState, space: SpaceId, id: MemoryId, bytes: Uint8Array): void {
    const memory = unlessDamaged(space, id, bytes);
    state.remove(id, memory, bytes.byteLength);
    if (memory === undefined) this.#parts.recounts.owe(space);
    else this.#parts.digests.subtract(space, memoryFingerprint(space, id, bytes), id);
    this.#parts.expiryTimes.removed(space, id);
  }

  #noteConflict(conflict: ConflictOperation): void {
    const { space, id } = conflict.memory;
    if (this.#parts.records.isForgotten(this.#parts.spaces.open(space), space, id)) return this.ignoreText();
    this.#parts.conflicts.add(conflict);
    const isForgotten = (memory: Memory): boolean => this.#parts.versionTombstones.has(memory);
    const versions = [conflict.memory, ...conflict.others];
    const kept = versions.find((memory) => !isForgotten(memory));
    if (kept) this.store(kept, true);
    if (!versions.some(isForgotten)) return;
    this.ignoreText();
    this.#parts.conflicts.remove(space, id, isForgotten, this.#parts.intactMemory(space, id));
  }

  /** Forgets an id even if it is unknown, because a tombstone can reach a replica before the memory does. */
  #forget(space: SpaceId, id: MemoryId, atMs: number): void {
    const state = this.#parts.spaces.open(space);
    if (versionOfReceipt(id) !== undefined || this.#parts.records.isForgotten(state, space, id)) return;
    this.advanceKey(state, id);
    if (state.has(id)) this.removeMemory(state, space, id, this.#parts.records.bytesOf(space, id));
    this.#parts.digests.add(space, tombstoneFingerprint(space, id), id);
    this.#parts.damaged.replaced(space, id);
    this.#parts.patterns.removed(space, id);
    state.noteForgotten();
    this.#parts.committer.overlay.put(space, id, { kind: 'forgotten', atMs });
    this.#parts.conflicts.forget(space, id);
    this.#parts.versionTombstones.add(space, id);
  }

  #setPolicy(space: SpaceId, policy: SpacePolicy): void {
    const state = this.#parts.spaces.open(space);
    this.#parts.digests.subtract(space, policyFingerprint(space, state.summary().policy));
    this.#parts.digests.add(space, policyFingerprint(space, policy));
    state.setPolicy(policy);
    this.noteLifetime(space, policy);
    this.#parts.committer.overlay.spaces.set(space, state.record());
  }

  noteLifetime(space: SpaceId, { ttlMs }: SpacePolicy): void {
    if (ttlMs === undefined) this.#parts.lifetimes.delete(space);
    else this.#parts.lifetimes.set(space, ttlMs);
  }
}

/** A record can be damaged on the disk while the store is open. Its memory can still be forgotten. */
function unlessDamaged(space: SpaceId, id: MemoryId, bytes: Uint8Array): Memory | undefined {
  try {
    return memoryRecord.decode(bytes, { space, id });
  } catch {
    return undefined;
  }
}

export function isSame(a: Uint8Array, b: Uint8Array): boolean {
  return Buffer.compare(a, b) === 0;
}
