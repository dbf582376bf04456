import type { notesFor } from '@engram/cli/agents';
import { parseMemoryId, parseSpaceId } from '@engram/kernel';
import { SpaceIndex, type Cue, type Memory } from '@engram/memory/core';

export type Stored = Pick<Memory, 'content' | 'whenMs' | 'metadata'> & { readonly id: string };

/** The recall of a node, in this process. */
export function searchIn(stored: readonly Stored[]): Parameters<typeof notesFor>[0] {
  const index = new SpaceIndex();
  const details = { space: parseSpaceId('prompts'), tags: [], confidence: 0.7 };
  const memories = new Map(
    stored.map((each) => [each.id, { ...each, ...details, id: parseMemoryId(each.id), storedAtMs: each.whenMs }]),
  );
  for (const memory of memories.values()) index.add(memory);
  return async (cue, limit) => ({
    partial: false,
    memories: index.recall(cue as Cue, { limit }).hits.map((hit) => ({ ...hit, memory: memories.get(hit.id)! })),
  });
}
