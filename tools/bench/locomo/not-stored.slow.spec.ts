import { expect, test } from 'vitest';
import type { Conversation } from './dataset.js';
import { recallInProcess } from './in-process.js';
import { notStoredOf } from './not-stored.js';

/** Its texts are a day apart, and the first is the evidence. */
const conversation = (name: string, text: string, ...contents: string[]): Conversation => ({
  name,
  turns: contents.map((content, at) => ({ id: `D1-${at}`, content, tags: [], whenMs: at * 86_400_000 })),
  questions: [{ text, category: 4, evidence: ['D1-0'] }],
  unanswerable: 0,
});

test('each question is also asked of the next conversation, and of its own without the evidence', async () => {
  const conversations = [
    conversation('one', 'zebra', 'zebra', 'piano'),
    // Without its evidence, this one has a better match than either has with it. So half of the pairs are in the wrong order.
    conversation('two', 'kettle', 'kettle', 'kettle kettle kettle'),
  ];
  const report = await notStoredOf([{ name: 'few', conversations }], [{ name: 'words', recall: recallInProcess() }]);
  expect(report.split('\n')[1]!.split(/ +/)).toEqual(['words', '1.000', '0.500', '1.000']);
});
