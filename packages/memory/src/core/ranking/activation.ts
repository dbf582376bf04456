import { saturation } from './bm25.js';
import { cueWordsMax } from './cue-words.js';
import type { Evidence } from './evidence.js';
import type { MemoryTable } from '../table/memory-table.js';
import { traits } from '../table/traits.js';
import type { ResolvedRecallTuning } from '../options.js';

/** The weights of the parts of a cue: its text, in which each word has a share, and its vector. */
export interface CueWeights {
  readonly lexical: number;
  readonly words: readonly number[];
  /** The words whose related words activate neighbours too, one bit each. */
  readonly spreadingRelated: number;
  readonly vector: number;
}

/**
 * Spreading activation (Collins & Loftus 1975; Anderson 1983), one hop from the seeds to the memories next to them in
 * time. Memories next to a match often belong to it: the answer after the question, the reason before the action. The
 * answer to a cue can therefore be spread over a memory and its neighbours, and a neighbour counts for the parts of
 * the cue that the memory itself lacks. At most `seedsMax · (2 · neighbourReach + 1)` memories are reached,
 * independent of the size of the space. The result for a memory depends only on itself and its neighbours, so equal
 * sets of memories give equal bits.
 *
 * `linkage` scales the activation (`linkage.ts`), except from a question to the memory after it, which is its answer in
 * any space. Only in a conversation does it make a hit of a memory without any match of its own. `read` is called for each memory near a seed, so that it can add evidence that nobody needed before.
 */
export function spread(
  table: MemoryTable,
  tuning: ResolvedRecallTuning,
  linkage: number,
  seeds: readonly number[],
  cue: CueWeights,
  evidence: Evidence,
  read: (ordinal: number) => void,
): void {
  const { neighbourReach } = tuning;
  if (linkage === 0 && !table.hasQuestions) return;
  for (const seed of seeds) {
    if (linkage === 0 && (table.traits(seed) & traits.asks) === 0) continue;
    const { ordinals, at } = table.timeline.around(seed, 2 * neighbourReach);
    near.begin(ordinals.length, cue.words.length);
    // In a loop of their own, so that the processor fetches them all at the same time.
    for (let i = 0; i < ordinals.length; i++) {
      near.asks[i] = table.traits(ordinals[i]!) & traits.asks;
      near.whenMs[i] = table.whenMs(ordinals[i]!);
      near.saturation[i] = saturation(table, tuning, ordinals[i]!, 1);
    }
    for (let i = 0; i < ordinals.length; i++) {
      read(ordinals[i]!);
      noteMatch(i, evidence.rowOf(ordinals[i]!), evidence, cue.spreadingRelated);
    }
    const last = Math.min(ordinals.length - 1, at + neighbourReach);
    for (let i = Math.max(0, at - neighbourReach); i <= last; i++) {
      const row = evidence.admit(ordinals[i]!);
      if (row === 0 || evidence.isReached[row] === 1) continue;
      evidence.isReached[row] = 1;
      const matches = evidence.lexical[row] !== 0 || evidence.vector[row] !== 0;
      evidence.neighbours[row] = broughtTo(i, tuning, matches ? linkage : table.conversationShare, cue);
    }
  }
}

/**
 * The memories around one seed, ordered by time. What a memory lacks is a 0 here and is multiplied like the rest: the
 * processor cannot foresee which memory has which word, and a wrong guess takes longer than the multiplication.
 */
class Near {
  count = 0;
  words = 0;
  asks = new Uint8Array(0);
  whenMs = new Float64Array(0);
  /** The weight of a word that occurs once. */
  saturation = new Float64Array(0);
  vector = new Float64Array(0);
  /** For each memory and each word of the cue: 1 if it has the word, or the weight of a related one. */
  has = new Float64Array(0);
  /** For each word of the cue: the share that no neighbour of one memory covers. */
  readonly missing = new Float64Array(cueWordsMax);

  begin(count: number, words: number): void {
    this.count = count;
    this.words = words;
    if (count <= this.whenMs.length) return;
    this.asks = new Uint8Array(count);
    this.whenMs = new Float64Array(count);
    this.saturation = new Float64Array(count);
    this.vector = new Float64Array(count);
    this.has = new Float64Array(count * cueWordsMax);
  }
}

const near = new Near();

/** Half of all vectors match a little, also by chance, and six neighbours would add that up. So they count less than words. */
const vectorNeighbourShare = 0.5;

function noteMatch(at: number, row: number, evidence: Evidence, spreadingRelated: number): void {
  const { words, has } = near;
  const said = evidence.words[row]!;
  for (let word = 0; word < words; word++) has[at * words + word] = (said >> word) & 1;
  for (let related = evidence.relatedWords[row]! & spreadingRelated; related !== 0; related &= related - 1) {
    const word = 31 - Math.clz32(related & -related);
    has[at * words + word] = evidence.relatedWeight(row, word);
  }
  near.vector[at] = evidence.vector[row]!;
}

/**
 * What the neighbours of a memory add to its match, in [0,1]: for each word of the cue, share · (1 − own) · (1 − Π (1
 * − w · theirs)), and the same for the vector, with half of w. A neighbour at rank distance d and time gap g has the weight w =
 * weight · decay^(d−1) / (1 + g/gap), times the forward bias if it is the earlier of the two (contiguity and its
 * asymmetry: Kahana 1996; Howard & Kahana 2002).
 */
function broughtTo(at: number, tuning: ResolvedRecallTuning, linkage: number, cue: CueWeights): number {
  const { count, words, asks, whenMs, saturation, vector, has, missing } = near;
  const { neighbourReach, neighbourGapMs, neighbourDecay, forwardBias } = tuning;
  for (let word = 0; word < words; word++) missing[word] = 1;
  let missingVector = 1;
  let nearness = tuning.neighbourWeight;
  for (let distance = 1; distance <= neighbourReach; distance++, nearness *= neighbourDecay) {
    for (let other = at - distance; other <= at + distance; other += 2 * distance) {
      if (other < 0 || other >= count) continue;
      const gap = Math.abs(whenMs[at]! - whenMs[other]!);
      const share = (other < at ? nearness * forwardBias : nearness) / (1 + gap / neighbourGapMs);
      const weight = (share < 1 ? share : 1) * (other === at - 1 && asks[other] !== 0 ? 1 : linkage);
      const strength = weight * saturation[other]!;
      for (let word = 0; word < words; word++) missing[word]! *= 1 - strength * has[other * words + word]!;
      missingVector *= 1 - vectorNeighbourShare * weight * vector[other]!;
    }
  }
  let lexical = 0;
  for (let word = 0; word < words; word++) {
    lexical += cue.words[word]! * (1 - saturation[at]! * has[at * words + word]!) * (1 - missing[word]!);
  }
  return cue.lexical * lexical + cue.vector * (1 - vector[at]!) * (1 - missingVector);
}
