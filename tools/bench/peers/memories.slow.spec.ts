import { expect, test } from 'vitest';
import { createCorpus } from '../corpus.js';
import { MEMORY_BYTES, memoryOfFixedSize } from './memories.js';

test('memories have the same size, however long their texts are', () => {
  const corpus = createCorpus(100, '1');
  const sizes = Array.from({ length: 50 }, (_, at) => memoryOfFixedSize(corpus, at, `space-${at}`).length);
  expect(new Set(sizes)).toEqual(new Set([MEMORY_BYTES]));
});

test('a memory keeps its space and its tags', () => {
  const corpus = createCorpus(100, '1');
  expect(JSON.parse(memoryOfFixedSize(corpus, 7, 'harbour'))).toMatchObject({
    memory_space: 'harbour',
    tags: corpus.memory(7).tags,
  });
});
