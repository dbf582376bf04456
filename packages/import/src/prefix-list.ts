import { EngramError } from '@engram/kernel';
import type { Wire } from '@engram/contract/wire';
import type { ApiClient } from '@engram/contract/client/api-client';

export interface PrefixRange {
  readonly space: string;
  readonly prefix: string;
  /** The rest is not visited. @default no limit */
  readonly memoriesMax?: number;
}

/** Visits the memories whose ids have the prefix. Returns false if the key may write to the space, but not read it. */
export async function eachWithPrefix(
  client: Pick<ApiClient, 'list'>,
  { space, prefix, memoriesMax = Infinity }: PrefixRange,
  visit: (memory: Wire<'ListedMemory'>) => void,
): Promise<boolean> {
  try {
    let cursor: string | undefined = prefix;
    // A page runs past the end of the range, and most ranges are short.
    for (
      let seen = 0, limit = 16;
      cursor?.startsWith(prefix) && seen < memoriesMax;
      limit = Math.min(1_000, 8 * limit)
    ) {
      const { memories, next } = await client.list({ space, cursor, limit });
      for (const memory of memories) if (memory.id.startsWith(prefix)) visit(memory);
      seen += memories.length;
      cursor = next;
    }
    return true;
  } catch (error) {
    // A name that is no space is reported with each of its memories.
    if (!(error instanceof EngramError) || !['space_not_found', 'invalid_argument', 'forbidden'].includes(error.code))
      throw error;
    return error.code !== 'forbidden';
  }
}
