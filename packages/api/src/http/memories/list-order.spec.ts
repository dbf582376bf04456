import { EngramClient } from '@engram/client';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { httpNode, type HttpNode } from '../../../test/http-node.js';
import { quickFetch } from '../../../test/quick-tier.js';

let node: HttpNode;
let url: string;
let client: EngramClient;
/** Oldest first. The ids have the greatest length, and are in another order. */
const ids = Array.from({ length: 60 }, (_, at) => `${99 - (at >> 1)}-${at & 1}`.padEnd(128, 'x'));

beforeAll(async () => {
  node = await httpNode();
  url = await node.server.listen({ host: '127.0.0.1', port: 0 });
  client = new EngramClient({ url, fetch: quickFetch });
  // So long that a page ends early: that of the store at its bytes, and that of the tool at its characters.
  // In the quick tier only the latter does.
  const content = 'tea'.padEnd(process.env['TEST_TIER'] === 'quick' ? 600 : 80_000, '.');
  await Promise.all(ids.map((id, at) => client.remember(content, { id, whenMs: (at >> 1) - 20, tags: ['tea'] })));
});
afterAll(() => node.close());

const orders = [
  ['oldest', ids],
  ['newest', ids.toReversed()],
] as const;

test.each(orders)('the client pages through a list with the %s first', async (order, expected) => {
  const found: string[] = [];
  for await (const { id } of client.all({ order, tag: 'tea' })) found.push(id);
  expect(found).toEqual(expected);
});

test.each(orders)('an agent pages through a list with the %s first', async (order, expected) => {
  const found: string[] = [];
  let cursor: string | undefined;
  do {
    const params = { name: 'list_memories', arguments: { order, cursor, limit: 100 } };
    const response = await quickFetch(`${url}/mcp`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', accept: 'application/json, text/event-stream' },
      body: JSON.stringify({ jsonrpc: '2.0', id: 1, method: 'tools/call', params }),
    });
    const page = JSON.parse(/\{.*\}/.exec(await response.text())![0]).result.structuredContent;
    found.push(...page.memories.map(({ id }) => id));
    cursor = page.next;
  } while (cursor !== undefined);
  expect(found).toEqual(expected);
});

test('the link to the next page keeps the order', async () => {
  const { headers } = await node.server.inject('/api/v1/memory?order=newest&limit=1');
  const next = await node.server.inject(/<(.*)>/.exec(headers.link)![1]!);
  expect(next.json()[0].id).toBe(ids.at(-2));
});

test.each([{ order: 'latest' }, { order: 'newest', after: 'tea' }, { after: 'tea@1' }])(
  'a list refuses %o',
  (options) => expect(client.list(options)).rejects.toMatchObject({ code: 'invalid_argument' }),
);
