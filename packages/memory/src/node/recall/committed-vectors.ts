import type { SpaceId } from '@engram/kernel';
import type { StoredVectors } from '../../core/vectors/vectors.js';
import { memoryRecord } from '../records/record-codec.js';
import { UnmappedTable } from '../database/unmapped-table.js';

/**
 * The vectors of the latest commit, for a recall thread. Commits go on meanwhile, so a read may throw or give any vector.
 * The file is open from the first cue with a vector until the thread ends.
 */
export function committedVectors(file: string): (space: SpaceId) => StoredVectors {
  const memories = new UnmappedTable(file, 'memories');
  return (space) => {
    memories.catchUp();
    return (id) => {
      const bytes = memories.borrow(`${space}\0${id}`);
      return bytes && memoryRecord.uncheckedEmbedding(bytes, { space, id });
    };
  };
}
