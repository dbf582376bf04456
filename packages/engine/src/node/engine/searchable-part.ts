import type { Memory } from '@engram/memory';
import { inTurns, knowsSearchableLength, learnSearchableLengths, searchableLength } from '@engram/memory/internal/node';
import type { BatchResult } from './engine-types.js';
import { paceOn } from './pace.js';

/** How many UTF-16 code units at the start of a memory a recall can find. Undefined if it can find all of them. */
export function searchablePart(memory: Pick<Memory, 'content'>): number | undefined {
  const characters = searchableLength(memory);
  return characters < memory.content.length ? characters : undefined;
}

/**
 * Analyses in turns of real time what `searchablePart` would analyse at once: long texts that this node has not just indexed.
 * Undefined if there are none.
 */
export function prepareSearchableParts(results: readonly BatchResult[]): Promise<void> | undefined {
  const unknown: Memory[] = [];
  for (const result of results)
    if (result.outcome !== 'refused' && !knowsSearchableLength(result.memory)) unknown.push(result.memory);
  return unknown.length === 0 ? undefined : inTurns(learnSearchableLengths(unknown), paceOn(undefined));
}
