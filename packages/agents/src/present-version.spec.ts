import { expect, test } from 'vitest';
import { correctPresentVersion } from './present-version.js';

const memory = { id: 'pool', content: 'The pool has 10 connections', tags: [], whenMs: 1, storedAtMs: 1 };

test.each([false, true])(
  'a correction is stored only if the search for later versions is whole: %s',
  async (isWhole) => {
    const reads = { get: async () => memory, search: async () => ({ memories: [], partial: !isWhole }) };
    const outcome = await correctPresentVersion(reads, memory.id, {
      draftFor: () => ({ content: 'The pool has 20 connections' }),
      write: async () => 'stored',
    }).catch(({ code, retryable }) => [code, retryable]);
    expect(outcome).toEqual(isWhole ? 'stored' : ['unavailable', true]);
  },
);
