import type { MemoryId } from '@engram/kernel';
import { lifetimeOf, type Lifetime } from '../due.js';
import type { Memory } from '../memory.js';
import { MemoryTerms, type Text } from './memory-terms.js';
import { traitsOf } from '../table/traits.js';
import { allSupersededBy, fieldsOf } from '../metadata.js';
import { termCountMax } from '../postings/postings.js';
import { Vocabulary } from '../postings/vocabulary.js';

/** All that an index reads of a memory without a vector, independent of any vocabulary. */
export interface AnalysedMemory {
  readonly id: MemoryId;
  readonly whenMs: number;
  readonly confidence: number;
  readonly lifetime: Lifetime;
  /** The memories that it supersedes. */
  readonly older: readonly MemoryId[];
  readonly words: number;
  readonly traits: number;
  readonly stopWords: ArrayLike<number>;
  readonly terms: readonly CountedTerm[];
}

/** A term as `Vocabulary.key` has it, and how often the memory contains it. */
export type CountedTerm = readonly [key: string, count: number];

let reader = new MemoryTerms();
/** Words remember their number in it, which makes reading several times as fast. It is replaced when it is large. */
let vocabulary = new Vocabulary();
const vocabularySizeMax = 65_536;

export function renewVocabulary(): void {
  vocabulary = new Vocabulary();
}

function termsOf(text: Text): MemoryTerms {
  try {
    return reader.read(text, vocabulary);
  } catch {
    // A vocabulary that could not grow is half changed. A new one needs little RAM.
    reader = new MemoryTerms();
    renewVocabulary();
    return reader.read(text, vocabulary);
  }
}

export function analysed(memory: Memory): AnalysedMemory {
  const { id, whenMs, confidence, content, tags, metadata } = memory;
  if (vocabulary.size > vocabularySizeMax) renewVocabulary();
  const read = termsOf({ content, tags, fields: fieldsOf(metadata) });
  const terms: CountedTerm[] = [];
  let repetitions = 0;
  read.counts.drain((term, count) => {
    repetitions += count - 1;
    terms.push([vocabulary.key(term), Math.min(count, termCountMax)]);
  });
  return {
    id,
    whenMs,
    confidence,
    lifetime: lifetimeOf(memory),
    older: allSupersededBy(memory),
    words: read.words,
    traits: traitsOf(read, tags, repetitions),
    stopWords: [...read.stopWords],
    terms,
  };
}
