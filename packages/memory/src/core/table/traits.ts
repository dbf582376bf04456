import type { Memory } from '../memory.js';
import type { MemoryTerms } from '../text/memory-terms.js';

/**
 * Properties of the text of a memory, one bit each: it ends in a question mark, it places an event in time, it has
 * tags, a quarter of its words are repetitions.
 */
export const traits = { asks: 1, tellsWhen: 2, isTagged: 4, repeats: 8 } as const;

/** The sum of the `traits` of a memory. */
export function traitsOf({ words, asks, tellsWhen }: MemoryTerms, tags: Memory['tags'], repetitions: number): number {
  return (
    (asks ? traits.asks : 0) +
    (tellsWhen ? traits.tellsWhen : 0) +
    (tags.length > 0 ? traits.isTagged : 0) +
    (4 * repetitions > words ? traits.repeats : 0)
  );
}
