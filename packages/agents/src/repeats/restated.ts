/** Whether a longer text, such as an exchange of a chat, says a fact in nearly its words. That is a guess, so nothing is removed for it. */
import { textStart } from '@engram/kernel/internal/core';
import type { TermsOf } from './close-texts.js';
import { statementOf } from './task-words.js';

/** The distinct terms of a fact, and those of each of its longer sentences. */
export type Wording = readonly (readonly string[])[];

const factCharactersMax = 2_000;
/** Fewer words meet by chance. */
const termsMin = { fact: 2, sentence: 5 };
/** How many of the terms have to recur. An amount or a code says more than a word. */
const shares = { plain: 0.8, withFigure: 0.6 };

/** 48 000, 48,000 and 48000 are one number. A capital would split a name such as OpenTofu. */
const folded = (text: string): string => text.toLowerCase().replace(/(?<=\d)[ ,.'’\u00a0\u202f](?=\d{3}(?!\d))/g, '');

export function wordingOf(fact: string, termsOf: TermsOf): Wording {
  const text = folded(textStart(statementOf(fact), factCharactersMax));
  const [whole, ...sentences] = [text, ...text.split(/[.!?;]\s|[\n。]/)].map((each) => [...new Set(termsOf(each))]);
  if (whole!.length < termsMin.fact) return [];
  return [whole!, ...sentences.filter(({ length }) => length >= termsMin.sentence && length < whole!.length)];
}

/** Reads the text once, for any number of facts. */
export function restating(text: string, termsOf: TermsOf): (fact: Wording) => boolean {
  const terms = folded(text)
    .split('\n')
    .flatMap((line) => termsOf(line));
  const present = new Set(terms);
  const hasPassage = (wanted: readonly string[]): boolean => {
    if (!covers(present, wanted)) return false;
    const span = wanted.length === termsMin.fact ? wanted.length : 2 * wanted.length;
    return terms.some((term, at) => wanted.includes(term) && covers(new Set(terms.slice(at, at + span)), wanted));
  };
  return (fact) => fact.some(hasPassage);
}

/** The same words with another number are another fact. */
function covers(present: ReadonlySet<string>, wanted: readonly string[]): boolean {
  const shared = wanted.filter((term) => present.has(term));
  const share = shared.some((term) => /\d{3}/.test(term)) ? shares.withFigure : shares.plain;
  const hasNumber = (terms: readonly string[]): boolean => terms.some((term) => /\d/.test(term));
  return shared.length >= share * wanted.length && hasNumber(shared) === hasNumber(wanted);
}
