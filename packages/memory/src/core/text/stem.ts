import { stemmer } from 'stemmer';

/**
 * The stem of a word in lower case: Porter's stem (1980), with corrections for related words that Porter keeps apart.
 * British spellings are first changed to American ones. An ending that Porter exposes is stemmed again like a written
 * ending: "deployment" gives "deploy", which must become "deploi" like the stem of "deploy".
 */
export function stemOf(word: string): string {
  const stem = stemmer(americanSpelling(word));
  const bare = shortWithMent.exec(stem)?.[1];
  return (bare === undefined ? stem : stemmer(bare)).replace(finalY, 'i').replace(learnedI, '');
}

/**
 * "Payment", "treatment", "statement": Porter keeps -ment after one syllable, because "comment" and "element" have no
 * other stem.
 */
const shortWithMent = /^(.*[aeiouy].*(?:[^l]e|[hpty]))ment$/;
const finalY = /(?<=[aeiou])y$/;
/**
 * Nouns in -gy, -my, -phy and verbs in -fy lose the final i, because their adjectives do not have it: "allergy" and
 * "allergic", "specify" and "specific".
 */
const learnedI = /(?<=[aeiouy][^aeiouy]+[aeiouy]+[^aeiouy]*[fghm])i$/;

/**
 * Colour, centre, organise, analyse. Each pattern needs a syllable before it, so "four", "acre" and "rise" do not
 * match.
 */
function americanSpelling(word: string): string {
  return word.replace(our, 'or').replace(re, 'er').replace(ise, 'ize').replace('lyz', 'lys');
}

const our = /(?<=[aeiouy][^aeiouy]+i?)our/;
const re = /(?<=[aeiouy][^aeiouy]*[bt])re(?=s?$)/;
/**
 * With its further endings, because Porter removes -ize but not -isement. Not after c and v: "precise" belongs to
 * "precision".
 */
const ise = /(?<=[aeiouy][^aeiouy]*[^aeiouycv])i[sz](?:e[drs]?|ers|ing|able|ation(?:s|al)?|ements?)$/;
