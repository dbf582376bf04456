import { expect, test } from 'vitest';
import { memoryWith, someSpace } from '../../../test/memory-fixtures.js';
import { ScoredMemories } from './scored-memories.js';

test('up to 64 memories of up to 32 KiB are kept, each for one taker in its own space', () => {
  const scored = new ScoredMemories();
  scored.note(memoryWith('large', 'tea'), 32_769);
  for (let at = 1; at <= 65; at++) scored.note(memoryWith(`m${at}`, 'tea'), 32_768);
  expect(scored.take('other', 'm64')).toBeUndefined();
  expect(scored.take(someSpace, 'm64')).toEqual({ memory: memoryWith('m64', 'tea'), recordBytes: 32_768 });
  expect(['large', 'm64', 'm65'].filter((id) => scored.take(someSpace, id))).toEqual([]);
  scored.clear();
  expect(scored.take(someSpace, 'm1')).toBeUndefined();
});
