/** Decides whether the vector of a cue says more than its words. Plain JavaScript, so that it runs from source as well. */

/**
 * Whether a model was trained on one language in Latin letters. In the vocabulary of English BERT, 6 % of the tokens have other
 * letters than a to z, as single characters. A model of several languages needs far more of them.
 *
 * @param {readonly string[]} vocabulary
 */
export function isMonolingual(vocabulary) {
  return vocabulary.filter((token) => otherLetter.test(token)).length < vocabulary.length / 10;
}

const otherLetter = /(?![a-z])\p{L}/iu;
const otherScripts = /(?!\p{Script=Latin})\p{L}/gu;
/** Words, and what joins them to identifiers, paths and versions. */
const chunks = /[\p{Script=Latin}\p{M}\d]+(?:[_./\\:@][\p{Script=Latin}\p{M}\d]+)*/gu;
const plainWord = /^(?:\p{L}[\p{Ll}\p{M}]+|[\p{Lu}\p{M}]{2,})$/u;
/** Most shorter words of any language are tokens by chance: "der", "los", "bir". */
const tellingLength = 4;

/**
 * Whether a monolingual model knows at least half of the words of a text. Its tokenizer has one token for each common word of its
 * language and cuts others into pieces, whose vector is mostly noise. Identifiers, paths and numbers belong to no language, so they
 * count for neither side; a text of nothing else is not readable.
 *
 * @param {string} text
 * @param {(word: string) => readonly string[]} tokensOf
 */
export function isReadable(text, tokensOf) {
  const all = (text.match(chunks) ?? []).filter((chunk) => plainWord.test(chunk));
  const telling = all.filter((word) => word.length >= tellingLength);
  const words = telling.length > 0 ? telling : all;
  // The tokenizer drops accents, which turns many foreign words into English ones.
  const known = words.filter((word) => !otherLetter.test(word.normalize()) && tokensOf(word).length === 1).length;
  // Not all scripts have spaces, so each of their letters counts as a word.
  const unknown = words.length - known + (text.match(otherScripts)?.length ?? 0);
  return known > 0 && known >= unknown;
}
