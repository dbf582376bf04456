import { EngramError, type SpaceId } from '@engram/kernel';
import type { MemoryKey, MemoryStore, Operation } from '@engram/memory';

/** The damaged memories of a store, and their repair. */
export interface Damage {
  readonly store: Pick<MemoryStore, 'conflict' | 'integrity' | 'lookup' | 'read'>;
  /** Resolves when they are repaired, or no replica has answered with them. */
  repair(memories: readonly MemoryKey[]): Promise<void>;
}

/** A snapshot passes over damaged memories. A backup gets them at its end, once they are repaired. */
export class LeftOut {
  readonly #damage: Damage;
  readonly #isRead: (space: SpaceId) => boolean;
  readonly #memories = new Map<string, MemoryKey>();

  /** @param isRead Whether the backup reads a space from this node. */
  constructor(damage: Damage, isRead: (space: SpaceId) => boolean) {
    this.#damage = damage;
    this.#isRead = isRead;
  }

  /** Must be called right after each part of the snapshot, before a repair hides what the part lacks. */
  note(): void {
    for (const memory of this.#damage.store.integrity?.damaged() ?? [])
      if (this.#isRead(memory.space)) this.#memories.set(`${memory.space} ${memory.id}`, memory);
  }

  /**
   * The operations of the next memory. Undefined after the last.
   *
   * @throws EngramError `precondition_failed` if it stays damaged. A backup without it would replace older ones that have it.
   */
  async next(): Promise<readonly Operation[] | undefined> {
    const [next] = this.#memories;
    if (next === undefined) return undefined;
    const [key, memory] = next;
    const { space, id } = memory;
    const { store } = this.#damage;
    await this.#damage.repair([memory]);
    if (store.lookup(space, id).kind === 'damaged')
      throw new EngramError(
        'precondition_failed',
        `The memory ${id} in space ${space} is damaged, and no replica that can be reached has it.`,
        {
          hint: 'Bring back a node that has it, or forget the id; a node that runs alone also takes it again under the same id. Then make another backup.',
          details: { space, id },
        },
      );
    this.#memories.delete(key);
    const conflict = store.conflict(space, id);
    const kept = conflict?.memory;
    // The operation has the generation of the space, which the conflict needs too.
    return store
      .read([memory])
      .flatMap((stored): Operation[] =>
        kept ? [stored, { ...stored, ...conflict, kind: 'conflict', memory: kept }] : [stored],
      );
  }
}
