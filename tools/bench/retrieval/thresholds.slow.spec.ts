import { expect, test } from 'vitest';
import { parseSet } from './sets.js';
import { thresholdCosts } from './thresholds.js';

test('a threshold costs only the answers that are found without it', async () => {
  const confidences: Record<string, Record<string, number>> = {
    strong: { answer: 0.5, other: 0.07 },
    weak: { answer: 0.12 },
    missed: { other: 0.4 },
  };
  const set = parseSet('notes', {
    memories: ['answer', 'other'].map((id) => ({ id, content: id })),
    questions: Object.keys(confidences).map((q) => ({ q, evidence: ['answer'] })),
  });
  const costs = await thresholdCosts(
    set,
    async () => async (cue, least) => Object.keys(confidences[cue]!).filter((id) => confidences[cue]![id]! >= least),
  );
  expect(costs.slice(1, 4)).toEqual([
    { minConfidence: 0.05, answersLost: 0, otherHitsRemoved: 0 },
    { minConfidence: 0.1, answersLost: 0, otherHitsRemoved: 0.5 },
    { minConfidence: 0.15, answersLost: 0.5, otherHitsRemoved: 0.5 },
  ]);
});
