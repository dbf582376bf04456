import { cutOff } from '../locomo/measure.js';
import type { RetrievalSet, SetMemory } from './sets.js';

/** The memories of one space, ready to be searched. */
export interface Index {
  /** The ids of the best `cutOff` memories, best first. */
  search(cue: string): readonly string[] | Promise<readonly string[]>;
  close?(): void;
}

/** Engram or a peer. */
export interface System {
  readonly name: string;
  index(memories: readonly SetMemory[], language: string): Index | Promise<Index>;
}

export interface Score {
  readonly ndcgAt10: number;
  readonly recallAt10: number;
}

/** The score of every question of a set, in the order of its file. */
export async function scoreSet(set: RetrievalSet, system: System): Promise<Score[]> {
  const scores: Score[] = [];
  for (const [space, memories] of set.spaces) {
    const index = await system.index(memories, set.language);
    try {
      for (const [at, question] of set.questions.entries())
        if (question.space === space) scores[at] = scoreOf(question.evidence, await index.search(question.text));
    } finally {
      index.close?.();
    }
  }
  return scores;
}

/** All evidence has the same gain. The ideal ranking has as much of it first as fits into the cut-off. */
export function scoreOf(evidence: readonly string[], ranking: readonly string[]): Score {
  const ranks = evidence.map((id) => ranking.indexOf(id)).filter((rank) => rank !== -1 && rank < cutOff);
  const gainOf = (at: readonly number[]): number => at.reduce((sum, rank) => sum + 1 / Math.log2(rank + 2), 0);
  return {
    ndcgAt10: gainOf(ranks) / gainOf([...evidence.slice(0, cutOff).keys()]),
    recallAt10: ranks.length / evidence.length,
  };
}
