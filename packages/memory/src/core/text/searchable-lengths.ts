import type { Memory } from '../memory.js';
import type { Steps } from '../steps.js';
import { cutTextCharactersMin, searchableCharacters, searchableInSteps } from './analysis.js';

type Content = Pick<Memory, 'content'>;

/** By object, so that no text outlives its memory. The response to a store has the object that the index has read. */
const lengths = new WeakMap<Content, number>();

export function noteSearchableLength(memory: Content, length: number): void {
  lengths.set(memory, length);
}

/** Whether `searchableLength` has no text to analyse. */
export function knowsSearchableLength(memory: Content): boolean {
  return memory.content.length < cutTextCharactersMin || lengths.has(memory);
}

export function* learnSearchableLengths(memories: readonly Content[]): Steps {
  for (const memory of memories)
    if (!knowsSearchableLength(memory)) lengths.set(memory, yield* searchableInSteps(memory.content));
}

/** The `searchableCharacters` of a memory. */
export function searchableLength(memory: Content): number {
  return lengths.get(memory) ?? searchableCharacters(memory.content);
}
