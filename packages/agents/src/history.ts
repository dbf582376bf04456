/** The versions of a memory: those that it supersedes, and those that supersede it or one of them. */
import { unlessAbsent, type MemoryOperations } from '@engram/engine/internal/node';
import { EngramError, type MemoryId, type SpaceId } from '@engram/kernel';
import { isMemoryId } from '@engram/kernel/internal/core';
import type { Cue, Memory } from '@engram/memory';
import { metadataKeys } from '@engram/memory/internal/core';
import { earlierVersionsOf, laterVersionFilters } from './corrections.js';
import { isMarked } from './repeats/marks.js';

/** Each version costs a request to the primary. */
export const versionsMax = 50;
/** Of all texts together. The version that was asked for is always there. */
const charactersMax = 4 * 1024 * 1024;

export interface History {
  /** Each comes after the one that it supersedes. */
  readonly memories: readonly Memory[];
  /** Why there may be further versions. */
  readonly missing: readonly string[];
}

/** @throws EngramError `space_not_found`, `memory_not_found`, and the errors of a read */
export async function historyOf(operations: MemoryOperations, space: SpaceId, id: MemoryId): Promise<History> {
  const missing = new Set<string>();
  const asked = await operations.get(space, id);
  const memories = [asked];
  const isNew = (other: MemoryId): boolean => memories.every((memory) => memory.id !== other);
  const hasRoom = (share = 1): boolean => {
    const characters = memories.reduce((sum, { content }) => sum + content.length, 0);
    const isFull = memories.length >= share * versionsMax || characters >= share * charactersMax;
    if (isFull) missing.add('not all versions are shown; ask for the first or the last of these');
    return !isFull;
  };
  // Half of the room is left for newer versions.
  const forgotten: MemoryId[] = [];
  for (let olders = earlierVersionsOf(asked.metadata); olders.length > 0 && hasRoom(0.5);) {
    const older = olders.shift()!;
    if (!isMemoryId(older) || !isNew(older)) break;
    const memory = await unlessAbsent(() => operations.get(space, older));
    if (memory === undefined) {
      forgotten.push(older);
      missing.add(`${older} was forgotten, or never stored`);
    } else {
      memories.unshift(memory);
      olders = earlierVersionsOf(memory.metadata);
    }
  }
  // Two writers may have superseded the same version, also one that is gone.
  const superseding = (older: MemoryId): Cue => ({ metadata: { [metadataKeys.supersedes]: older } });
  const filters = [...memories.map((memory) => memory.id).reverse(), ...forgotten].map(superseding);
  const acrossGaps = laterVersionFilters(asked.id, asked.metadata).map((metadata): Cue => ({ metadata }));
  // A statement may have been replaced along with an equal one, whose chain the next version continues.
  if (isMarked(asked)) acrossGaps.push({ match: { [metadataKeys.earlierVersions]: { eq: id } } });
  for (let filter; (filter = filters.shift() ?? acrossGaps.shift());) {
    const cue = { ...filter, superseded: true };
    const isDirect = filter.metadata?.[metadataKeys.supersedes] !== undefined;
    const recall = async () => operations.recall({ spaces: [space], cue, limit: versionsMax, current: true });
    // A cluster refuses `match` until it has finalized the upgrade that brought it.
    const answer = await (filter.match === undefined ? recall() : recall().catch(unlessUnsupported));
    if (answer === undefined) continue;
    for (const { reason } of answer.missing) missing.add(reason);
    for (const { memory } of answer.memories.toReversed()) {
      if (!isNew(memory.id)) continue;
      if (!(isDirect || earlierVersionsOf(memory.metadata).includes(id))) continue;
      if (!hasRoom()) return { memories, missing: [...missing] };
      memories.push(memory);
      filters.push(superseding(memory.id));
    }
  }
  return { memories, missing: [...missing] };
}

function unlessUnsupported(error: unknown): undefined {
  if (!(error instanceof EngramError) || error.code !== 'precondition_failed') throw error;
}
