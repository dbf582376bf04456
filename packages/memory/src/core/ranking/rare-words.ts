/**
 * A word that few memories have is what a cue is looking for, however long these memories are. BM25 alone lets the weight of a
 * word fall to 0 with the length of a memory, below that of any look-alike in a short one (Lv & Zhai 2011).
 */
import { lengthFactor, saturation } from './bm25.js';
import { weightSteps, type CueWord } from './cue-words.js';
import type { MemoryTable } from '../table/memory-table.js';
import type { ResolvedRecallTuning } from '../options.js';
import { countIn, ordinalIn } from '../postings/postings.js';

/** As many as a recall returns by default. */
const rareHoldersMax = 10;
/** A memory with a rare word counts as at most this many times as long as the mean. */
const lengthMax = 2;
/** What a related word can reach of the weakest match of the word itself. It leaves room for the priors. */
const relatedMost = 0.8;

/**
 * Gives each rare word a floor. If it outweighs the other known words of the cue together, its related words count less than it does
 * in any memory, and activate no neighbours. In a cue of many words, that would cost answers that are in other words.
 */
export function favouringRareWords(table: MemoryTable, tuning: ResolvedRecallTuning, words: CueWord[]): CueWord[] {
  const known = words.reduce((sum, { share }) => sum + share, 0);
  const floor = 1 / (1 + lengthFactor(tuning, lengthMax, 1));
  return words.map((word): CueWord => {
    const { share, term, related } = word;
    if (term === undefined || table.postings.count(term) > rareHoldersMax) return word;
    if (2 * share < known || related.length === 0) return { share, term, related, floor, spreadsRelated: true };
    const weakest = Math.max(floor, weakestOf(table, tuning, term));
    const ofShortest = 1 / (1 + lengthFactor(tuning, 0, 1));
    const most = Math.max(1, Math.floor((weightSteps * relatedMost * weakest) / ofShortest)) / weightSteps;
    const capped = related.map((other) => ({ term: other.term, weight: Math.min(other.weight, most) }));
    return { share, term, related: capped, floor, spreadsRelated: false };
  });
}

function weakestOf(table: MemoryTable, tuning: ResolvedRecallTuning, term: number): number {
  let weakest = 1;
  for (const posting of table.postings.of(term))
    weakest = Math.min(weakest, saturation(table, tuning, ordinalIn(posting), countIn(posting)));
  return weakest;
}
