import type { Vocabulary } from '../postings/vocabulary.js';
import type { Steps } from '../steps.js';
import { connectors } from './compounds.js';
import { folded } from './folding.js';
import { mayHaveEscapes, unescape, unescaped } from './json-escapes.js';
import { KnownWords } from './known-words.js';
import { plainWord, Tokens } from './tokens.js';
import { takeSyllablePairs } from './unspaced.js';
import { wordOf } from './word-term.js';
import { TermCache, type Word } from './words.js';

/** What the index reads from a text: two texts match by the terms they share. */
export interface Analysis {
  /** Index terms in reading order, with repetitions. */
  readonly terms: readonly string[];
  /** The text ends in a question mark. */
  readonly asks: boolean;
}

export const analysisLimits = {
  /** `analyse` ends after so many words, because it cannot pause. The index reads all. */
  wordsMax: 65_536,
  /** Longer words (encoded data, mostly) are cut to this many characters. */
  wordCharactersMax: 64,
} as const;

/**
 * `parts` is given for an extra: a term that repeats characters of other terms, as a whole identifier repeats its parts.
 * It is the number of words, directly before the extra and not extras themselves, that the extra can stand for.
 */
export type VisitWord = (word: Word, parts?: number) => void;

/**
 * The terms of a text in any language. Letters are folded (`folding.ts`), and a word ends where its script changes.
 * Identifiers, versions and paths give their parts and the whole (`compounds.ts`), and scripts without blanks give pairs
 * of characters (`unspaced.ts`). English stop words are removed, and other words are stemmed (`word-term.ts`). A
 * pictograph is one word, whatever its colour or skin tone; a joined pictograph is one word for each part.
 */
export function analyse(text: string): Analysis {
  const terms: string[] = [];
  // No vocabulary has this edition, so all terms are among the unnumbered ones, in their order.
  if (!mayHaveEscapes(text) && known.find(text, -1) && known.unknownEnd === 0) {
    for (let i = 0; i < known.unnumberedEnd; i++) terms.push(words.readSlot(known.unnumbered[i]!).term);
    return { terms, asks: asciiAsks(text) };
  }
  const visit: VisitWord = ({ term, stopWord }) => {
    if (stopWord === undefined) terms.push(term);
  };
  const asks = readText(text, visit, analysisLimits.wordsMax);
  return { terms, asks };
}

/**
 * Like `analyse`, but passes each word, stop words included, to `visit` in reading order instead of building a list.
 * Returns whether the text ends in a question mark.
 */
export function readText(written: string, visit: VisitWord, wordsMax = Infinity): boolean {
  const text = unescaped(written);
  const reading = new Reading(visit, wordsMax);
  reading.read(text, 0, text.length);
  takeSyllablePairs(text, (term, parts) => reading.take(words.readTerm(term), parts));
  return endsInQuestion(written);
}

/** Reads the same words as `readText`. */
export function* readInSteps(written: string, visit: VisitWord): Steps {
  const { text } = yield* unescape(written);
  const reading = new Reading(visit);
  yield* reading.inSteps(text);
  const pairs: (readonly [term: string, parts: number | undefined])[] = [];
  takeSyllablePairs(text, (term, parts) => pairs.push([term, parts]));
  for (const [place, [term, parts]] of pairs.entries()) {
    if (place % stepLength === 0) yield;
    reading.take(words.readTerm(term), parts);
  }
}

/** Receives the words of a text in no particular order, most of them as numbers. */
export interface WordCounter {
  /** Words that were read before, with the same vocabulary. */
  addKnown(known: Pick<KnownWords, 'terms' | 'termsEnd' | 'stopWords' | 'tellsWhen'>): void;
  readonly add: VisitWord;
}

/** Reads the same words as `readText`, several times as fast if most were read before. */
export function countWords(text: string, vocabulary: Vocabulary, counter: WordCounter): boolean {
  if (mayHaveEscapes(text) || !known.find(text, vocabulary.edition)) return readText(text, counter.add);
  // No vocabulary has this edition, so each word is looked up.
  if (!vocabulary.hasAll(known.terms, known.termsEnd)) known.find(text, -1);
  counter.addKnown(known);
  const { unnumbered, unnumberedEnd, unknown, unknownEnd } = known;
  // Before the unknown words, which may take their slots.
  const terms = new Array<string>(unnumberedEnd);
  for (let i = 0; i < unnumberedEnd; i++) terms[i] = words.readSlot(unnumbered[i]!).term;
  const numbers = vocabulary.findMostWords(terms);
  for (let i = 0; i < unnumberedEnd; i++) {
    const word = words.readSlot(unnumbered[i]!);
    if (numbers[i]! >= 0) word.noteNumber(vocabulary.edition, numbers[i]!);
    counter.add(word);
  }
  if (unknownEnd > 0) {
    const reading = new Reading(counter.add);
    for (let i = 0; i < unknownEnd; i += 2) reading.read(text, unknown[i]!, unknown[i + 1]!);
  }
  return asciiAsks(text);
}

/** Reads letters as one word, without splitting them. */
export function readWhole(written: string): Word {
  return readFoldedWord(beyondAscii.test(written) ? folded(written) : written);
}

/** Whether a text has a word that is not a stop word. */
export function hasTerms(text: string): boolean {
  let any = false;
  const steps = readInSteps(text, ({ stopWord }) => {
    any ||= stopWord === undefined;
  });
  for (const _ of steps) if (any) break;
  return any;
}

const questionAtEnd = /[?\uff1f\u061f\u2047\u2049]["'\u201d\u2019)\]\uff09\u300d\s]*$/;
const asksFromTheStart =
  /^\s*(?:who|whom|whose|what|when|where|which|why|how|is|are|was|were|do|does|did|can|could|has|have|had|will|would|should)\b/i;

export function endsInQuestion(text: string): boolean {
  return questionAtEnd.test(text.slice(-16));
}

function asciiAsks(text: string): boolean {
  return text.includes('?', text.length - 16) && endsInQuestion(text);
}

/** Whether a cue is a question, with or without the question mark. */
export function isQuestion(text: string): boolean {
  return endsInQuestion(text) || asksFromTheStart.test(text);
}

const known = new KnownWords();
const words = new TermCache(wordOf, known.slots);
const tokens = new Tokens(readFoldedWord);

/** Empties the caches of the analysis. */
export function clearAnalysedWords(): void {
  words.clear();
  tokens.clear();
}

/** Only words that need no splitting get one of the slots that `KnownWords` reads. */
function readFoldedWord(written: string): Word {
  const cut = written.slice(0, analysisLimits.wordCharactersMax);
  return plainWord.test(cut) ? words.readWritten(cut) : words.readOther(cut);
}

const beyondAscii = /[^\0-\x7f]/;

/** The kinds of characters. A boundary is in no token, and a joint is not at the start of one. */
const [boundary, joint, lower, capital, digit, other] = [0, 1, 2, 3, 4, 5];
const asciiKinds = Uint8Array.from({ length: 128 }, (_, code) => {
  const character = String.fromCharCode(code);
  if (/[a-z]/i.test(character)) return code >= 97 ? lower : capital;
  if (/\w/.test(character)) return character === '_' ? other : digit;
  return `'+#-${connectors}`.includes(character) ? joint : boundary;
});

/** Beyond ASCII, only the blank, commas and full stop of Chinese and Japanese are known as boundaries here. */
function kindOf(code: number): number {
  if (code < 128) return asciiKinds[code]!;
  return (code >= 0x3000 && code <= 0x3002) || code === 0xff0c ? boundary : other;
}

/** Folding can make a token eighteen times as long, so a long token is read in parts. */
const tokenCharactersMax = 16_384;
const [quote, hyphen, fullStop] = [34, 45, 46];

function isHebrewQuote(text: string, at: number): boolean {
  return text.charCodeAt(at) === quote && text.charCodeAt(at - 1) >> 6 === 0x5d0 >> 6;
}

const run = /[a-z]+|\d+/y;

/** Where the small letters or the digits that begin at `start` end. */
function endOfRun(text: string, start: number): number {
  run.lastIndex = start;
  run.test(text);
  return run.lastIndex;
}

/** One step reads this many characters, or this many words of a long token. */
const stepLength = 512;

/** Reads one text, up to a number of words. */
class Reading {
  readonly #visit: VisitWord;
  #wordsLeft: number;
  /** The token before which a step has ended, because it is too long for one. */
  #longToken: { readonly text: string; readonly end: number } | undefined;

  constructor(visit: VisitWord, wordsMax = Infinity) {
    this.#visit = visit;
    this.#wordsLeft = wordsMax;
  }

  /** As `read`, for a whole text. */
  *inSteps(text: string): Steps {
    for (let at = 0; ; yield) {
      at = this.read(text, 0, text.length, at);
      const token = this.#longToken;
      this.#longToken = undefined;
      if (token !== undefined) {
        for (const stretch of tokens.stretchesOf(token.text))
          for (const [place, word] of stretch.entries()) {
            if (place % stepLength === 0) yield;
            if (!this.take(word, word.parts)) return;
          }
        at = token.end;
      }
      if (this.#wordsLeft === 0 || at === text.length) return;
    }
  }

  /**
   * Reads the characters from `start` up to `end`. Returns the index up to which no word was left out.
   *
   * @param stepFrom Reads only one step, which begins here.
   */
  read(text: string, start: number, end: number, stepFrom?: number): number {
    const { letters } = words;
    const stepEnd = stepFrom === undefined ? end : Math.min(end, stepFrom + stepLength);
    let at = stepFrom ?? start;
    while (at < stepEnd) {
      let code = text.charCodeAt(at);
      let kind = kindOf(code);
      if (kind <= joint) {
        at++;
        continue;
      }
      const from = at;
      if (kind !== other) {
        const continuing = kind === digit ? digit : lower;
        do {
          letters[at - from] = code | 32;
          code = ++at < end ? text.charCodeAt(at) : 0;
          kind = kindOf(code);
        } while (kind === continuing && at - from < letters.length);
        if (kind === continuing) at = Math.min(end, endOfRun(text, at));
      }
      const plainEnd = at;
      const first = from > start && text.charCodeAt(from - 1) === hyphen ? from - 1 : from;
      const last = Math.min(end, from + tokenCharactersMax);
      while (at < last && (kindOf(text.charCodeAt(at)) !== boundary || isHebrewQuote(text, at))) at++;
      if (at < end && isHighSurrogate(text.charCodeAt(at - 1))) at++;
      const to = text.charCodeAt(at - 1) === fullStop ? at - 1 : at;
      if (first === from && to === plainEnd) {
        if (!this.take(words.read(text, from, Math.min(to, from + analysisLimits.wordCharactersMax)))) return from;
      } else {
        const token = text.slice(first, to);
        if (stepFrom !== undefined && token.length > stepLength) {
          this.#longToken = { text: token, end: at };
          return from;
        }
        for (const word of tokens.wordsOf(token)) if (!this.take(word, word.parts)) return from;
      }
    }
    return at;
  }

  /** Returns false, without a visit, if the limit is reached. */
  take(word: Word, parts?: number): boolean {
    if (this.#wordsLeft === 0) return false;
    this.#wordsLeft--;
    this.#visit(word, parts);
    return true;
  }
}

const isHighSurrogate = (unit: number): boolean => unit >= 0xd800 && unit < 0xdc00;
