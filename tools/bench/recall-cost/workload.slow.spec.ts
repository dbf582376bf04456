import { expect, test } from 'vitest';
import { createCorpus } from '../corpus.js';
import { cueKinds, proseCorpus } from './workload.js';

const generated = createCorpus(100, '1');

test('memories of prose are runs of its words, and a cue has words of its memory', () => {
  const text = Array.from({ length: 1_000 }, (_, at) => `word${at}`).join(' ');
  const corpus = proseCorpus(text, 100, generated);
  const cue = corpus.cue(0);
  const { content } = corpus.memory(cue.memory);
  expect(text).toContain(content);
  expect(content.split(' ')).toEqual(expect.arrayContaining(cue.text.match(/word\d+/g)!));
  expect(() => proseCorpus('too short', 100, generated)).toThrow('the text has 2 words');
});

test('each kind of cue differs from the ordinary one as its name says', () => {
  const { ordinary, unknown, misspelt, long } = cueKinds(generated);
  expect(unknown(0).replace(/^[a-z]{8} /, '')).toBe(ordinary(0));
  expect(misspelt(0)).not.toBe(ordinary(0));
  expect([...misspelt(0)].sort()).toEqual([...ordinary(0)].sort());
  expect(long(0)).toHaveLength(3_000);
});
