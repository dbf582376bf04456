import { irregularForms, stopWords, timeWords } from './english.js';
import { KnownWords } from './known-words.js';
import { stemOf } from './stem.js';
import { TermCache, type Analysed, type Word } from './words.js';

/** What the index reads from a text: two texts match by the terms they share. */
export interface Analysis {
  /** Index terms in reading order, with repetitions: at most `analysisLimits.termsMax`. */
  readonly terms: readonly string[];
  /** The text ends in a question mark. */
  readonly asks: boolean;
}

export const analysisLimits = {
  /** Terms read from one text; the rest is stored, but not searchable. Bounds the time to index one memory. */
  termsMax: 8_192,
  /** The same for all words, because stop words take time as well. */
  wordsMax: 65_536,
  /** Longer words (encoded data, mostly) are cut to this many characters. */
  wordCharactersMax: 64,
} as const;

/** A word, the two letters of a flag, which only have a meaning together, or one pictograph. */
const wordPattern =
  /[\p{L}\p{N}\p{M}_]+(?:['\u2019][\p{L}\p{M}]+)*|\p{Regional_Indicator}{2}|\p{Extended_Pictographic}/gu;
const beyondAscii = /[^\0-\x7f]/;
/** Accents, keycaps, and the selectors between the black and the coloured form of a symbol. */
const combiningMarks = /[\u0300-\u036f\u20d0-\u20ff\ufe0e\ufe0f]/g;
/**
 * More marks on one letter than any language uses. Normalisation takes time quadratic in the number of marks, so they
 * are cut to thirty, as in the stream-safe text format (UAX #15).
 */
const tooManyMarks = /(\p{M}{30})\p{M}+/gu;
/**
 * Normalisation can make a text eighteen times as long, and most of a long text is never read. So it runs in pieces.
 */
const pieceCharacters = 16_384;
const blank = /\s/g;
/**
 * Letters that Unicode does not decompose, with their usual spelling on a keyboard that lacks them; ß as in full case
 * folding.
 */
const plainLetters: ReadonlyMap<string, string> = new Map(
  Object.entries({
    ß: 'ss',
    ẞ: 'SS',
    æ: 'ae',
    Æ: 'Ae',
    œ: 'oe',
    Œ: 'Oe',
    ø: 'o',
    Ø: 'O',
    ł: 'l',
    Ł: 'L',
    đ: 'd',
    Đ: 'D',
    ð: 'd',
    Ð: 'D',
    þ: 'th',
    Þ: 'Th',
    ı: 'i',
  }),
);
const specialLetters = new RegExp(`[${[...plainLetters.keys()].join('')}]`, 'g');
const unspacedScript = /[\p{Script=Han}\p{Script=Hiragana}\p{Script=Katakana}]/u;
const possessiveOrContraction = /['\u2019](?:s|ll|re|ve|d|m)$/;
/** Lower-casing produces this letter at the end of a Greek word; case folding does not. */
const finalSigma = /ς$/;
const apostrophes = /['\u2019]/g;
const questionAtEnd = /[?\uff1f]["'\u201d\u2019)\]\s]*$/;
const asksFromTheStart =
  /^\s*(?:who|whom|whose|what|when|where|which|why|how|is|are|was|were|do|does|did|can|could|has|have|had|will|would|should)\b/i;

/**
 * English analysis that also works for other languages. Words are split by Unicode rules, lower-cased, and stripped
 * of accents, possessives and contractions. Stop words are removed, irregular forms are reduced to their base, and
 * other words are stemmed (`stem.ts`). Text in Chinese or Japanese, which has no spaces between words, becomes pairs
 * of neighbouring characters. A pictograph is one word, whatever its colour or skin tone; a joined pictograph is one
 * word for each part.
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
export function readText(text: string, visit: (word: Word) => void): boolean {
  if (!beyondAscii.test(text)) {
    readAscii(text, visit);
    return asciiAsks(text);
  }
  const left = { terms: analysisLimits.termsMax, words: analysisLimits.wordsMax };
  for (let at = 0; at < text.length && left.terms > 0 && left.words > 0; ) {
    const end = pieceEnd(text, at);
    readUnicode(plainOf(text.slice(at, end)), visit, left);
    at = end;
  }
  return questionAtEnd.test(plainOf(text.slice(-64)).slice(-16));
}

/** Receives the words of a text in no particular order, most of them as numbers. */
export interface WordCounter {
  /** Words that were read before, with the same vocabulary. */
  addKnown(known: Pick<KnownWords, 'terms' | 'termsEnd' | 'stopWords' | 'tellsWhen'>): void;
  readonly add: (word: Word) => void;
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
  for (let i = 0; i < unknownEnd; i += 2) readAscii(text.slice(unknown[i], unknown[i + 1]), counter.add);
  return asciiAsks(text);
}

function asciiAsks(text: string): boolean {
  return text.includes('?', text.length - 16) && questionAtEnd.test(text.slice(-16));
}

/** The end of a piece: the next blank, if there is one within another piece length, so that no word is cut. */
function pieceEnd(text: string, from: number): number {
  if (text.length - from <= pieceCharacters) return text.length;
  blank.lastIndex = from + pieceCharacters;
  const found = blank.exec(text.slice(0, from + 2 * pieceCharacters))?.index;
  const end = found ?? from + pieceCharacters;
  // Do not split a surrogate pair.
  return isHighSurrogate(text.charCodeAt(end - 1)) ? end + 1 : end;
}

const isHighSurrogate = (unit: number): boolean => unit >= 0xd800 && unit < 0xdc00;

function plainOf(text: string): string {
  return text
    .replace(combiningMarks, '')
    .replace(tooManyMarks, '$1')
    .normalize('NFKD')
    .replace(combiningMarks, '')
    .normalize('NFC')
    .replace(specialLetters, (letter) => plainLetters.get(letter)!);
}

/** How many characters at the start of a text a recall can find: all of them, unless it exceeds `analysisLimits`. */
export function searchableCharacters(text: string): number {
  const fits = (end: number): boolean => analyse(text.slice(0, end)).terms.length < analysisLimits.termsMax;
  if (text.length < analysisLimits.termsMax || fits(text.length)) return text.length;
  let low = 0;
  for (let step = 2 ** 20; step >= 1; step /= 2) if (fits(low + step)) low += step;
  return low;
}

/** Whether a text has a word that is not a stop word. */
export function hasTerms(text: string): boolean {
  let any = false;
  readText(text, ({ stopWord }) => {
    any ||= stopWord === undefined;
  });
  return any;
}

/** Whether a cue is a question, with or without the question mark. */
export function isQuestion(text: string): boolean {
  return questionAtEnd.test(text.slice(-16)) || asksFromTheStart.test(text);
}

const known = new KnownWords();
const words = new TermCache(wordOf, known.slots);

const apostrophe = 39;
/** For each ASCII character of a word, the character in lower case. 0 for one that ends a word. */
const inWord = Uint8Array.from({ length: 128 }, (_, code) => {
  const character = String.fromCharCode(code);
  return /\w/.test(character) ? character.toLowerCase().charCodeAt(0) : 0;
});
const firstLetter = 97;

/** Finds the same words as `wordPattern` in ASCII text, several times as fast. Most texts are ASCII. */
function readAscii(text: string, visit: (word: Word) => void): void {
  const { length } = text;
  const { letters } = words;
  const { termsMax, wordsMax, wordCharactersMax } = analysisLimits;
  let terms = 0;
  let read = 0;
  for (let at = 0; at < length && terms < termsMax && read < wordsMax; at++) {
    let letter = inWord[text.charCodeAt(at)]!;
    if (letter === 0) continue;
    const from = at;
    do {
      letters[at - from] = letter;
      letter = ++at < length ? inWord[text.charCodeAt(at)]! : 0;
    } while (letter !== 0);
    while (at + 1 < length && text.charCodeAt(at) === apostrophe && inWord[text.charCodeAt(at + 1)]! >= firstLetter) {
      letters[at - from] = apostrophe;
      letter = inWord[text.charCodeAt(++at)]!;
      do {
        letters[at - from] = letter;
        letter = ++at < length ? inWord[text.charCodeAt(at)]! : 0;
      } while (letter >= firstLetter);
    }
    const word = words.read(text, from, Math.min(at, from + wordCharactersMax));
    // Digits can follow directly after the letters behind an apostrophe: they are the next word.
    at--;
    if (word.stopWord === undefined) terms++;
    visit(word);
    read++;
  }
}

function readUnicode(text: string, visit: (word: Word) => void, left: { terms: number; words: number }): void {
  wordPattern.lastIndex = 0;
  for (
    let match = wordPattern.exec(text);
    match !== null && left.terms > 0 && left.words > 0;
    match = wordPattern.exec(text)
  ) {
    left.words--;
    const written = match[0];
    if (unspacedScript.test(written.slice(0, analysisLimits.wordCharactersMax))) {
      for (const pair of characterPairs(written, left.terms)) {
        visit(words.readTerm(pair));
        left.terms--;
      }
      continue;
    }
    const word = words.readWritten(written.slice(0, analysisLimits.wordCharactersMax));
    if (word.stopWord === undefined) left.terms--;
    visit(word);
  }
}

/**
 * Returns a string that does not share memory with the text it was cut from. Engines represent a long substring as a
 * reference to its text, so a stored word would keep the whole text in memory; joining the characters makes a new
 * string. Shorter substrings (below 13 characters) are copied by the engine.
 */
export function ownCopy(text: string): string {
  return text.length < 13 ? text : text.split('').join('');
}

const stopWordNumbers: ReadonlyMap<string, number> = new Map(stopWords.map((word, number) => [word, number]));
const timeTerms: ReadonlySet<string> = new Set(timeWords.map((word) => stemOf(word)));

/** Reduces a written word to its index term. A pure function. */
function wordOf(written: string): Analysed {
  const lower = written
    .toLowerCase()
    .replace(possessiveOrContraction, '')
    .replace(apostrophes, '')
    .replace(finalSigma, 'σ');
  const stopWord = stopWordNumbers.get(lower);
  const term = stopWord === undefined ? ownCopy(stemOf(irregularForms.get(lower) ?? lower)) : '';
  return { term, stopWord, tellsWhen: timeTerms.has(term) };
}

/** Pairs of neighbouring characters, at most `max`; a single character is returned as it is. */
function characterPairs(written: string, max: number): string[] {
  const characters = Array.from(written.toLowerCase());
  if (characters.length === 1) return [written];
  return characters
    .slice(0, Math.min(max, characters.length - 1))
    .map((character, i) => character + characters[i + 1]!);
}
