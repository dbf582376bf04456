import type { Conversation } from './locomo/dataset.js';
import type { Corpus } from './corpus.js';

/**
 * Uses real turns of conversations instead of generated memories. There are fewer turns than memories to store, so
 * they repeat, each time a year later. Posting lists are then as long as in practice, but the texts are less varied.
 *
 * @throws Error without turns or without questions
 */
export function corpusOfTurns(conversations: readonly Conversation[]): Corpus {
  const turns = conversations.flatMap(({ turns }) => turns);
  let first = 0;
  const cues = conversations.flatMap(({ turns, questions }) => {
    const indexes = new Map(turns.map(({ id }, index) => [id, first + index]));
    first += turns.length;
    return questions.map(({ text, evidence }) => ({ text, memory: indexes.get(evidence[0]!)! }));
  });
  if (turns.length === 0 || cues.length === 0)
    throw new Error('the conversations hold no turn, or no question about one');
  return {
    memory(index) {
      const { content, tags, whenMs } = turns[index % turns.length]!;
      const when = new Date(whenMs);
      when.setUTCFullYear(when.getUTCFullYear() + Math.floor(index / turns.length));
      return { content, tags, when: when.toISOString() };
    },
    cue: (index) => cues[index % cues.length]!,
  };
}
