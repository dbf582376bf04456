import { expect, test } from 'vitest';
import { scoreOf } from './score.js';

const ids = [...'abcdefghijkl'];

test('evidence counts less further down, and not at all below the tenth place', () => {
  expect(scoreOf(['a'], ids)).toEqual({ ndcgAt10: 1, recallAt10: 1 });
  expect(scoreOf(['c'], ids)).toEqual({ ndcgAt10: 0.5, recallAt10: 1 });
  expect(scoreOf(['k', 'z'], ids)).toEqual({ ndcgAt10: 0, recallAt10: 0 });
  expect(scoreOf(['z', 'c'], ids)).toEqual({ ndcgAt10: 0.5 / (1 + 1 / Math.log2(3)), recallAt10: 0.5 });
});

test('ten right answers are ideal even if there is more evidence', () => {
  expect(scoreOf(ids, ids)).toEqual({ ndcgAt10: 1, recallAt10: 10 / 12 });
});
