import type { TakeWord } from './compounds.js';
import { folded } from './folding.js';

// Ranges of code points, so that the terms do not depend on the dictionaries or the Unicode version of a runtime.
const han = String.raw`\u3005-\u3007\u3400-\u4dbf\u4e00-\u9fff\uf900-\ufaff\u{20000}-\u{3ffff}`;
const kana = String.raw`\u3041-\u3096\u309d\u309e\u30a1-\u30fa\u30fc-\u30fe\u31f0-\u31ff`;
const hangul = String.raw`\uac00-\ud7a3`;
/** Thai, Lao, Burmese and Khmer, without their punctuation. */
const southeast = String.raw`\u0e01-\u0e2e\u0e30-\u0e3a\u0e40-\u0e45\u0e47-\u0e4e\u0e81-\u0edf\u1000-\u103f\u1780-\u17d3`;

/** For a character class: the scripts in which blanks do not divide words from each other, or from their particles. */
export const unspacedCharacters = han + kana + hangul + southeast;
/** For a pattern: a run of characters of one such script. */
export const unspacedRun = `[${han}${kana}]+|[${hangul}]+|[${southeast}]+`;

const isHan = new RegExp(`^[${han}]`, 'u');
const isHangul = new RegExp(`^[${hangul}]`, 'u');
const isSoutheast = new RegExp(`^[${southeast}]`, 'u');
/** A vowel that is written first, a letter, its marks, and vowels that cannot begin a syllable. */
const cluster = /[\u0e40-\u0e44\u0ec0-\u0ec4]?[^\p{M}]\p{M}{0,8}[\u0e30\u0e32\u0eb0\u0eb2]{0,2}/gu;
const hasVowel = /[\u0e30-\u0e39\u0e40-\u0e44\u0eb0-\u0eb9\u0ec0-\u0ec4]/;

/**
 * Takes the pairs of neighbouring characters of a run, which needs no dictionary. A Han character is often a word, and
 * so are a Thai syllable and a Korean one before its particle, so these are taken alone too.
 */
export function splitUnspaced(run: string, take: TakeWord): void {
  const hasClusters = isSoutheast.test(run);
  const units = hasClusters ? (run.match(cluster) ?? []) : Array.from(run);
  if (units.length === 1) return take(units[0]!);
  if (isHangul.test(run)) take(units[0]!, 0);
  for (const [at, unit] of units.entries()) {
    if (hasClusters ? hasVowel.test(unit) : isHan.test(unit)) take(unit, 0);
    if (at + 1 < units.length) take(unit + units[at + 1]!);
  }
}

/** The vowels with a horn, a hook or a dot below, composed or not. */
const vietnamese = /[\u01a0\u01a1\u01af\u01b0\u1ea0-\u1ef9]|[aeiouyAEIOUY][\u0309\u031b\u0323]/;
const pairedCharactersMax = 16_384;
const accented = /(?<!\p{L})[a-z]{0,4}[\u00e0-\u01b0\u1ea0-\u1ef9]\p{L}{0,4}(?!\p{L})/gu;
const syllablePair = /\b([a-z]{1,6}) (?=([a-z]{1,6})\b)/g;

/** Vietnamese has a blank after each syllable, and most words have two. Its accents, which are folded, tell words apart. */
export function takeSyllablePairs(text: string, take: TakeWord): void {
  const start = text.slice(0, pairedCharactersMax);
  if (!vietnamese.test(start)) return;
  for (const [, first, second] of folded(start).toLowerCase().matchAll(syllablePair)) take(`${first} ${second}`, 0);
  for (const [syllable] of start.normalize().toLowerCase().matchAll(accented)) take(syllable, 0);
}
