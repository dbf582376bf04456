import { readWhole } from '../text/analysis.js';
import { smallTalk } from './small-talk.js';

/** Letters only, so that numbers, dates and code are no topics. Not Chinese or Japanese, where a run of letters is a clause. */
const isTopic = /^(?![\u3005-\u9fff])\p{L}{3,}$/u;
/** An identifier or a word with digits is not split here: its parts would always occur together. */
const written = /[\p{L}\p{N}\p{M}_]+(?:['\u2019][\p{L}\p{M}]+)*/gu;
const isLetters = /^[\p{L}\p{M}'\u2019]{3,64}$/u;
const charactersMax = 65_536;
/** Topic words read from one memory. A long text names its topics early. */
const topicWordsMax = 64;

/** The topic words of a text: each index term that can be a topic, with a spelling from the text. */
export function topicWordsOf(content: string): ReadonlyMap<string, string> {
  const spellings = new Map<string, string>();
  for (const [word] of content.slice(0, charactersMax).matchAll(written)) {
    if (spellings.size === topicWordsMax) break;
    if (!isLetters.test(word)) continue;
    const { term, stopWord, tellsWhen } = readWhole(word);
    if (stopWord === undefined && !tellsWhen && !spellings.has(term) && isTopic.test(term) && !smallTalk.has(term)) {
      spellings.set(term, word.toLowerCase().replace(/['\u2019]s$/, ''));
    }
  }
  return spellings;
}
