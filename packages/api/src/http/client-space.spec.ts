import { EngramClient } from '@engram/client';
import { expect, test } from 'vitest';

test.each(['forget', 'get', 'history'] as const)('%s of the client asks no space but the named one', async (call) => {
  const asked: (string | null)[] = [];
  const client = new EngramClient({
    space: 'own',
    fetch: async (url) => {
      asked.push(new URL(url).searchParams.get('space'));
      return Response.json({ memories: [] });
    },
  });
  for (const where of ['travel', { spce: 'travel' }, { spaceId: 'travel' }])
    await expect(client[call]('a', where as never)).rejects.toMatchObject({ code: 'invalid_options' });
  const memory = { id: 'a', space: 'travel', path: '/notes.md' };
  for (const where of [0, 'a', 'own', { traceId: 't' }, memory, { memory }]) await client[call]('a', where as never);
  expect(asked).toEqual(['own', 'own', 'own', 'own', 'travel', 'travel']);
});
