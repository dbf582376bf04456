import { cueTerms, type CueTerm } from '../text/cue-terms.js';
import type { MemoryTable } from '../table/memory-table.js';
import type { ResolvedRecallTuning } from '../options.js';
import { eachRelated, isEnglish } from '../text/related-terms.js';
import { mayBeHash } from '../text/word-term.js';

/** Only this many words of a cue match by related terms and through neighbours. A 32-bit number has one bit for each. */
export const cueWordsMax = 32;

/** The bit of the word at this place of a cue; 0 if it has none. */
export const bitOf = (place: number): number => (place < cueWordsMax ? 1 << place : 0);

/** A longer cue is a pasted trace, diff or task: it has enough words of its own, and most of them are beside the point. */
export const shortCueCharactersMax = 400;

/** Bound the work for a cue of any length. */
const lookUpLimits = {
  /** The heaviest words that are always looked up. */
  always: { short: cueWordsMax, long: 8 },
  /** Further ones are, while all together are in at most `holdersMax` memories. */
  wordsMax: 96,
  holdersMax: 40_000,
  /** Words that no memory has lower every match. More of them say no more that the answer is missing. */
  unknownMax: 8,
} as const;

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
  /** Its weight, divided by the sum over all words of the cue. */
  readonly share: number;
  /** Undefined for a word that no memory contains. */
  readonly term: number | undefined;
  /** The terms of related words and look-alikes, the strongest first. Only the first `cueWordsMax` words have any. */
  readonly related: readonly RelatedTerm[];
  /** The least `saturation` of the word itself in a memory that has it. Above 0 only for a rare word (`rare-words.ts`). */
  readonly floor: number;
  /** Whether a memory with a related word activates its neighbours. */
  readonly spreadsRelated: boolean;
}

interface WeighedWord extends Pick<CueWord, 'term' | 'related'> {
  readonly text: string;
  readonly holders: number;
  readonly weight: number;
}

/** The words of a cue that memories contain, in an order that depends only on the cue and the set of memories. */
export function cueWords(table: MemoryTable, tuning: ResolvedRecallTuning, text: string): CueWord[] {
  const terms = cueTerms(text);
  const plain = terms.filter(({ isExtra }) => !isExtra);
  const isLong = text.length > shortCueCharactersMax;
  const leading = plain.slice(0, cueWordsMax);
  const isForeign = 2 * leading.filter(({ text }) => isEnglish(text)).length < leading.length;
  // For a cue of one word, a word of similar meaning is no answer.
  const relatedShare = isLong || plain.length === 1 ? 0 : tuning.relatedShare;
  // In notes a rare word names the subject. In a conversation it is as often a choice of words.
  const exponent = isLong ? 1 : 1 + 0.3 * (1 - table.conversationShare);

  const known: WeighedWord[] = [];
  const unknown: number[] = [];
  const leadingEnd = terms.indexOf(leading.at(-1)!) + 1;
  /** `wordsMax` known words are at least this heavy. */
  let weightMin = 0;
  for (let place = 0; place < terms.length; place++) {
    const own = terms[place]!;
    const term = table.vocabulary.find('word', own.text);
    const holders = term === undefined ? 0 : table.postings.count(term);
    const idf = inverseDocumentFrequency(table.size, holders);
    const related =
      place < leadingEnd && !own.isExtra ? relatedTo(table, own, holders, relatedShare, tuning.relatedShare) : [];
    const weight = idf ** exponent * emphasisOf(own, isForeign) * (isLong ? earlyFactor(place) : 1);
    if (term === undefined && related.length === 0) {
      if (!own.isExtra) unknown.push(weight);
    } else if (weight >= weightMin) known.push({ text: own.text, term, holders, related, weight });
    if (known.length < 2 * lookUpLimits.wordsMax) continue;
    known.sort(byWeight).splice(lookUpLimits.wordsMax);
    weightMin = known.at(-1)!.weight;
  }
  const words = heaviest(known, lookUpLimits.always[isLong ? 'long' : 'short']);
  const missing = unknown.sort((x, y) => y - x).slice(0, lookUpLimits.unknownMax);
  const shares = sharesOf([...words.map(({ weight }) => weight), ...missing]);
  return words.map(({ term, related }, at) => ({ share: shares[at]!, term, related, floor: 0, spreadsRelated: true }));
}

const letters = /^[a-z\u0370-\u0dff]+$/;

/** An extra repeats what its parts say. Other languages have no list of stop words, but theirs are short too. */
function emphasisOf({ text, isExtra }: CueTerm, isForeign: boolean): number {
  if (isExtra) return text.length === 1 ? 0.7 : 0.5;
  // A whole version or address outweighs its beginnings, which its siblings share.
  if (text.includes('.')) return 2;
  return isForeign && text.length < 6 && letters.test(text) ? Math.sqrt(text.length / 6) : 1;
}

/** A trace begins with its error, and a task with its subject. */
function earlyFactor(place: number): number {
  return 1 + 2 / (1 + place / 30);
}

const byWeight = (x: WeighedWord, y: WeighedWord): number => y.weight - x.weight || (x.text < y.text ? -1 : 1);

/** Those with related terms come first, because they need a bit. */
function heaviest(words: WeighedWord[], always: number): WeighedWord[] {
  let holders = 0;
  const chosen = words
    .sort(byWeight)
    .slice(0, lookUpLimits.wordsMax)
    .filter((word, at) => (holders += word.holders) <= lookUpLimits.holdersMax || at < always);
  if (chosen.length <= cueWordsMax) return chosen;
  return chosen.sort((x, y) => Math.sign(y.related.length) - Math.sign(x.related.length));
}

/**
 * The terms that match in the place of a word. One that is more common than the word itself says less, so it counts by its
 * own idf. The look-alikes of an English word are other words, so they count only if the space lacks it.
 */
function relatedTo(
  table: MemoryTable,
  own: CueTerm,
  ownHolders: number,
  byMeaning: number,
  byLook: number,
): RelatedTerm[] {
  const { vocabulary, postings } = table;
  const idf = inverseDocumentFrequency(table.size, ownHolders);
  const rarity = (term: number): number =>
    Math.min(1, inverseDocumentFrequency(table.size, postings.count(term)) / idf);
  const weights = new Map<number, number>();
  const offer = (term: number, exact: number): void => {
    const weight = Math.round(Math.min(1, exact) * weightSteps) / weightSteps;
    if (weight > (weights.get(term) ?? 0)) weights.set(term, weight);
  };

  for (const whole of own.wholes) {
    const term = vocabulary.find('word', whole);
    if (term !== undefined && whole !== own.text) offer(term, 1);
    // A shortened hash is split like "sha256sum", but the whole hash is not.
    if (byLook > 0 && mayBeHash(whole))
      for (const hash of vocabulary.lookAlikes.of(whole, 'beginning').keys())
        if (vocabulary.key(hash) !== own.text) offer(hash, 1);
  }
  if (byMeaning > 0) {
    eachRelated(own.text, (word, closeness) => {
      const term = vocabulary.find('word', word);
      if (term !== undefined) offer(term, byMeaning * closeness * rarity(term));
    });
  }
  const english = isEnglish(own.text);
  if (byLook > 0 && (ownHolders === 0 || !english)) {
    const likeness = english ? 'beginning' : ownHolders > 0 ? 'ending' : 'typo';
    for (const [term, closeness] of vocabulary.lookAlikes.of(own.text, likeness)) {
      offer(term, lookAlikeFactor * byLook * closeness * Math.sqrt(rarity(term)));
    }
  }

  const related: RelatedTerm[] = [];
  weights.forEach((weight, term) => related.push({ term, weight }));
  let holders = ownHolders;
  return related
    .sort((x, y) => y.weight - x.weight || vocabulary.compareWords(x.term, y.term))
    .slice(0, relatedLimits.termsMax)
    .filter(
      ({ term }, at) => (holders += postings.count(term)) <= relatedLimits.holdersMax || at < relatedLimits.always,
    );
}

/** Another form of a word is a little closer to it than a synonym. */
const lookAlikeFactor = 1.1;

/** The share of each weight in their sum. */
export function sharesOf(weights: readonly number[]): number[] {
  const sum = weights.reduce((total, weight) => total + weight, 0);
  return weights.map((weight) => weight / sum);
}

/** The variant of idf that stays positive for terms in more than half of the memories. */
export function inverseDocumentFrequency(memories: number, holders: number): number {
  return Math.log(1 + (memories - holders + 0.5) / (holders + 0.5));
}
