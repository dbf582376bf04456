import { EngramError, type MemoryId, type SpaceId } from '@engram/kernel';

/**
 * The error for storing a second memory under an id. Used by this store and by callers that check before the store
 * does.
 */
export function idConflict(space: SpaceId, id: MemoryId): EngramError {
  return new EngramError('id_conflict', `Space ${space} already holds another memory under the id ${id}.`, {
    hint: 'Memories are immutable: store the new one under a new id. To correct the old one, put its id in the metadata as engram.supersedes.',
    details: { space, id },
  });
}

/** The error for a memory that is damaged on the disk of a replica. */
export function memoryDamaged(space: SpaceId, id: MemoryId): EngramError {
  return new EngramError('unavailable', `The memory ${id} in space ${space} is damaged on the disk of this node.`, {
    hint: 'In a cluster, it is repaired as soon as a replica that has it responds. If none has, forget the id. A node that runs alone also takes it again under the same id, such as from an export.',
    details: { space, id, damaged: true },
  });
}

/** The error for storing a memory under a forgotten id. */
export function idForgotten(space: SpaceId, id: MemoryId): EngramError {
  return new EngramError(
    'id_forgotten',
    `The memory ${id} of space ${space} was forgotten; its id cannot be used again.`,
    {
      hint: 'Store it under a new id, or leave the id out.',
      details: { space, id },
    },
  );
}

/** The error for a store that holds as much as it may. */
export function exhausted(
  what: 'memories' | 'keys in a space' | 'spaces' | 'different words in a space',
  limit: number,
): EngramError {
  return new EngramError('capacity_exhausted', `the store holds ${limit} ${what}, which is its limit`, {
    ...(what === 'spaces' && {
      hint: 'Raise memory.max_spaces (maxSpaces in a program), or delete spaces. A space stays when its memories are forgotten.',
    }),
    ...(what.endsWith('in a space') && { hint: 'Store it in another space.' }),
    details: { limit },
  });
}
