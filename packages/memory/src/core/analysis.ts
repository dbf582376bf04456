import { connectors, splitCompound, type TakeWord } from './compounds.js';
import { folded } from './folding.js';
import { KnownWords } from './known-words.js';
import { splitUnspaced, takeSyllablePairs, unspacedCharacters, unspacedRun } from './unspaced.js';
import { wordOf } from './word-term.js';
import { TermCache, type Word } from './words.js';

/** What the index reads from a text: two texts match by the terms they share. */
export interface Analysis {
  /** Index terms in reading order, with repetitions: at most `analysisLimits.termsMax`. */
  readonly terms: readonly string[];
  /** The text ends in a question mark. */
  readonly asks: boolean;
}

export const analysisLimits = {
  /** Terms read from one text; the rest is stored, but not searchable. Bounds the time to index one memory. */
  termsMax: 32_768,
  /** The same for all words, because stop words take time as well. */
  wordsMax: 65_536,
  /** Longer words (encoded data, mostly) are cut to this many characters. */
  wordCharactersMax: 64,
  /** The same for an identifier, path or address. */
  compoundCharactersMax: 4_096,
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
  const asks = readText(text, ({ term, stopWord }) => {
    if (stopWord === undefined) terms.push(term);
  });
  return { terms, asks };
}

/**
 * Like `analyse`, but passes each word, stop words included, to `visit` in reading order instead of building a list.
 * Returns whether the text ends in a question mark.
 */
export function readText(text: string, visit: VisitWord): boolean {
  new Reading(visit).read(text);
  return beyondAscii.test(text.slice(-64)) ? questionAtEnd.test(folded(text.slice(-64)).slice(-16)) : asciiAsks(text);
}

/** How many characters at the start of a text a recall can find: all of them, unless it exceeds `analysisLimits`. */
export function searchableCharacters(text: string): number {
  // Folding can turn one character into several words, but not into this many.
  if (text.length < analysisLimits.termsMax / 16) return text.length;
  return new Reading(() => {}).read(text);
}

/** Receives the words of a text in no particular order, most of them as numbers. */
export interface WordCounter {
  /** Words that were read before, with the same vocabulary. */
  addKnown(known: Pick<KnownWords, 'terms' | 'termsEnd' | 'stopWords' | 'tellsWhen'>): void;
  readonly add: VisitWord;
}

/**
 * Reads the same words as `readText`, several times as fast if most were read before.
 *
 * @param vocabulary As for `Word.numberIn`.
 */
export function countWords(text: string, vocabulary: number, counter: WordCounter): boolean {
  if (!known.find(text, vocabulary)) return readText(text, counter.add);
  counter.addKnown(known);
  const { unnumbered, unnumberedEnd, unknown, unknownEnd } = known;
  // Before the unknown words, which may take their slots.
  for (let i = 0; i < unnumberedEnd; i++) counter.add(words.readSlot(unnumbered[i]!));
  if (unknownEnd > 0) {
    const reading = new Reading(counter.add);
    for (let i = 0; i < unknownEnd; i += 2) reading.readAscii(text, unknown[i]!, unknown[i + 1]!);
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
  readText(text, ({ stopWord }) => {
    any ||= stopWord === undefined;
  });
  return any;
}

const questionAtEnd = /[?\uff1f\u061f]["'\u201d\u2019)\]\s]*$/;
const asksFromTheStart =
  /^\s*(?:who|whom|whose|what|when|where|which|why|how|is|are|was|were|do|does|did|can|could|has|have|had|will|would|should)\b/i;

function asciiAsks(text: string): boolean {
  return text.includes('?', text.length - 16) && questionAtEnd.test(text.slice(-16));
}

/** Whether a cue is a question, with or without the question mark. */
export function isQuestion(text: string): boolean {
  return questionAtEnd.test(text.slice(-16)) || asksFromTheStart.test(text);
}

const known = new KnownWords();
const words = new TermCache(wordOf, known.slots);

const beyondAscii = /[^\0-\x7f]/;
const inWord = String.raw`[[\p{L}\p{N}\p{M}_]--[${unspacedCharacters}]]`;
const joint = `[${`-${connectors}`.replace(/./g, '\\$&')}]`;
/** Words that are joined by single characters, with the signs of C++ or C# at their end. */
const compound = String.raw`${inWord}+(?:(?:${joint}|'(?!\d|_))${inWord}+){0,63}(?:(?<=[A-Za-z])(?:\+\+|#)(?![\w+#]))?`;
const compoundHere = new RegExp(compound, 'vy');
/** The two letters of a flag only have a meaning together. */
const token = new RegExp(
  String.raw`(${compound})|(${unspacedRun})|\p{Regional_Indicator}{2}|\p{Extended_Pictographic}`,
  'gv',
);
/** What needs no splitting. Only such words are kept in the slots that `KnownWords` reads. */
const plainWord = /^(?:\p{Lu}*|\p{Lu}?[^\p{Lu}\p{ASCII}]*|[A-Z]?[a-z']*|\d+)$/u;
/** Latin, Greek and Cyrillic are cut from other alphabets: "בDocker". */
const scriptChange = /(?<=[A-Za-z])(?=[\u0530-\u1cff])|(?<=[\u0530-\u1cff])(?=[A-Za-z])/;

const lower = 1;
const capital = 2;
/** May continue a word in some other way. */
const joining = 3;
const kinds = Uint8Array.from({ length: 128 }, (_, code) => {
  const character = String.fromCharCode(code);
  if (/[a-z]/i.test(character)) return code >= 97 ? lower : capital;
  return /[\w'+#-]/.test(character) || connectors.includes(character) ? joining : 0;
});
const startsWord = Uint8Array.from({ length: 128 }, (_, code) => Number(/\w/.test(String.fromCharCode(code))));

/** Folding can make a text eighteen times as long, and most of a long text is never read. So it runs in pieces. */
const pieceCharacters = 1_024;
const blank = /[\s\u3001\u3002]/g;

/** Reads one text, as far as `analysisLimits` allow. */
class Reading {
  readonly #visit: VisitWord;
  #termsLeft: number = analysisLimits.termsMax;
  #wordsLeft: number = analysisLimits.wordsMax;
  #isCut = false;

  constructor(visit: VisitWord) {
    this.#visit = visit;
  }

  /** Returns the number of characters up to which no word was left out. */
  read(text: string): number {
    if (!beyondAscii.test(text)) return this.readAscii(text, 0, text.length);
    for (let at = 0; at < text.length; ) {
      const end = pieceEnd(text, at);
      const piece = folded(text.slice(at, end));
      if (beyondAscii.test(piece)) this.#readFolded(piece);
      else this.readAscii(piece, 0, piece.length);
      takeSyllablePairs(text.slice(at, end), piece, this.#takeTerm);
      if (this.#isCut) return at;
      at = end;
    }
    return text.length;
  }

  /** Finds the same words as `#readFolded`, several times as fast. Most texts are ASCII, and most words only letters. */
  readAscii(text: string, start: number, end: number): number {
    const { letters } = words;
    for (let at = start; at < end; at++) {
      let code = text.charCodeAt(at);
      if (startsWord[code] === 0) continue;
      const from = at;
      if (kinds[code] !== joining) {
        do {
          letters[at - from] = code | 32;
          code = ++at < end ? text.charCodeAt(at) : 0;
        } while (kinds[code] === lower);
      }
      const endsHere =
        kinds[code] === 0 ||
        (startsWord[code] === 0 && (at + 1 >= end || text.charCodeAt(at + 1) <= 32) && code !== 35);
      if (endsHere && at - from <= analysisLimits.wordCharactersMax) {
        this.#take(words.read(text, from, at));
      } else {
        compoundHere.lastIndex = from;
        const [written] = compoundHere.exec(text)!;
        at = from + written.length - 1;
        this.#readCompound(written);
      }
      if (this.#isCut) return from;
    }
    return end;
  }

  #readFolded(text: string): void {
    for (const [written, isCompound, isUnspaced] of text.matchAll(token)) {
      if (isCompound !== undefined) for (const each of written.split(scriptChange)) this.#readCompound(each);
      else if (isUnspaced !== undefined) splitUnspaced(written, this.#takeTerm);
      else this.#takeTerm(written);
      if (this.#isCut) return;
    }
  }

  #readCompound(written: string): void {
    if (plainWord.test(written)) this.#takeWritten(written);
    else splitCompound(written.slice(0, analysisLimits.compoundCharactersMax), this.#takeWritten);
  }

  readonly #takeWritten: TakeWord = (written, parts) => this.#take(readFoldedWord(written), parts);

  readonly #takeTerm: TakeWord = (term, parts) => this.#take(words.readTerm(term), parts);

  #take(word: Word, parts?: number): void {
    const isTerm = word.stopWord === undefined;
    this.#isCut ||= this.#wordsLeft-- === 0 || (isTerm && this.#termsLeft-- === 0);
    if (!this.#isCut) this.#visit(word, parts);
  }
}

function readFoldedWord(written: string): Word {
  const cut = written.slice(0, analysisLimits.wordCharactersMax);
  return cut !== '' && plainWord.test(cut) ? words.readWritten(cut) : words.readOther(cut);
}

/** The end of a piece: the next blank, if there is one within another piece length, so that no word is cut. */
function pieceEnd(text: string, from: number): number {
  if (text.length - from <= pieceCharacters) return text.length;
  blank.lastIndex = from + pieceCharacters;
  const found = blank.exec(text.slice(0, from + 16 * pieceCharacters))?.index;
  const end = found ?? Math.min(text.length, from + 16 * pieceCharacters);
  // Do not split a surrogate pair.
  return isHighSurrogate(text.charCodeAt(end - 1)) ? end + 1 : end;
}

const isHighSurrogate = (unit: number): boolean => unit >= 0xd800 && unit < 0xdc00;
