import { readText } from '../text/analysis.js';
import { bitOf, cueWordsMax, inverseDocumentFrequency, sharesOf, type CueWord } from './cue-words.js';
import type { Evidence } from './evidence.js';
import type { MemoryTable } from '../table/memory-table.js';
import type { ResolvedRecallTuning } from '../options.js';
import type { OrdinalSet } from '../ordinal-set.js';
import { countIn, ordinalIn } from '../postings/postings.js';
import type { Lengths } from '../postings/range-estimates.js';

/**
 * BM25 (Robertson & Zaragoza 2009, §3), divided by the highest score that this cue could get. The result is in [0,1)
 * and states how much of the cue a memory covers: the sum over words of share · tf / (tf + k1·(1 − b +
 * b·length/mean)), where the share of a word grows with its idf (`cue-words.ts`). Words of the cue that no memory contains
 * have a share too, so they lower the match. A memory that has only related words gets the score for one
 * occurrence of the word itself, times the weight of the strongest. Words are summed in a fixed order, so equal sets of memories give
 * equal bits.
 *
 * @param members Those of the filter.
 */
export function matchWords(
  table: MemoryTable,
  tuning: ResolvedRecallTuning,
  words: readonly CueWord[],
  evidence: Evidence,
  members?: OrdinalSet,
): void {
  const { postings } = table;
  const postingsOf = (term: number): Uint32Array => (members ? postings.among(term, members) : postings.of(term));
  for (let length = 0; length < lengthsKept; length++)
    ofOnce[length] = 1 / (1 + lengthFactor(tuning, length, table.wordCountMean));
  for (const [at, { share, term, related, floor }] of words.entries()) {
    if (term !== undefined) matchOwn(table, tuning, evidence, postingsOf(term), bitOf(at), share, floor);
    for (const { term: other, weight } of related)
      matchRelated(table, tuning, evidence, postingsOf(other), at, share, weight);
  }
}

const lengthsKept = 128;
/** The `saturation` of one occurrence in the current recall, by the length of a memory. Most postings are of this kind. */
const ofOnce = new Float64Array(lengthsKept);

function matchOwn(
  table: MemoryTable,
  tuning: ResolvedRecallTuning,
  evidence: Evidence,
  postings: Uint32Array,
  bit: number,
  share: number,
  floor: number,
): void {
  const { wordCounts } = table;
  const { words, lexical } = evidence;
  const rows = evidence.admitAll(postings);
  for (let at = 0; at < postings.length; at++) {
    const row = rows[at]!;
    if (row === 0) continue;
    const ordinal = ordinalIn(postings[at]!);
    const count = countIn(postings[at]!);
    const length = wordCounts[ordinal]!;
    words[row]! |= bit;
    const weight = count === 1 && length < lengthsKept ? ofOnce[length]! : saturation(table, tuning, ordinal, count);
    lexical[row]! += share * (weight < floor ? floor : weight);
  }
}

function matchRelated(
  table: MemoryTable,
  tuning: ResolvedRecallTuning,
  evidence: Evidence,
  postings: Uint32Array,
  word: number,
  share: number,
  weight: number,
): void {
  const { wordCounts } = table;
  const { words, relatedWords, lexical } = evidence;
  const rows = evidence.admitAll(postings);
  const bit = bitOf(word);
  for (let at = 0; at < postings.length; at++) {
    const row = rows[at]!;
    if (row === 0 || ((words[row]! | relatedWords[row]!) & bit) !== 0) continue;
    const ordinal = ordinalIn(postings[at]!);
    const length = wordCounts[ordinal]!;
    evidence.noteRelated(row, word, weight);
    lexical[row]! += share * weight * (length < lengthsKept ? ofOnce[length]! : saturation(table, tuning, ordinal, 1));
  }
}

/**
 * The weight of a word that occurs `count` times in a memory, in [0,1). Each further occurrence counts less, and all
 * count less in a long memory.
 */
export function saturation(table: MemoryTable, tuning: ResolvedRecallTuning, ordinal: number, count: number): number {
  return count / (count + lengthFactor(tuning, table.wordCount(ordinal), table.wordCountMean));
}

/**
 * The tuning for one cue in one space. In documents and code, a repeated word tells the subject. They also share many
 * words with a cue by their length alone, as any memory does with a long cue. So k1 and b rise, to the textbook's values
 * and a little beyond.
 */
export function fittedTo(table: MemoryTable, tuning: ResolvedRecallTuning, isLongCue: boolean): ResolvedRecallTuning {
  const { k1, b } = tuning;
  const rise = isLongCue ? 1 : Math.max(0, Math.min(1, 2 * (table.documentShare - 0.25)));
  if (rise === 0) return tuning;
  return { ...tuning, k1: k1 * (1 + rise / 2), b: Math.max(b, Math.min(0.9, b * (1 + 1.2 * rise))) };
}

/** By how much the length of a memory lowers the weight of its words. */
export function lengthFactor({ k1, b }: ResolvedRecallTuning, words: number, wordsMean: number): number {
  return k1 * (1 - b + (b * words) / wordsMean);
}

/** `lengthFactor` for upper bounds, which may round differently. */
export function lengthsOf(table: MemoryTable, { k1, b }: ResolvedRecallTuning): Lengths {
  return { words: table.wordCounts, least: k1 * (1 - b), perWord: (k1 * b) / table.wordCountMean };
}

/**
 * Matches a cue that consists only of stop words ("hello", "the who"): the same formula, with each word counted once.
 * Reads the stop-word sets of all memories, which takes a few nanoseconds per memory.
 * Returns the share of each word, in the order of the bits in `Evidence.words`.
 */
export function matchStopWords(
  table: MemoryTable,
  tuning: ResolvedRecallTuning,
  text: string,
  evidence: Evidence,
): number[] {
  const found = new Set<number>();
  readText(text, ({ stopWord }) => {
    if (stopWord !== undefined && found.size < cueWordsMax) found.add(stopWord);
  });
  const stopWords = [...found].sort((x, y) => x - y);
  const shares = sharesOf(
    stopWords.map((stopWord) => inverseDocumentFrequency(table.size, table.stopWords.count(stopWord))),
  );
  for (const [word, stopWord] of stopWords.entries()) {
    table.stopWords.eachHolder(stopWord, (ordinal) => {
      const row = evidence.admit(ordinal);
      if (row === 0) return;
      evidence.words[row]! |= 1 << word;
      evidence.lexical[row]! += shares[word]! * saturation(table, tuning, ordinal, 1);
    });
  }
  return shares;
}
