import type { Letters, StringTable } from './string-table.js';
import type { ImagePart, ImageReader, ImageWriter } from '../table/table-image.js';
import { TermChains } from './term-chains.js';
import { mayBeHash } from '../text/word-term.js';

/** Which terms may stand for a word. Each kind includes the ones before it. With `beginning`, one of the two begins with
 * all of the other. */
export type Likeness = 'beginning' | 'ending' | 'typo';

/** Fewer terms are compared one by one, so that a small space needs no index. */
const indexedFrom = 256;
/** A beginning or ending that more terms share says nothing, and is not followed. */
const sharersMax = 8_192;
/** A hash is known by this many characters, as in git. */
const hashCharacters = 7;
const typoCharactersMin = 5;
const typoCloseness = 0.8;
/** Three letters, such as "env" for "environment", fit many words. */
const abbreviationCloseness = 0.5;
/** The end of a compound, or a word behind a particle, is less often the same word than a beginning is. */
const endingShare = 0.8;

/** A search that compares fewer terms is not worth remembering. */
const rememberedFrom = 16;
/** At most one result is remembered for so many terms. */
const termsPerResult = 8;

/** The result of a search. New terms go to the head of their groups, so it holds while these heads stay. */
interface Remembered {
  readonly found: ReadonlyMap<number, number>;
  readonly firstOfBeginning: number;
  readonly firstOfEnding: number;
}

interface Ends {
  readonly letters: number;
  readonly beginnings: TermChains;
  readonly endings: TermChains;
}

/**
 * Finds the terms of a space that look like a word: other endings of it in any language, abbreviations, compounds that end
 * with it, and typos. What it finds depends only on the set of terms.
 */
export class LookAlikes implements ImagePart {
  readonly #terms: StringTable;
  readonly #kind: number;
  /** Terms by their first and last three letters, and by four: far fewer share those, and most searches need them. */
  readonly #byThree: Ends = { letters: 3, beginnings: new TermChains(), endings: new TermChains() };
  readonly #byFour: Ends = { letters: 4, beginnings: new TermChains(), endings: new TermChains() };
  #isIndexed = false;
  /** By term, for the likeness `ending`, with which a recall searches for the words that the space has. */
  #remembered: Map<number, Remembered> | undefined;

  /** @param kind That of the terms which are words. */
  constructor(terms: StringTable, kind: number) {
    this.#terms = terms;
    this.#kind = kind;
  }

  added(term: number, text: string): void {
    if (this.#isIndexed) {
      this.#eachGroupOf(text, (chains, key) => chains.add(key, term));
    } else if (this.#terms.size >= indexedFrom) {
      this.#isIndexed = true;
      this.#eachWord((each) => this.added(each, this.#terms.text(each)));
    }
  }

  /** Must be called while the table has the term. */
  removed(term: number): void {
    this.#remembered = undefined;
    if (this.#isIndexed) this.#eachGroupOf(this.#terms.text(term), (chains, key) => chains.remove(key, term));
  }

  /** The closeness of each such term, in (0,1]. */
  of(word: string, likeness: Likeness): ReadonlyMap<number, number> {
    const found = new Map<number, number>();
    if (!isSought(word)) return found;
    const own = this.#terms.find(this.#kind, word);
    if (own === undefined || likeness !== 'ending' || !this.#isIndexed || hasDigit(word)) {
      this.#search(word, own, likeness, found);
      return found;
    }
    const { letters, beginnings, endings } = leastShared(word) === 3 ? this.#byThree : this.#byFour;
    if (word.length < letters) return found;
    const firstOfBeginning = beginnings.first(beginningOf(word, letters));
    const firstOfEnding = endings.first(endingOf(word, letters));
    const known = this.#remembered?.get(own);
    if (known?.firstOfBeginning === firstOfBeginning && known.firstOfEnding === firstOfEnding) return known.found;
    if (this.#search(word, own, likeness, found) < rememberedFrom) return found;
    if (this.#remembered === undefined || this.#remembered.size * termsPerResult >= this.#terms.size)
      this.#remembered = new Map();
    this.#remembered.set(own, { found, firstOfBeginning, firstOfEnding });
    return found;
  }

  /** Returns how many terms it has compared. */
  #search(word: string, own: number | undefined, likeness: Likeness, found: Map<number, number>): number {
    const terms = this.#terms;
    const isHash = hasDigit(word);
    let compared = 0;
    const compare = (term: number | undefined): void => {
      if (term === undefined || term === own) return;
      compared++;
      const closeness = isHash
        ? hashCloseness(word, terms.text(term))
        : closenessOf(word, terms.letters(term), likeness);
      if (closeness === 0) return;
      const other = terms.text(term);
      if (isComparable(other) && isHash === hasDigit(other)) found.set(term, closeness);
    };
    if (!this.#isIndexed) {
      this.#eachWord(compare);
      return compared;
    }
    // Unless it is a typo, a look-alike shares `leastShared` letters at one end.
    const ends = isHash || likeness === 'typo' || leastShared(word) === 3 ? this.#byThree : this.#byFour;
    if (word.length < ends.letters) return compared;
    const beginning = beginningOf(word, isHash ? hashCharacters : ends.letters);
    for (const term of ends.beginnings.group(beginning, sharersMax)) compare(term);
    if (isHash || likeness === 'beginning') return compared;
    for (const term of ends.endings.group(endingOf(word, ends.letters), sharersMax)) compare(term);
    if (likeness === 'typo') for (const corrected of earlySlips(word)) compare(terms.find(this.#kind, corrected));
    return compared;
  }

  get bytes(): number {
    return this.#chains.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  writeTo(image: ImageWriter): void {
    image.addNumbers(Number(this.#isIndexed));
    for (const chains of this.#chains) chains.writeTo(image);
  }

  readFrom(image: ImageReader): void {
    this.#isIndexed = image.number() === 1;
    this.#remembered = undefined;
    for (const chains of this.#chains) chains.readFrom(image);
  }

  get #chains(): readonly TermChains[] {
    return [this.#byThree.beginnings, this.#byThree.endings, this.#byFour.beginnings, this.#byFour.endings];
  }

  #eachGroupOf(text: string, visit: (chains: TermChains, key: number) => void): void {
    if (!isComparable(text)) return;
    if (hasDigit(text)) return visit(this.#byThree.beginnings, beginningOf(text, hashCharacters));
    for (const { letters, beginnings, endings } of [this.#byThree, this.#byFour]) {
      if (text.length < letters) return;
      visit(beginnings, beginningOf(text, letters));
      visit(endings, endingOf(text, letters));
    }
  }

  #eachWord(visit: (term: number) => void): void {
    for (let term = 0; term < this.#terms.end; term++) if (this.#terms.kind(term) === this.#kind) visit(term);
  }
}

/** Not numbers, pairs of words, pictographs or the character pairs of scripts without blanks. */
const comparable = /^(?:[a-z\u0080-\u0dff\u10a0-\u10ff\u1200-\u139f]{3,}|(?=.*[a-z])[a-z\d]{7,})$/;
const digit = /\d/;
const isComparable = (text: string): boolean => comparable.test(text);
const hasDigit = (text: string): boolean => digit.test(text);
const isSought = (text: string): boolean => isComparable(text) || mayBeHash(text);

const beginningOf = (text: string, letters: number): number => keyOf(text, 0, letters);
const endingOf = (text: string, letters: number): number => keyOf(text, text.length - letters, text.length);

function keyOf(text: string, from: number, to: number): number {
  let key = 0;
  for (let at = from; at < to; at++) key = (Math.imul(key, 1_021) + text.charCodeAt(at)) & 0x3fffffff;
  return key;
}

function hashCloseness(word: string, other: string): number {
  return word.startsWith(other) || other.startsWith(word) ? 1 : 0;
}

/** Hebrew, Arabic and the scripts of India write few vowels as letters, so three letters say as much as four. */
const leastShared = (word: string): number => (word.charCodeAt(0) >= 0x590 ? 3 : 4);

function closenessOf(word: string, other: Letters, likeness: Likeness): number {
  const longer = Math.max(word.length, other.length);
  const shorter = Math.min(word.length, other.length);
  let first = 0;
  while (first < shorter && word.charCodeAt(first) === other.charCodeAt(first)) first++;
  let last = 0;
  while (last < shorter && word.charCodeAt(word.length - 1 - last) === other.charCodeAt(other.length - 1 - last))
    last++;

  const least = leastShared(word);
  // A short word is inside many long ones by chance.
  if (other.length <= least && word.length >= 2 * other.length) return 0;
  const byShared = (shared: number): number => Math.min(1, shared / longer + 0.2);
  let closeness =
    first >= least && (first === shorter || (likeness !== 'beginning' && 2 * first > longer)) ? byShared(first) : 0;
  if (likeness === 'beginning') return closeness;
  if (last >= least && last === shorter) closeness = Math.max(closeness, endingShare * byShared(last));
  if (likeness === 'ending') return closeness;
  if (word.length === 3 && first === 3) return closeness || abbreviationCloseness;
  return isTypo(word, other, first, last) ? Math.max(closeness, typoCloseness) : closeness;
}

/** One letter is wrong, missing or too many, or two are swapped. The words share `first` and `last` letters. */
function isTypo(word: string, other: Letters, first: number, last: number): boolean {
  const { length } = word;
  if (length < typoCharactersMin || Math.abs(length - other.length) > 1) return false;
  if (length !== other.length) return first + last >= Math.min(length, other.length);
  // With a wrong letter in the middle of five, too little is left to tell the word.
  if (first + last === length - 1) return first >= 3 || last >= 3;
  const isAt = (inWord: number, inOther: number): boolean => word.charCodeAt(inWord) === other.charCodeAt(inOther);
  return first + last === length - 2 && isAt(first, first + 1) && isAt(first + 1, first);
}

/** The corrections that may change both the first and the last three letters of a word. */
function earlySlips(word: string): string[] {
  if (word.length < typoCharactersMin) return [];
  const swapped = (at: number): string => word.slice(0, at) + word[at + 1]! + word[at]! + word.slice(at + 2);
  return [swapped(1), swapped(2), word.slice(0, 2) + word.slice(3)];
}

/** Whether `LookAlikes.of` finds the other term in a space that has it. */
export function looksLike(word: string, other: string, likeness: Likeness): boolean {
  const isHash = hasDigit(word);
  const closeness = isHash ? hashCloseness(word, other) : closenessOf(word, other, likeness);
  return closeness > 0 && isSought(word) && isComparable(other) && isHash === hasDigit(other);
}
