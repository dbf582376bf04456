import type { MemoryId } from '@engram/kernel';
import { isOutOfMemory } from '@engram/kernel/internal/node';
import type { IndexOwner } from '../../core/table/guarded-table.js';

/** Owns an index that is built beside that of a space. Until it replaces that one, a lack of RAM in it costs nothing else. */
export class ReplacementOwner implements IndexOwner {
  readonly #space: Required<IndexOwner>;
  readonly dropIndex: () => void;

  /** @param dropIndex Drops this index, whichever place it has by then. */
  constructor(space: Required<IndexOwner>, dropIndex: () => void) {
    this.#space = space;
    this.dropIndex = dropIndex;
  }

  get threadsFrom(): number {
    return this.#space.threadsFrom;
  }

  storedVector(id: MemoryId): Float32Array | undefined {
    return this.#space.storedVector(id);
  }

  changeFailed(error: unknown): void {
    if (!isOutOfMemory(error)) throw error;
    this.dropIndex();
  }

  /** The space builds its index again from the records, which makes it compact too. */
  loseIndex(): void {
    this.#space.loseIndex();
  }
}
