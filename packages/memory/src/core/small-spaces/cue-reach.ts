import { cueTerms } from '../text/cue-terms.js';
import { cueWordsMax } from '../ranking/cue-words.js';
import { namedRanges } from '../text/dates.js';
import { withLastResult } from '../last-result.js';
import { looksLike } from '../postings/look-alikes.js';
import { NumberedTerms, numberedMax } from '../text/numbered-terms.js';
import type { TermChoice } from './packed-memories.js';
import { eachRelated, isEnglish } from '../text/related-terms.js';
import { kindOf } from '../postings/vocabulary.js';
import { mayBeHash } from '../text/word-term.js';

/** Each day of the calendar occurs in this time. */
const fourYearsMs = 4 * 366 * 86_400_000;
const judgedMax = 65_536;

/**
 * The terms that the text of a cue can reach in any space: at least those that `cueWords` looks up. A recall gives the
 * same result in an index that lacks all other words, as `lazy-index.laws.ts` checks.
 */
export class CueReach implements TermChoice {
  /** Whether a space without any of these words has no hit. Stop words and dates find memories in other ways. */
  readonly needsWord: boolean;
  readonly #named = new Set<string>();
  readonly #leading: readonly { readonly text: string; readonly likeness: 'beginning' | 'typo' }[];
  /** Spaces share most of their words, so each is compared with the cue once. */
  readonly #judged = new Map<string, boolean>();
  /** 1, -1, or 0 until the term is met. */
  readonly #judgedNumbers = new Int8Array(numberedMax);
  readonly #numbers = NumberedTerms.latest;

  constructor(text: string) {
    const terms = cueTerms(text);
    for (const term of terms) for (const each of [term.text, ...term.wholes]) this.#named.add(each);
    this.#leading = terms
      .filter(({ isExtra }) => !isExtra)
      .slice(0, cueWordsMax)
      .flatMap((term) => [term.text, ...term.wholes.filter(mayBeHash)])
      .map((term) => ({ text: term, likeness: isEnglish(term) ? 'beginning' : 'typo' }));
    for (const term of this.#leading) eachRelated(term.text, (other) => this.#named.add(other));
    this.needsWord = terms.length > 0 && namedRanges(text, 0, fourYearsMs).length === 0;
  }

  includes(key: string): boolean {
    let isReached = this.#judged.get(key);
    if (isReached !== undefined) return isReached;
    isReached = this.#reaches(key);
    if (this.#judged.size < judgedMax) this.#judged.set(key, isReached);
    return isReached;
  }

  includesNumbered(number: number, numbers: NumberedTerms): boolean {
    if (numbers !== this.#numbers) return this.includes(numbers.keyOf(number));
    return (this.#judgedNumbers[number] ||= this.#reaches(numbers.keyOf(number)) ? 1 : -1) === 1;
  }

  /** True for all tags and fields, because other parts of the cue read them. */
  #reaches(key: string): boolean {
    return (
      kindOf(key) !== 'word' ||
      this.#named.has(key) ||
      this.#leading.some(({ text, likeness }) => looksLike(text, key, likeness))
    );
  }
}

export const reachOfCue = withLastResult((text) => new CueReach(text));
