/** A sentence that shows what a pattern is about. It is read for each response, so nothing of it outlasts its memory. */
import { EngramError, type MemoryId } from '@engram/kernel';
import { shorten, textStart } from '@engram/kernel/internal/core';
import { analyse, type Pattern } from '@engram/memory/internal/core';
import { inBatches } from '@engram/common/in-batches';
import { callsAtOnce } from './repeats/search.js';

/** Each sample costs reads, in a cluster from another node. */
export const samplesMax = 50;
const sourcesReadMax = 4;
const readCharactersMax = 8_000;
const sampleCharactersMax = 200;

export interface Sample {
  readonly id: string;
  readonly text: string;
}

/** For each of the first patterns, its latest sentence with the most words of the label. Undefined if none can be read. */
export function samplesOf(
  patterns: readonly Pick<Pattern, 'label' | 'sources'>[],
  read: (id: MemoryId) => Promise<{ readonly content: string }>,
): Promise<(Sample | undefined)[]> {
  let isFailing = false;
  const contentOf = (id: MemoryId): Promise<string> =>
    read(id).then(
      ({ content }) => content,
      (error: unknown) => {
        if (!(error instanceof EngramError)) throw error;
        isFailing ||= error.code !== 'memory_not_found';
        return '';
      },
    );
  return inBatches(patterns.slice(0, samplesMax), callsAtOnce, async ({ label, sources }) => {
    const wanted = new Set(analyse(label).terms);
    let [best, most]: [Sample | undefined, number] = [undefined, 0];
    for (const id of sources.slice(-sourcesReadMax).reverse()) {
      if (isFailing || most === wanted.size) break;
      for (const sentence of textStart(await contentOf(id), readCharactersMax).split(/(?<=[.!?])\s+|\n\s*\n/)) {
        const text = shorten(sentence.replace(/\s+/g, ' ').trim(), sampleCharactersMax);
        const count = new Set(analyse(text).terms.filter((term) => wanted.has(term))).size;
        if (count > most) [best, most] = [{ id, text }, count];
      }
    }
    return best;
  });
}
