import { irregularForms, stopWords, timeWords } from './english.js';
import { ownCopy } from './own-copy.js';
import { stemOf } from './stem.js';
import type { Analysed } from './words.js';

const stopWordNumbers: ReadonlyMap<string, number> = new Map(stopWords.map((word, number) => [word, number]));
const timeTerms: ReadonlySet<string> = new Set(timeWords.map((word) => stemOf(word)));

/** Reduces one folded word to its index term. A pure function that ignores the case of letters. */
export function wordOf(written: string): Analysed {
  // Lower-casing produces ς at the end of a Greek word; case folding does not.
  const lower = withoutApostrophes(written.toLowerCase()).replaceAll('ς', 'σ');
  const stopWord = stopWordNumbers.get(lower);
  if (stopWord !== undefined) return { term: '', stopWord, tellsWhen: false };
  const term = ownCopy(stemmed(lower));
  return { term, stopWord, tellsWhen: timeTerms.has(term) };
}

/** Look-alikes need four shared letters, which short words lack: вода, воду. */
const cyrillicEnding = /(?<=...)[аеиоуыэюяьіє]{1,2}$/;

const hexadecimal = /^[\da-f]{7,}$/;
/** Whether a term may be a hash or its beginning, which can consist of digits alone. */
export const mayBeHash = (text: string): boolean => hexadecimal.test(text) && /\d/.test(text);

/** The last letters of a hash are no ending. */
function stemmed(word: string): string {
  if (/\d[a-z]{0,3}$/.test(word) || mayBeHash(word)) return word;
  if (isArabic.test(word)) return arabicStem(word);
  return word.charCodeAt(0) < 128 ? stemOf(irregularForms.get(word) ?? word) : word.replace(cyrillicEnding, '');
}

const possessiveOrContraction = /'(?:s|ll|re|ve|d|m)$/;
/** French, Italian and Catalan: l'eau, d'Élodie, qu'il, dell'anno. */
const elision = /^(?:[cdjlmnst]|[a-z]*qu|[a-z]{1,3}ll|un|quest|sant)'(?=[aeiouhy][a-z])/;
/** Turkish: Ankara'da, 1990'larda. Not the t of "don't". */
const endingOfName = /(?<=^(?:[a-z]{3,}|\d+))'(?!t$)[a-z]+$/;

function withoutApostrophes(word: string): string {
  if (!word.includes("'")) return word;
  return word.replace(possessiveOrContraction, '').replace(elision, '').replace(endingOfName, '').replaceAll("'", '');
}

const isArabic = /^[\u0621-\u064a]/;
/** "The", also after "and", "with", "like", "so" and "for". */
const arabicArticle = /^(?:\u0648?[\u0628\u0643\u0641]?\u0627\u0644|\u0648?\u0644\u0644)(?=..)/;
/** The endings of plurals, duals, feminine forms and possessives (Larkey, Ballesteros & Connell 2002). */
const arabicEnding = /(?<=...)(?:\u0647\u0627|\u0627[\u0646\u062a]|[\u0648\u064a]\u0646|\u064a?\u0647|\u064a)$/;

function arabicStem(word: string): string {
  return word.replace(arabicArticle, '').replace(arabicEnding, '');
}
