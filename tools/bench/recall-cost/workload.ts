/** The memories and cues with which the cost of recall is measured. */
import { Random } from '@engram/kernel';
import type { Corpus } from '../corpus.js';

export const LONG_CUE_CHARACTERS = 3_000;

/** Words of this length are asked for, and misspelt. */
const longWord = /[a-z]{5,}/gi;

/**
 * `generated` with real words: each memory is a random run of 20 to 40 words of `text`. Invented words have no related words, so
 * only real ones show what those cost.
 */
export function proseCorpus(text: string, size: number, generated: Corpus): Corpus {
  const words = text.split(/\s+/).filter((word) => word !== '');
  if (words.length < 1_000) throw new Error(`the text has ${words.length} words; it needs at least 1000`);
  const random = Random.fromSeed('prose');
  const wordsOf = (index: number): string[] => {
    const draw = random.fork(`memory-${index}`);
    const from = draw.below(words.length - 40);
    return words.slice(from, from + 20 + draw.below(21));
  };
  return {
    memory: (index) => ({ ...generated.memory(index), content: wordsOf(index).join(' ') }),
    cue(index) {
      const draw = random.fork(`cue-${index}`);
      const memory = draw.below(size);
      return {
        text: `What ${draw
          .shuffle(wordsOf(memory))
          .slice(0, 3 + draw.below(6))
          .join(' ')}?`,
        memory,
      };
    },
  };
}

/** The cue with a number, of each kind. No two numbers share an invented word, so that no cache knows it. */
export function cueKinds(corpus: Corpus): Record<'ordinary' | 'unknown' | 'misspelt' | 'long', (at: number) => string> {
  const drawFor = (at: number): Random => Random.fromSeed(`cue-${at}`);
  return {
    ordinary: (at) => corpus.cue(at).text,
    unknown(at) {
      const draw = drawFor(at);
      const word = Array.from({ length: 8 }, () => String.fromCharCode(97 + draw.below(26))).join('');
      return `${word} ${corpus.cue(at).text}`;
    },
    /** Two letters of the longest word are swapped. */
    misspelt(at) {
      const { text } = corpus.cue(at);
      const [word] = (text.match(longWord) ?? []).sort((a, b) => b.length - a.length);
      if (word === undefined) return text;
      const place = 1 + drawFor(at).below(word.length - 2);
      return text.replace(word, word.slice(0, place) + word[place + 1]! + word[place]! + word.slice(place + 2));
    },
    /** Many memories in a row, so nearly every word is known. */
    long(at) {
      let text = '';
      for (let part = 0; text.length < LONG_CUE_CHARACTERS; part += 1)
        text += `${corpus.memory(corpus.cue(at * 100 + part).memory).content} `;
      return text.slice(0, LONG_CUE_CHARACTERS);
    },
  };
}
