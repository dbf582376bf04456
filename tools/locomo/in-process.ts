import type { Reranker } from '@engram/embedder';
import { parseMemoryId, parseSpaceId, type SpaceId } from '@engram/kernel';
import { reranked, rerankLimits, SpaceIndex, textsToRerank, type RecallTuning } from '@engram/memory/core';
import type { Conversation } from './dataset.js';
import { cutOff, vectorOf, type Asked, type Search, type Vectors } from './measure.js';

export interface InProcessOptions {
  /** @default true */
  readonly withTags?: boolean;
  /** @default 'text' */
  readonly asked?: Asked;
  /** The vectors of all turns and questions. Required if the cue contains a vector. */
  readonly vectors?: Vectors | undefined;
  /** Ranks the best hits again, as a node with `memory.reranker` does. */
  readonly reranker?: Pick<Reranker, 'relevance'>;
  /** As `memory.reranker_hits`. */
  readonly rerankerHits?: number;
}

/** Recall from the index itself, without a server. Used for tuning, and to disable parts one at a time. */
export function searchInProcess(
  tuning: RecallTuning = {},
  { withTags = true, asked = 'text', vectors, reranker, rerankerHits }: InProcessOptions = {},
): Search {
  const indexes = new Map<string, SpaceIndex>();
  return (conversation, { text }) => {
    let index = indexes.get(conversation.name);
    if (index === undefined) indexes.set(conversation.name, (index = indexOf(conversation, tuning, withTags, vectors)));
    const embedding = asked === 'text' ? undefined : vectorOf(vectors, text);
    const cue = { ...(asked !== 'vector' && { text }), ...(embedding && { embedding }) };
    if (reranker === undefined) return index.recall(cue, { limit: cutOff }).hits.map((hit) => hit.id);
    const hits = index.recall(cue, { limit: rerankLimits.wanted }).hits.map((hit) => ({
      ...hit,
      memory: { ...conversation.turns.find(({ id }) => id === hit.id)!, space: spaceOf(conversation) },
    }));
    return reranker
      .relevance(text, textsToRerank(hits, rerankerHits))
      .then((relevances) => reranked(hits, relevances).map((hit) => hit.id));
  };
}

const spaceOf = ({ name }: Conversation): SpaceId => parseSpaceId(`locomo-${name}`);

function indexOf(
  conversation: Conversation,
  tuning: RecallTuning,
  withTags: boolean,
  vectors: Vectors | undefined,
): SpaceIndex {
  const index = new SpaceIndex(tuning);
  const space = spaceOf(conversation);
  for (const { id, content, tags, whenMs } of conversation.turns) {
    const embedding = vectorOf(vectors, content);
    index.add({
      id: parseMemoryId(id),
      space,
      content,
      tags: withTags ? tags : [],
      confidence: 0.7,
      whenMs,
      storedAtMs: whenMs,
      ...(embedding && { embedding }),
    });
  }
  return index;
}

/** Each step enables one more part, so the difference between two lines is the effect of that part. */
export const ablation: readonly {
  readonly name: string;
  readonly tuning: RecallTuning;
  readonly withTags?: boolean;
}[] = (() => {
  const off = {
    relatedShare: 0,
    neighbourWeight: 0,
    timeWeight: 0,
    otherTagsShare: 1,
    undatedShare: 1,
    questionShare: 1,
  };
  const { relatedShare: _r, ...related } = off;
  const { neighbourWeight: _n, ...neighbours } = related;
  const { timeWeight: _t, ...dates } = neighbours;
  const { otherTagsShare: _o, ...tags } = dates;
  return [
    { name: 'English analysis, textbook k1 and b', tuning: { ...off, k1: 1.2, b: 0.75 }, withTags: false },
    { name: '+ k1 and b for short texts', tuning: off, withTags: false },
    { name: '+ words of tags', tuning: off },
    { name: '+ related words', tuning: related },
    { name: '+ neighbours in time', tuning: neighbours },
    { name: '+ dates named by the question', tuning: dates },
    { name: '+ tags named by the question', tuning: tags },
    { name: '+ reports told from questions and comments (all)', tuning: {} },
  ];
})();
