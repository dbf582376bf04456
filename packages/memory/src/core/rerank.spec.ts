import { parseSpaceId } from '@engram/kernel';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { reranked, rerankLimits, textsToRerank } from './rerank.js';

const hit = (content: string, score: number, minute = 0, space = 'notes') => ({
  memory: { space: parseSpaceId(space), content, whenMs: minute * 60_000 },
  score,
  confidence: 0.5,
  parts: { lexical: score, vector: 0, neighbours: 0, time: 0, recency: 0 },
});

test('the model decides between similar scores, and does not overturn a clear lead', () => {
  const order = (relevances: number[]) =>
    reranked([hit('clear', 0.8), hit('close', 0.4), hit('closer', 0.35)], relevances).map(
      ({ memory }) => memory.content,
    );
  expect(order([-5, -5, 5])).toEqual(['clear', 'closer', 'close']);
  expect(order([0, 0, 0])).toEqual(['clear', 'close', 'closer']);
});

test('a hit is read after the one that came shortly before it in its space', () => {
  const hits = [
    hit('At nine.', 0.5, 3),
    hit('When does it leave?', 0.4, 1),
    hit('Elsewhere.', 0.3, 2, 'other'),
    hit('Much later.', 0.2, 60),
    hit('Hello.', 0.1, 0),
  ];
  expect(textsToRerank(hits)).toEqual([
    'When does it leave? At nine.',
    'Hello. When does it leave?',
    'Elsewhere.',
    'Much later.',
    'Hello.',
  ]);
});

test('a model that reads fewer hits still gets what came before them', () => {
  expect(textsToRerank([hit('At nine.', 0.5, 3), hit('When?', 0.4, 1)], 1)).toEqual(['When? At nine.']);
});

test('whatever the model says, scores fall within [0,1], are the sum of their parts, and unread hits stay last', () => {
  const pairs = fc.array(fc.tuple(fc.double({ min: 0, max: 1, noNaN: true }), fc.double()), {
    maxLength: 40,
    size: 'max',
  });
  fc.assert(
    fc.property(pairs, (given) => {
      const hits = given.sort(([a], [b]) => b - a).map(([score], at) => hit(`${at}`, score));
      const after = reranked(
        hits,
        textsToRerank(hits).map((_, at) => given[at]![1]),
      );
      for (const [at, { score, parts, confidence }] of after.entries()) {
        expect(score).toBeLessThanOrEqual(after[at - 1]?.score ?? 1);
        expect(Object.values(parts).reduce((sum, part) => sum + part)).toBe(score);
        expect(Math.min(...Object.values(parts))).toBeGreaterThanOrEqual(0);
        expect(confidence).toBe(0.5);
      }
      const unread = (all: typeof hits) => all.slice(rerankLimits.read).map(({ memory }) => memory);
      expect(unread(after)).toEqual(unread(hits));
    }),
  );
});
