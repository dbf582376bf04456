import type { MemoryId, SpaceId } from '@engram/kernel';
import type { Committer } from './database/committer.js';
import type { StoreDatabase } from './database/database.js';
import type { PendingRecord } from './database/overlay.js';
import { withShownRecords } from './held-memories.js';
import type { KeyGuard } from './keys/key-guard.js';
import { mergeById } from './merge-by-id.js';
import type { DamagedMemories } from './records/damaged-memories.js';
import type { SpaceState } from './spaces/space-state.js';
import type { SpaceTable } from './spaces/space-table.js';
import type { LookupResult } from './store-contract.js';

/** Number of ids that `removeSpace` removes in one batch. */
const removedAtOnce = 1_000;

/** Reads the records of a store, committed or not, and reports those on which the file and the index disagree. */
export class StoredRecords {
  /** Spaces whose records are leaving the file. The default space is open again meanwhile. */
  readonly beingRemoved = new Set<SpaceId>();
  readonly #database: StoreDatabase;
  readonly #committer: Committer;
  readonly #spaces: SpaceTable;
  readonly #damaged: DamagedMemories;
  readonly #keys: KeyGuard;

  constructor(
    database: StoreDatabase,
    committer: Committer,
    spaces: SpaceTable,
    damaged: DamagedMemories,
    keys: KeyGuard,
  ) {
    this.#database = database;
    this.#committer = committer;
    this.#spaces = spaces;
    this.#damaged = damaged;
    this.#keys = keys;
  }

  lookup(space: SpaceId, id: MemoryId): LookupResult {
    if (this.isReplaced(space, id)) return { kind: 'forgotten', atMs: 0 };
    if (this.#damaged.has(space, id)) return { kind: 'damaged' };
    const record = this.get(space, id);
    if (record?.kind === 'forgotten') return record;
    if (record === undefined) return { kind: this.isLost(space, id) ? 'damaged' : 'absent' };
    const state = this.#spaces.get(space);
    if (state === undefined || !this.#expectsMemory(state, id)) {
      if (!this.beingRemoved.has(space)) this.#keys.suspect(space);
      return { kind: 'absent' };
    }
    const memory = this.#damaged.decode(space, id, record.bytes);
    return memory === undefined ? { kind: 'damaged' } : { kind: 'memory', memory };
  }

  /** The current record of an id: a memory, a tombstone, or undefined. */
  get(space: SpaceId, id: MemoryId): Exclude<PendingRecord, { kind: 'removed' }> | undefined {
    const pending = this.#committer.pending(space, id);
    if (pending !== undefined) return pending.kind === 'removed' ? undefined : pending;
    const bytes = this.#database.memory(space, id);
    if (bytes !== undefined) return { kind: 'memory', bytes };
    const atMs = this.#database.tombstone(space, id);
    return atMs === undefined ? undefined : { kind: 'forgotten', atMs };
  }

  /** The record of a memory that the index has. Empty if damage has taken it away. */
  bytesOf(space: SpaceId, id: MemoryId): Uint8Array {
    const record = this.get(space, id);
    return record?.kind === 'memory' ? record.bytes : new Uint8Array();
  }

  /** For an id without a record: whether the index has it, so that it is damaged. */
  isLost(space: SpaceId, id: MemoryId): boolean {
    if (this.#spaces.get(space)?.has(id) === true && !this.#damaged.has(space, id)) {
      this.#damaged.lost(space, id);
      this.#keys.suspect(space);
    }
    return this.#damaged.has(space, id);
  }

  /** Whether an id was forgotten. Most spaces have no tombstones, so most calls need no lookup in lmdb. */
  isForgotten(state: SpaceState, space: SpaceId, id: MemoryId): boolean {
    if (state.keys?.isReplaced(id) === true) return true;
    if (state.forgotten === 0) return false;
    const pending = this.#committer.pending(space, id);
    if (pending !== undefined) return pending.kind === 'forgotten';
    // A tombstone beside a memory has a damaged key.
    return this.#database.tombstone(space, id) !== undefined && !state.has(id);
  }

  isReplaced(space: SpaceId, id: MemoryId): boolean {
    return this.#spaces.get(space)?.keys?.isReplaced(id) === true;
  }

  /** The memories of a space in the order of their ids. */
  memoriesOf(space: SpaceId, after: MemoryId | undefined): ReturnType<typeof mergeById> {
    return mergeById(this.#committer.pendingOf(space, after), this.committedMemoriesOf(space, after));
  }

  /** The same as readers see them. */
  shownOf(space: SpaceId, after: MemoryId | undefined): ReturnType<typeof mergeById> {
    const pending = withShownRecords(this.#spaces.get(space), after, this.#committer.pendingOf(space, after));
    return mergeById(pending, this.committedMemoriesOf(space, after));
  }

  committedMemoriesOf(space: SpaceId, after: MemoryId | undefined): ReturnType<StoreDatabase['memoriesOf']> {
    const state = this.#spaces.get(space);
    if (state === undefined || this.#committer.isCleared(space)) return [];
    return this.#keys.only(space, this.#database.memoriesOf(space, after), (id) => this.#expectsMemory(state, id));
  }

  committedTombstonesOf(space: SpaceId, after: MemoryId | undefined): ReturnType<StoreDatabase['tombstonesOf']> {
    if (this.#committer.isCleared(space)) return [];
    const isExpected = (id: MemoryId): boolean =>
      this.#spaces.get(space)?.has(id) !== true || this.#committer.pending(space, id) !== undefined;
    return this.#keys.only(space, this.#database.tombstonesOf(space, after), isExpected);
  }

  /** The next ids with a memory or a tombstone, at most `removedAtOnce`. */
  someIdsOf(space: SpaceId, after?: MemoryId): readonly MemoryId[] {
    const ids = new Set(
      this.#committer.pendingOf(space, after).flatMap(([id, { kind }]) => (kind === 'removed' ? [] : [id])),
    );
    for (const records of [this.#database.memoriesOf(space, after), this.#database.tombstonesOf(space, after)]) {
      let left = removedAtOnce;
      for (const { id } of records) {
        ids.add(id);
        if (--left === 0) break;
      }
    }
    return [...ids].sort().slice(0, removedAtOnce);
  }

  /** Whether the file may have a memory under an id. Any other record there has a damaged key. */
  #expectsMemory(state: SpaceState, id: MemoryId): boolean {
    const { space } = state;
    if (state.has(id) || this.#damaged.has(space, id) || this.#committer.pending(space, id) !== undefined) return true;
    return this.beingRemoved.has(space);
  }
}
