import type { MemoryId } from '@engram/kernel';
import type { Pattern } from '@engram/memory';

/** A pattern whose id is its label. */
export function pattern(label: string, sources: readonly string[], confidence = 0.8): Pattern {
  return {
    id: label,
    label,
    sources: sources as MemoryId[],
    strength: 0.5,
    confidence,
    firstMs: 0,
    lastMs: 86_400_000,
    why: { words: [label, label], together: sources.length, each: [3, 3], days: 2 },
  };
}
