import type { SpaceId } from '@engram/kernel';
import type { DeleteSpaceOperation } from '../records/operation.js';

/** All that is kept of a deleted space, so that a replica that was away cannot bring it back. */
export interface SpaceDeletion {
  /** How often the space was deleted. */
  readonly generation: number;
  /** When that last happened, in milliseconds since 1970 UTC. 0 while only later operations have told of it. */
  readonly atMs: number;
}

/** The spaces that were ever deleted, whether or not their names are in use again. */
export interface DeletedSpaces {
  /** Undefined for a space that was never deleted. */
  get(space: SpaceId): SpaceDeletion | undefined;
  /** Those of a partition, in no particular order. */
  spacesOf(partition: number): SpaceId[];
}

export class SpaceDeletions implements DeletedSpaces {
  readonly #partitions = new Map<number, Map<SpaceId, SpaceDeletion>>();
  readonly #partitionOf: (space: SpaceId) => number;

  constructor(partitionOf: (space: SpaceId) => number) {
    this.#partitionOf = partitionOf;
  }

  get(space: SpaceId): SpaceDeletion | undefined {
    return this.#partitions.size === 0 ? undefined : this.#partitions.get(this.#partitionOf(space))?.get(space);
  }

  spacesOf(partition: number): SpaceId[] {
    return [...(this.#partitions.get(partition)?.keys() ?? [])];
  }

  set(space: SpaceId, deletion: SpaceDeletion): void {
    const partition = this.#partitionOf(space);
    this.#partitions.set(partition, (this.#partitions.get(partition) ?? new Map()).set(space, deletion));
  }

  /** Returns whether the space had been deleted. */
  remove(space: SpaceId): boolean {
    return this.#partitions.get(this.#partitionOf(space))?.delete(space) === true;
  }
}

/** The operation that tells another replica of a deletion. It changes nothing where that is known. */
export function deletionOperation(space: SpaceId, { generation, atMs }: SpaceDeletion): DeleteSpaceOperation {
  return { kind: 'delete-space', space, generation, atMs };
}
