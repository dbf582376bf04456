import { EngramClient } from '@engram/client';
import { expect, test } from 'vitest';

/** Of three pages with one memory each, a replica answers for the second. */
const client = new EngramClient({
  url: 'http://node.invalid',
  fetch: async (url) => {
    const page = Number(new URL(url).searchParams.get('cursor'));
    const time = '2026-01-01T00:00:00Z';
    const memory = { id: `m${page}`, memory_space: 'default', content: 'tea', tags: [], when: time, stored_at: time };
    const headers = {
      ...(page < 2 && { link: `</api/v1/memory?cursor=${page + 1}>; rel="next"` }),
      ...(page === 1 && { 'x-engram-partial': 'the primary cannot be reached' }),
    };
    return Response.json([memory], { headers });
  },
});

async function read(options: Parameters<EngramClient['all']>[0], seen: string[] = []): Promise<string[]> {
  for await (const { id } of client.all(options)) seen.push(id);
  return seen;
}

test('all() reports a partial page before its memories, and goes on', async () => {
  const seen: string[] = [];
  expect(await read({ onPartial: () => seen.push('partial') }, seen)).toEqual(['m0', 'partial', 'm1', 'm2']);
  expect(await read({})).toEqual(['m0', 'm1', 'm2']);
});

test('an error of onPartial ends the list', async () => {
  await expect(read({ onPartial: () => Promise.reject(new Error('incomplete')) })).rejects.toThrow('incomplete');
});

test('an onPartial that is no function is refused before a page needs it', async () => {
  await expect(client.all({ onPartial: true as never }).next()).rejects.toThrow(/onPartial.* must be a function/);
});
