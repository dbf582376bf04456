import { connectors, splitCompound, type TakeWord } from './compounds.js';
import { folded } from './folding.js';
import { splitUnspaced, unspacedCharacters, unspacedRun } from './unspaced.js';
import { ownCopy } from './own-copy.js';
import type { Word } from './words.js';

/** A word of a token. `parts` is as for `VisitWord`. */
export class TokenWord implements Word {
  readonly term: string;
  readonly stopWord: number | undefined;
  readonly tellsWhen: boolean;
  readonly parts: number | undefined;
  #vocabulary = 0;
  #number = 0;

  constructor(term: string, parts?: number, stopWord?: number, tellsWhen = false) {
    this.term = term;
    this.stopWord = stopWord;
    this.tellsWhen = tellsWhen;
    this.parts = parts;
  }

  numberIn(vocabulary: number): number | undefined {
    return this.#vocabulary === vocabulary ? this.#number : undefined;
  }

  noteNumber(vocabulary: number, number: number): void {
    this.#vocabulary = vocabulary;
    this.#number = number;
  }
}

/** A longer identifier, path or address is cut. */
const compoundCharactersMax = 4_096;
const keptCharactersMax = 96;
/** The words of all kept tokens together take about 10 MB. */
const keptWordsMax = 2 ** 16;

const inWord = String.raw`[[\p{L}\p{N}\p{M}_]--[${unspacedCharacters}]]`;
const joint = `[${`-${connectors}`.replace(/./g, '\\$&')}]`;
/** Words that are joined by single characters, with the signs of C++ or C# at their end. */
const compound = String.raw`${inWord}+(?:(?:${joint}|'(?!\d|_))${inWord}+){0,63}(?:(?<=[A-Za-z])(?:\+\+|#)(?![\w+#]))?`;
/** The two letters of a flag only have a meaning together. */
const stretch = new RegExp(
  String.raw`(${compound})|(${unspacedRun})|\p{Regional_Indicator}{2}|\p{Extended_Pictographic}`,
  'gv',
);
/** Latin letters are cut from the alphabets that attach particles to them: "בDocker". */
const scriptChange = /(?<=[A-Za-z])(?=[\u0530-\u1cff])|(?<=[\u0530-\u1cff])(?=[A-Za-z])/;
const beyondAscii = /[^\0-\x7f]/;

/** In lower case they are stop words. */
const acronyms: ReadonlySet<string> = new Set(['IT', 'US', 'WHO']);

/** A word that needs no splitting. */
export const plainWord = /^(?:\p{Lu}+|\p{Lu}?[^\p{Lu}\p{ASCII}]+|[A-Za-z][a-z']*|\d+)$/u;

/**
 * The words of tokens: stretches of text between blanks or punctuation that are more than an ASCII word or a number.
 * Folding and splitting one takes microseconds, so recent ones are kept.
 */
export class Tokens {
  readonly #read: (written: string) => Word;
  readonly #kept = new Map<string, readonly TokenWord[]>();
  #keptWords = 0;

  /** @param read Analyses one folded word. */
  constructor(read: (written: string) => Word) {
    this.#read = read;
  }

  wordsOf(token: string): readonly TokenWord[] {
    if (token.length > keptCharactersMax) return this.#split(token);
    let words = this.#kept.get(token);
    if (words !== undefined) return words;
    // A copy has no spare capacity, which would be most of what is kept.
    words = this.#split(token).slice();
    if (this.#keptWords >= keptWordsMax) this.clear();
    this.#kept.set(ownCopy(token), words);
    this.#keptWords += words.length + 1;
    return words;
  }

  clear(): void {
    this.#kept.clear();
    this.#keptWords = 0;
  }

  /** The same words as `wordsOf`, those of one compound or run at a time. Other tokens may be read in between. */
  *stretchesOf(token: string): Iterable<readonly TokenWord[]> {
    const isAscii = !beyondAscii.test(token);
    const text = isAscii ? token : folded(token);
    for (let match = stretchFrom(text, 0); match !== null; match = stretchAfter(match)) {
      const words: TokenWord[] = [];
      this.#splitStretch(match, isAscii, words);
      yield words;
    }
  }

  #split(token: string): TokenWord[] {
    const words: TokenWord[] = [];
    const isAscii = !beyondAscii.test(token);
    const text = isAscii ? token : folded(token);
    for (let match = stretchFrom(text, 0); match !== null; match = stretchAfter(match))
      this.#splitStretch(match, isAscii, words);
    return words;
  }

  #splitStretch(match: RegExpExecArray, isAscii: boolean, words: TokenWord[]): void {
    const takeTerm: TakeWord = (term, parts) => words.push(new TokenWord(term, parts));
    const takeWritten: TakeWord = (written, parts) => {
      const { term, stopWord, tellsWhen } = this.#read(written);
      words.push(new TokenWord(term, parts, stopWord, tellsWhen));
    };
    const written = match[0];
    if (match[2] !== undefined) splitUnspaced(written, takeTerm);
    else if (match[1] === undefined) takeTerm(written);
    else {
      if (acronyms.has(written)) takeTerm(written);
      if (plainWord.test(written)) takeWritten(written);
      else if (isAscii) splitCompound(written.slice(0, compoundCharactersMax), takeWritten);
      else
        for (const each of written.slice(0, compoundCharactersMax).split(scriptChange))
          splitCompound(each, takeWritten);
      // An option of a command is not the ordinary word: --force.
      if (match.index > 0 && match.input[match.index - 1] === '-')
        takeTerm(ownCopy(`-${written.slice(0, 32).toLowerCase()}`), 0);
    }
  }
}

function stretchFrom(text: string, start: number): RegExpExecArray | null {
  stretch.lastIndex = start;
  return stretch.exec(text);
}

function stretchAfter(match: RegExpExecArray): RegExpExecArray | null {
  return stretchFrom(match.input, match.index + match[0].length);
}
