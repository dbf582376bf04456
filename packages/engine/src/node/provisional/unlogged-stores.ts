import type { MemoryId, SpaceId } from '@engram/kernel';
import type { Operation } from '@engram/memory';
import { spaceOfOperation } from '@engram/memory/internal/node';
import { idOf } from '../engine/confirmed-snapshot.js';

/**
 * The waiting provisional stores that a snapshot leaves out. Its receiver would neither hand them over, nor report them to a forget by
 * filter. It gets them from the log instead.
 *
 * Invariant: a store is left out only if no entry up to the position of the snapshot has its id. That is unknown for the stores
 * of an earlier process, and a replica must not lack what the log has. So those stay in.
 */
export class UnloggedStores {
  /** By memory, the first place in the log that has its id. */
  readonly #firstSeqs = new Map<string, number>();

  /** Must be called for a provisional store of an id that this node has nothing of. */
  add(space: SpaceId, id: MemoryId): void {
    this.#firstSeqs.set(`${space} ${id}`, Infinity);
  }

  /** Must be called for each operation that the store gets from the log or another replica. @param seq 0 if its place is unknown. */
  arrived(operation: Operation, seq: number): void {
    const first = this.#firstSeqOf(operation);
    if (first !== undefined) this.#firstSeqs.set(nameOf(operation), Math.min(first, seq));
  }

  /** Must be called when a write waits no more. */
  delete(operation: Operation): void {
    this.#firstSeqs.delete(nameOf(operation));
  }

  isLeftOut(operation: Operation, seq: number): boolean {
    return operation.kind === 'store' && (this.#firstSeqOf(operation) ?? 0) > seq;
  }

  #firstSeqOf(operation: Operation): number | undefined {
    return this.#firstSeqs.size === 0 ? undefined : this.#firstSeqs.get(nameOf(operation));
  }
}

const nameOf = (operation: Operation): string => `${spaceOfOperation(operation)} ${idOf(operation) ?? ''}`;
