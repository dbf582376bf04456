import type { SpaceId } from '@engram/kernel';

/** Writes that have begun, and that no log or store shows yet. Erasure must wait for them: their clients may have given up. */
export class PendingWrites {
  readonly #bySpace = new Map<SpaceId, Set<Promise<unknown>>>();

  async track<Result>(space: SpaceId, write: Promise<Result>): Promise<Result> {
    const writes = this.#bySpace.get(space) ?? new Set();
    this.#bySpace.set(space, writes.add(write));
    try {
      return await write;
    } finally {
      writes.delete(write);
      if (writes.size === 0) this.#bySpace.delete(space);
    }
  }

  /** Those of one space, or of all. */
  of(space: SpaceId | undefined): readonly Promise<unknown>[] {
    if (space !== undefined) return [...(this.#bySpace.get(space) ?? [])];
    return [...this.#bySpace.values()].flatMap((writes) => [...writes]);
  }
}
