import type { MemoryId, SpaceId } from '@engram/kernel';
import type { Operation } from '@engram/memory';
import type { Position } from '@engram/replication/core';
import { nameOf } from '../engine/provisional-writes.js';

/**
 * The waiting provisional stores that a snapshot leaves out. Its receiver would neither hand them over, nor report them to a forget by
 * filter. It gets them from the log instead.
 *
 * Invariant: a store is left out only if the log has certainly not supplied its memory up to the position of the snapshot, because a
 * replica must not lack what the log has. So the stores of an earlier process stay in.
 */
export class UnloggedStores {
  /** By memory, the first entry of the log that has its id. */
  readonly #firstEntries = new Map<string, Position | 'none'>();

  /** Must be called for a provisional store of an id that this node has nothing of. */
  add(space: SpaceId, id: MemoryId): void {
    this.#firstEntries.set(`${space} ${id}`, 'none');
  }

  /** Must be called for each entry that the store applies. */
  applied(operation: Operation, { epoch, seq }: Position): void {
    if (this.#firstEntryOf(operation) === 'none') this.#firstEntries.set(nameOf(operation), { epoch, seq });
  }

  /** Must be called when a write waits no more, and for each operation that another replica sends outside the log. */
  delete(operation: Operation): void {
    if (this.#firstEntries.size > 0) this.#firstEntries.delete(nameOf(operation));
  }

  /**
   * @param seq The position of the snapshot.
   * @param epoch The latest that the store has applied. An entry of an earlier one may have diverged, and got another place.
   */
  isLeftOut(operation: Operation, seq: number, epoch: number | undefined): boolean {
    const first = operation.kind === 'store' ? this.#firstEntryOf(operation) : undefined;
    return first === 'none' || (first !== undefined && first.epoch === epoch && first.seq > seq);
  }

  #firstEntryOf(operation: Operation): Position | 'none' | undefined {
    return this.#firstEntries.size === 0 ? undefined : this.#firstEntries.get(nameOf(operation));
  }
}
