import type { Memory } from '@engram/memory';
import { searchableCharacters } from '@engram/memory/core';

/** How many UTF-16 code units at the start of a memory a recall can find. Undefined if it can find all of them. */
export function searchablePart({ content }: Pick<Memory, 'content'>): number | undefined {
  const characters = searchableCharacters(content);
  return characters < content.length ? characters : undefined;
}
