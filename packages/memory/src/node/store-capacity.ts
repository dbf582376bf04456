import { EngramError, unreachable, type MemoryId, type SpaceId } from '@engram/kernel';
import type { Memory } from '../core/memory.js';
import { keysOfSpaceMax } from './keyed/key-versions.js';
import { isVersion } from './keyed/version-ids.js';
import type { StoreIndexes } from './recall/recall-indexes.js';
import { checkOperation, type Operation } from './records/operation.js';
import { isIntact, memoryRecord } from './records/record-codec.js';
import type { SpaceTable } from './spaces/space-table.js';
import { exhausted, idConflict } from './store-errors.js';
import type { ResolvedStoreOptions } from './store-options.js';
import type { StoredRecords } from './stored-records.js';

/** The index holds a quarter more, for memories that were checked at the same time. Words beyond that are not found. */
const termsOfSpaceMax = 12 * 2 ** 20;

/** Refuses an operation that does not fit, before it is logged. Afterwards the store must take it. */
export class StoreCapacity {
  readonly #spaces: SpaceTable;
  readonly #records: StoredRecords;
  readonly #indexes: StoreIndexes;
  readonly #options: ResolvedStoreOptions;

  constructor(spaces: SpaceTable, records: StoredRecords, indexes: StoreIndexes, options: ResolvedStoreOptions) {
    this.#spaces = spaces;
    this.#records = records;
    this.#indexes = indexes;
    this.#options = options;
  }

  check(operation: Operation): void {
    checkOperation(operation);
    switch (operation.kind) {
      case 'store':
        return this.#admitMemory(operation.memory);
      case 'forget':
        return this.#admitKey(operation.space, operation.id);
      case 'conflict':
      case 'delete-space':
        return;
      case 'set-space-policy':
        return this.#admitSpace(operation.space);
      default:
        return unreachable(operation);
    }
  }

  #admitMemory(memory: Memory): void {
    const { space, id, embedding } = memory;
    const state = this.#spaces.get(space);
    if (state?.has(id) === true) {
      const known = this.#records.bytesOf(space, id);
      if (isIntact(known) && Buffer.compare(known, memoryRecord.encode(memory)) !== 0) throw idConflict(space, id);
      return;
    }
    this.#indexes.checkRoom(space);
    if ((state?.index.terms ?? 0) > termsOfSpaceMax) throw exhausted('different words in a space', termsOfSpaceMax);
    this.#admitKey(space, id);
    const roomLeft = this.#spaces.totals.memories < this.#options.maxMemories || this.#replacesMemory(space, id);
    if (roomLeft && state !== undefined && embedding === undefined) return;
    if (!roomLeft) throw exhausted('memories', this.#options.maxMemories);
    this.#admitSpace(space);
    if (embedding !== undefined && state?.dimension !== undefined && state.dimension !== embedding.length) {
      throw new EngramError(
        'embedding_dimension_mismatch',
        `embedding has ${embedding.length} dimensions; space ${space} holds embeddings of ${state.dimension}`,
        {
          details: { space, expected: state.dimension, actual: embedding.length },
        },
      );
    }
  }

  #admitKey(space: SpaceId, id: MemoryId): void {
    const keys = this.#spaces.get(space)?.keys;
    if (keys !== undefined && keys.size >= keysOfSpaceMax && isVersion(id) && keys.latest(id) === undefined)
      throw exhausted('keys in a space', keysOfSpaceMax);
  }

  #replacesMemory(space: SpaceId, id: MemoryId): boolean {
    const latest = isVersion(id) ? this.#spaces.get(space)?.keys?.latest(id) : undefined;
    return latest !== undefined && this.#spaces.get(space)!.has(latest);
  }

  #admitSpace(space: SpaceId): void {
    if (!this.#spaces.has(space)) this.#indexes.checkRoom(space);
    if (!this.#spaces.has(space) && this.#spaces.size >= this.#options.maxSpaces)
      throw exhausted('spaces', this.#options.maxSpaces);
  }
}
