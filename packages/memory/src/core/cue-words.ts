import { analyse } from './analysis.js';
import type { MemoryTable } from './memory-table.js';
import type { ResolvedRecallTuning } from './options.js';
import { eachRelated } from './related-terms.js';

/** Only this many words of a cue, the rarest first, are looked up. A 32-bit number has one bit for each. */
export const cueWordsMax = 32;

/**
 * Bounds the work for the related words of one word. The `always` strongest count in any space. Further ones count only while
 * they, the stronger ones and the word itself are in at most `holdersMax` memories.
 */
export const relatedLimits = { always: 2, termsMax: 8, holdersMax: 1_000 } as const;

/** The weight of a related word is a whole number of these steps, so that it fits in a byte. */
export const weightSteps = 255;

/** A term that matches in the place of a word. */
export interface RelatedTerm {
  readonly term: number;
  /** Relative to the word itself, in (0,1]. */
  readonly weight: number;
}

/** A word of a cue, as the terms that memories can contain. */
export interface CueWord {
  /** Its idf, divided by the sum over all words of the cue. */
  readonly share: number;
  /** Undefined for a word that no memory contains. */
  readonly term: number | undefined;
  /** The terms of related words, the strongest first. For a cue of one word, only that word matches. */
  readonly related: readonly RelatedTerm[];
}

/** The distinct words of a cue that are not stop words, ordered by their text. */
export function cueWords(table: MemoryTable, tuning: ResolvedRecallTuning, text: string): CueWord[] {
  const words = rarest([...new Set(analyse(text).terms)].map((word) => withIdf(table, word)));
  const shares = sharesOf(words);
  const seeksRelated = words.length > 1 && tuning.relatedShare > 0;
  return words.map((word, i) => ({
    share: shares[i]!,
    term: word.term,
    related: seeksRelated ? relatedTo(table, tuning, word) : [],
  }));
}

/** A related word that is more common than the word itself says less, so it counts only by its own idf. */
function relatedTo(table: MemoryTable, { relatedShare }: ResolvedRecallTuning, own: WeighedWord): RelatedTerm[] {
  const found: (RelatedTerm & { readonly word: string; readonly holders: number })[] = [];
  eachRelated(own.word, (word, closeness) => {
    const term = table.vocabulary.find('word', word);
    if (term === undefined) return;
    const holders = table.postings.count(term);
    const rarity = Math.min(1, inverseDocumentFrequency(table.size, holders) / own.idf);
    const weight = Math.round(relatedShare * closeness * rarity * weightSteps) / weightSteps;
    if (weight > 0) found.push({ term, weight, word, holders });
  });
  let holders = own.term === undefined ? 0 : table.postings.count(own.term);
  return found
    .sort((x, y) => y.weight - x.weight || (x.word < y.word ? -1 : 1))
    .slice(0, relatedLimits.termsMax)
    .filter((each, at) => (holders += each.holders) <= relatedLimits.holdersMax || at < relatedLimits.always);
}

/** The share of each word in the total idf. */
export function sharesOf(words: readonly { readonly idf: number }[]): number[] {
  const sum = words.reduce((total, { idf }) => total + idf, 0);
  return words.map(({ idf }) => idf / sum);
}

/** The variant of idf that stays positive for terms in more than half of the memories. */
export function inverseDocumentFrequency(memories: number, holders: number): number {
  return Math.log(1 + (memories - holders + 0.5) / (holders + 0.5));
}

interface WeighedWord {
  readonly word: string;
  readonly term: number | undefined;
  readonly idf: number;
}

function withIdf(table: MemoryTable, word: string): WeighedWord {
  const term = table.vocabulary.find('word', word);
  const holders = term === undefined ? 0 : table.postings.count(term);
  return { word, term, idf: inverseDocumentFrequency(table.size, holders) };
}

/** The rarest `cueWordsMax` words, ordered by their text. */
function rarest(words: WeighedWord[]): WeighedWord[] {
  const byText = (x: WeighedWord, y: WeighedWord): number => (x.word < y.word ? -1 : 1);
  if (words.length <= cueWordsMax) return words.sort(byText);
  return words
    .sort((x, y) => y.idf - x.idf || byText(x, y))
    .slice(0, cueWordsMax)
    .sort(byText);
}
