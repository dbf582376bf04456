/** What each `min_confidence` costs in answers, and what it removes. */
import { table } from '../locomo/report.js';
import type { RetrievalSet, SetMemory } from './sets.js';

export const thresholds = [0, 0.05, 0.1, 0.15, 0.2, 0.25, 0.3];

/** The ids of the first hits that have at least this confidence. */
export type Recall = (cue: string, minConfidence: number) => Promise<readonly string[]>;

export interface ThresholdCost {
  readonly minConfidence: number;
  /** The share of the questions that have an answer among their hits without a threshold, and none with this one. */
  readonly answersLost: number;
  /** The share by which the hits that are no answer become fewer. */
  readonly otherHitsRemoved: number;
}

export async function thresholdCosts(
  set: RetrievalSet,
  index: (memories: readonly SetMemory[]) => Promise<Recall>,
): Promise<ThresholdCost[]> {
  const tallies = thresholds.map((minConfidence) => ({ minConfidence, lost: 0, others: 0 }));
  let answered = 0;
  for (const [space, memories] of set.spaces) {
    const recall = await index(memories);
    for (const { text, evidence } of set.questions.filter((question) => question.space === space)) {
      const isAnswer = (id: string): boolean => evidence.includes(id);
      const rankings = await Promise.all(thresholds.map((minConfidence) => recall(text, minConfidence)));
      const isAnswered = rankings[0]!.some(isAnswer);
      if (isAnswered) answered += 1;
      for (const [at, hits] of rankings.entries()) {
        if (isAnswered && !hits.some(isAnswer)) tallies[at]!.lost += 1;
        tallies[at]!.others += hits.filter((id) => !isAnswer(id)).length;
      }
    }
  }
  const allOthers = tallies[0]!.others;
  return tallies.map(({ minConfidence, lost, others }) => ({
    minConfidence,
    answersLost: lost / Math.max(1, answered),
    otherHitsRemoved: (allOthers - others) / Math.max(1, allOthers),
  }));
}

/** Every set has the same weight in the means. */
export function renderThresholds(bySet: Readonly<Record<string, readonly ThresholdCost[]>>): string {
  const percent = (share: number): string => `${(100 * share).toFixed(1)} %`;
  const rows = thresholds.map((minConfidence, at) => {
    const costs = Object.entries(bySet).map(([name, all]) => ({ name, ...all[at]! }));
    const mean = (of: keyof ThresholdCost): string =>
      percent(costs.reduce((sum, cost) => sum + cost[of], 0) / costs.length);
    const worst = costs.reduce((a, b) => (b.answersLost > a.answersLost ? b : a));
    const inWorst = worst.answersLost > 0 ? `${percent(worst.answersLost)} (${worst.name})` : '';
    return [`${minConfidence}`, mean('otherHitsRemoved'), mean('answersLost'), inWorst];
  });
  return table(['min_confidence', 'other hits removed', 'answers lost', 'in the worst set'], rows.slice(1)).join('\n');
}
