/**
 * A second ranking of the best hits, by a model that reads the cue together with each of them. It multiplies two odds, x / (1 − x):
 *
 *   those of the score   by e^(weight · (relevance − leastRelevance))
 *   those of the match   by e^(weight · relevance)                      confidence = stored confidence · match
 *
 * The first score stays in it, because the model knows nothing of tags, dates and neighbours, and alone ranks worse. No score falls, so
 * hits that were not read stay behind those that were. A confidence can rise or fall, but never above the one that the writer stated.
 */
import { hitConfidence } from './confidence.js';
import type { ScoreParts } from '../cue.js';
import type { Memory } from '../memory.js';

/** What a second ranking needs of a hit. */
export interface RankedMemory {
  readonly memory: Pick<Memory, 'space' | 'content' | 'whenMs' | 'confidence'>;
  readonly score: number;
  readonly confidence: number;
  readonly parts?: ScoreParts;
}

/** The model reads the first `read` hits, or as many as it is told, up to `wanted`. What came before each of them is looked for among the first `wanted`. */
export const rerankLimits = { read: 20, wanted: 50 } as const;

/** From 0.05 to 0.1, the quality is about the same. */
const weight = 0.075;
/** The logit of a text that has nothing to do with the cue. Lower ones count as this one. */
const leastRelevance = -11;
const before = { charactersMax: 200, gapMsMax: 600_000 };

/**
 * The texts that the model reads, in the order of the hits. Each begins with the end of the hit that came shortly before it in its space,
 * because an answer often makes sense only after its question.
 */
export function textsToRerank(hits: readonly RankedMemory[], read: number = rerankLimits.read): string[] {
  const memories = hits.slice(0, rerankLimits.wanted).map(({ memory }) => memory);
  const latestFirst = [...memories].sort((a, b) => b.whenMs - a.whenMs);
  return memories.slice(0, read).map(({ space, content, whenMs }) => {
    const earlier = latestFirst.find((other) => other.space === space && other.whenMs < whenMs);
    if (earlier === undefined || whenMs - earlier.whenMs > before.gapMsMax) return content;
    return `${earlier.content.slice(-before.charactersMax).replace(/^\p{Surrogate}/u, '')} ${content}`;
  });
}

/**
 * The hits with their new scores and confidences, best first. What the model added to a score is the part `reranker`.
 *
 * @param relevances The logits of the model for `textsToRerank(hits)`.
 */
export function reranked<Hit extends RankedMemory>(hits: readonly Hit[], relevances: readonly number[]): Hit[] {
  // Also for a model that answers NaN.
  const ofRead = relevances.map((relevance) => (relevance > leastRelevance ? relevance : leastRelevance));
  // A hit gains no confidence by not being read, neither by itself nor against those that were.
  const ofUnread = Math.min(0, ...ofRead);
  return hits
    .map((hit, at): Hit => {
      const reranker = Math.max(0, shifted(hit.score, (ofRead[at] ?? leastRelevance) - leastRelevance) - hit.score);
      const stated = hit.memory.confidence;
      return {
        ...hit,
        score: hit.score + reranker,
        confidence: hitConfidence(stated, shifted(Math.min(1, hit.confidence / stated), ofRead[at] ?? ofUnread)),
        ...(hit.parts && { parts: { ...hit.parts, reranker } }),
      };
    })
    .sort((a, b) => b.score - a.score || b.confidence - a.confidence);
}

/** A share in [0,1] whose odds are multiplied by e^(weight · relevance). NaN, of 0 / 0, counts as 0. */
function shifted(share: number, relevance: number): number {
  if (!(share > 0)) return 0;
  return relevance === 0 ? share : share / (share + (1 - share) * Math.exp(-weight * relevance));
}
