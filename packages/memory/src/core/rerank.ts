/**
 * A second ranking of the best hits, by a model that reads the cue together with each of them:
 *
 *   odds  = score / (1 − score) · e^(weight · max(0, relevance − leastRelevance))
 *   score = odds / (odds + 1)
 *
 * The first score stays in it, because the model knows nothing of tags, dates and neighbours, and alone ranks worse. No score falls, so
 * hits that were not read stay behind those that were. Confidences do not change.
 */
import type { ScoreParts } from './cue.js';
import type { Memory } from './memory.js';

/** What a second ranking needs of a hit. */
export interface RankedMemory {
  readonly memory: Pick<Memory, 'space' | 'content' | 'whenMs'>;
  readonly score: number;
  readonly confidence: number;
  readonly parts?: ScoreParts;
}

/** The model reads the first `read` hits, or as many as it is told, up to `wanted`. What came before each of them is looked for among the first `wanted`. */
export const rerankLimits = { read: 20, wanted: 50 } as const;

/** From 0.05 to 0.1, the quality is about the same (docs/decisions/0065). */
const weight = 0.075;
/** The logit of a text that has nothing to do with the cue. */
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
    return `${earlier.content.slice(-before.charactersMax)} ${content}`;
  });
}

/**
 * The hits with their new scores, best first. What the model added is the part `reranker`.
 *
 * @param relevances The logits of the model for `textsToRerank(hits)`.
 */
export function reranked<Hit extends RankedMemory>(hits: readonly Hit[], relevances: readonly number[]): Hit[] {
  return hits
    .map((hit, at): Hit => {
      const reranker = gainOf(hit.score, relevances[at] ?? leastRelevance);
      return { ...hit, score: hit.score + reranker, ...(hit.parts && { parts: { ...hit.parts, reranker } }) };
    })
    .sort((a, b) => b.score - a.score || b.confidence - a.confidence);
}

function gainOf(score: number, relevance: number): number {
  // Also for a model that answers NaN.
  if (!(relevance > leastRelevance && score > 0)) return 0;
  return Math.max(0, score / (score + (1 - score) * Math.exp(weight * (leastRelevance - relevance))) - score);
}
