import { readWhole } from '../text/analysis.js';
import { unescaped } from '../text/json-escapes.js';
import { smallTalk } from './small-talk.js';

/** Letters only, so that numbers, dates and code are no topics. Not Chinese or Japanese, where a run of letters is a clause. */
const isTopic = /^(?![\u3005-\u9fff])\p{L}{3,}$/u;
/**
 * A URL, the status that an import puts before a note, an identifier and a word with digits are not split here: their parts
 * would always occur together.
 */
const written = /https?:\/\/[!-~]+|\(status: [^)\n]{1,200}\)|[\p{L}\p{N}\p{M}_]+(?:['\u2019][\p{L}\p{M}]+)*/gu;
const isLetters = /^[\p{L}\p{M}'\u2019]{3,64}$/u;
const charactersMax = 65_536;
/** Topic words read from one memory. A long text names its topics early. */
const topicWordsMax = 64;
const [joined, apart] = ['+'.charCodeAt(0), ' '.charCodeAt(0)];

/**
 * Offers the words of a text in their order, until enough of them are taken.
 *
 * @returns for each word that was taken, `+` if only a space or a hyphen is between it and the one before
 */
export function offerWords(content: string, take: (word: string) => boolean): string {
  const text = unescaped(content.slice(0, charactersMax));
  const joints: number[] = [];
  let end = -2;
  written.lastIndex = 0;
  for (let match = written.exec(text); match && joints.length < topicWordsMax; match = written.exec(text)) {
    const { 0: word, index } = match;
    if (word.length < 3 || !take(word)) continue;
    joints.push(index === end + 1 && (text[end] === ' ' || /[\s-]/.test(text[end]!)) ? joined : apart);
    end = index + word.length;
  }
  return String.fromCharCode(...joints);
}

/** The index term of a word, if it can be a topic. */
export function topicTermOf(word: string): string | undefined {
  if (!isLetters.test(word)) return undefined;
  const { term, stopWord, tellsWhen } = readWhole(word);
  return stopWord === undefined && !tellsWhen && isTopic.test(term) && !smallTalk.has(term) ? term : undefined;
}

/** A word as a label has it. */
export function plainFormOf(word: string): string {
  return word.toLowerCase().replace(/['\u2019]s$/, '');
}
