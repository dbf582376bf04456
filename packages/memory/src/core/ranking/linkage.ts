import { cueWordsMax, type CueWord } from './cue-words.js';
import type { Evidence } from './evidence.js';
import type { MemoryTable } from '../table/memory-table.js';

/** Memories this close are compared. */
const reach = 2;
/** A word that more of the memories have is next to itself by chance. */
const holderShareMax = 0.15;
/** Neighbours are linked in full if this share of the comparisons finds a shared word, beyond twice what chance gives. */
const fullShare = 0.02;
/** One pair of neighbours with a shared word, which is counted from both sides, proves nothing. */
const doubt = 2;

/** The sentences of a document depend less on each other than the turns of a conversation. */
const documentLinkage = 2 / 3;

/** How much neighbours in time count in this recall, from 0 among unrelated notes to 1 in a conversation. */
export function linkageOf(
  table: MemoryTable,
  seeds: readonly number[],
  words: readonly CueWord[],
  evidence: Evidence,
  read: (ordinal: number) => void,
): number {
  const { conversationShare } = table;
  if (conversationShare >= documentLinkage) return conversationShare;
  return Math.max(conversationShare, documentLinkage * cohesionAround(table, seeds, words, evidence, read));
}

/**
 * How far the neighbours of the best matches are about the same thing, in [0,1]: they share words of the cue more often
 * than chance explains. That holds for the sentences of a document or the steps of a task, in any language, and not for
 * notes that were merely stored one after the other.
 */
function cohesionAround(
  table: MemoryTable,
  seeds: readonly number[],
  words: readonly CueWord[],
  evidence: Evidence,
  read: (ordinal: number) => void,
): number {
  let telling = 0;
  const chances = words.slice(0, cueWordsMax).map(({ term }, at) => {
    const chance = term === undefined ? 0 : (table.postings.count(term) - 1) / (table.size - 1);
    if (chance > 0 && chance <= holderShareMax) telling |= 1 << at;
    return chance;
  });
  let compared = 0;
  let expected = 0;
  let shared = 0;
  for (const seed of seeds) {
    const own = evidence.words[evidence.rowOf(seed)]! & telling;
    if (own === 0) continue;
    for (const neighbour of table.timeline.around(seed, reach).ordinals) {
      if (neighbour === seed) continue;
      read(neighbour);
      const theirs = evidence.words[evidence.rowOf(neighbour)]!;
      for (let left = own; left !== 0; left &= left - 1) {
        const word = 31 - Math.clz32(left & -left);
        compared++;
        expected += chances[word]!;
        shared += (theirs >> word) & 1;
      }
    }
  }
  return Math.max(0, Math.min(1, (shared - 2 * expected - doubt) / (fullShare * compared + doubt)));
}
