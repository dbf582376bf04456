import type { MemoryId } from '@engram/kernel';
import type { Correction } from '../../core/rows/superseded.js';

/** What a list needs of an index that was dropped: which memories may supersede which. Their records decide whether they still do. */
export class KeptCorrections {
  readonly #byOlder = new Map<MemoryId, Set<MemoryId>>();

  add({ id, older }: Correction): void {
    for (const olderId of older)
      this.#byOlder.set(olderId, (this.#byOlder.get(olderId) ?? new Set<MemoryId>()).add(id));
  }

  of(older: MemoryId): readonly MemoryId[] {
    return [...(this.#byOlder.get(older) ?? [])];
  }
}
