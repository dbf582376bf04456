import { readWhole } from '../text/analysis.js';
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

export interface TopicWord {
  readonly term: string;
  /** As the text has it first. */
  readonly spelling: string;
  /** Whether only a space or a hyphen is between it and the topic word before it. */
  readonly continues: boolean;
}

/** The topic words of a text in their order, each once: the index terms that can be a topic. */
export function topicWordsOf(content: string): readonly TopicWord[] {
  const words = new Map<string, TopicWord>();
  let end = -2;
  for (const { 0: word, index } of content.slice(0, charactersMax).matchAll(written)) {
    if (words.size === topicWordsMax) break;
    if (!isLetters.test(word)) continue;
    const { term, stopWord, tellsWhen } = readWhole(word);
    if (stopWord === undefined && !tellsWhen && !words.has(term) && isTopic.test(term) && !smallTalk.has(term)) {
      const spelling = word.toLowerCase().replace(/['\u2019]s$/, '');
      words.set(term, { term, spelling, continues: index === end + 1 && /[\s-]/.test(content[end]!) });
      end = index + word.length;
    }
  }
  return [...words.values()];
}
