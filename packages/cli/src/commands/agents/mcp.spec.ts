import { expect, test } from 'vitest';
import { nodeSettings } from './mcp.js';

test('the node of agents gets the two variables of the reranker, and no other', async () => {
  const both = { ENGRAM_MEMORY_RERANKER_HITS: '30', ENGRAM_MEMORY_RERANKER_TIMEOUT_MS: '5000' };
  expect(await nodeSettings({ ...both, ENGRAM_SERVER_AUTH_MODE: 'none' })).toEqual(both);
});

test.each(['ENGRAM_MEMORY_RERANKER_HITS', 'ENGRAM_MEMORY_RERANKER_TIMEOUT_MS'])(
  'a wrong value of %s is refused with its name',
  (name) => expect(nodeSettings({ [name]: 'many' })).rejects.toThrow(name),
);
