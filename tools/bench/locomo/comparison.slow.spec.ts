import { expect, test } from 'vitest';
import { byWords, comparisonOf } from './comparison.js';
import type { Conversation } from './dataset.js';

const conversation = (name: string, text: string): Conversation => ({
  name,
  turns: ['Who painted the boats?', 'That was Ada.'].map((content, at) => ({
    id: `D1-${at}`,
    content,
    tags: [],
    whenMs: at,
  })),
  questions: [{ text, category: 4, evidence: ['D1-1'] }],
  unanswerable: 0,
});

test('the second baseline knows stems and the previous turn, and conversations that chose the models are not held out', async () => {
  const conversations = [conversation('kitchen', 'painting a boat'), conversation('field', 'zebra')];
  const lines = (await comparisonOf([{ name: 'few', conversations }], byWords().slice(0, 2))).split('\n');
  expect(lines.slice(0, 3).map((line) => line.split(/ {2,}/))).toEqual([
    ['evidence@10', 'few (2)', 'held out (1)', 'hit@1'],
    ['plain BM25', '0.000', '0.000', '0.000'],
    ['BM25 with stems and the previous turn', '0.500', '0.000', '0.000'],
  ]);
});
