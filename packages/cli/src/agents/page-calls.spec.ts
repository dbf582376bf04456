/** Holds what `engram page` passes on to the calls in the sources of the page. */
import { readdirSync, readFileSync } from 'node:fs';
import { httpNode } from '@engram/api/test/http-node';
import { EngramClient } from '@engram/client';
import { expect, onTestFinished, test } from 'vitest';
import { servePage } from './local-page.js';
import { documentedPaths, quickFetch } from '@engram/api/test/quick-tier';

const folder = new URL('../../../api/page/', import.meta.url);
// The playground has a server of its own, and `node.ts` defines the calls.
const sources = readdirSync(folder)
  .filter((name) => /^\w.*\.tsx?$/.test(name) && !['playground.tsx', 'node.ts'].includes(name))
  .map((name) => readFileSync(new URL(name, folder), 'utf8'))
  .join('\n');
const inSources = (pattern: RegExp): string[] => [...sources.matchAll(pattern)].map(([all, part]) => part ?? all);
const askedPaths = inSources(/\bask(?:<.*?>)?\(\s*['`](\/[^'`?]*)/g).map((path) => path.replace(/\$\{.*?\}/g, 'name'));

const clientCalls: Record<string, (client: EngramClient) => Promise<unknown>> = {
  // Stores that overlap, such as those of quick clicks on Pin, are sent as a batch.
  remember: async (client) => {
    await client.remember('tea', { id: 'name' });
    await Promise.all(Array.from({ length: 20 }, () => client.remember('tea')));
  },
  recall: (client) => client.recall('tea'),
  get: (client) => client.get('name'),
  history: (client) => client.history('name'),
  list: (client) => client.list(),
  spaces: (client) => client.spaces(),
  forget: (client) => client.forget('name'),
  forgetMatching: (client) => client.forgetMatching({ tag: 'tea' }, { confirm: true }),
  deleteSpace: (client) => client.deleteSpace('name'),
};

test('the page makes no call that these tests overlook', () => {
  const methods = inSources(/\b(?:node|memory)\s*\.(\w+)\(/g).filter((name) => name in EngramClient.prototype);
  // Only a cluster has events, and the node of agents runs alone.
  expect(new Set(methods)).toEqual(new Set([...Object.keys(clientCalls), 'events']));
  expect(inSources(/\bask(?:<.*?>)?\((?!\))/g)).toHaveLength(askedPaths.length);
  expect(inSources(/\bfetch\(|\bmethod:|\bEngramClient\b|\b(?:memory|ask) as (?!node\b)\w+/g)).toEqual([]);
});

test('the token allows the routes that the page calls, and no other', async () => {
  const node = await httpNode();
  onTestFinished(() => node.close());
  const nodeUrl = await node.server.listen({ host: '127.0.0.1', port: 0 });
  const needed = new Set(askedPaths.map((path) => `GET ${path}`));
  const client = new EngramClient({
    url: nodeUrl,
    space: 'name',
    fetch: (url, init) => (needed.add(`${init.method} ${new URL(url).pathname}`), quickFetch(url, init)),
  });
  for (const call of Object.values(clientCalls)) await call(client);

  const allowed = new Set<string>();
  const page = await servePage(async (url, { method }) => {
    allowed.add(`${method} ${new URL(url).pathname}`);
    return new Response();
  });
  onTestFinished(page.close);
  const { origin, hash } = new URL(page.url);
  const headers = { authorization: `Bearer ${hash.slice('#key='.length)}` };
  for (const [path, methods] of Object.entries(documentedPaths()).filter(([each]) => each !== '/'))
    for (const method of Object.keys(methods))
      await (
        await quickFetch(origin + path.replace(/\{.*?\}/g, 'name'), { method: method.toUpperCase(), headers })
      ).text();
  expect([...allowed].sort()).toEqual([...needed].sort());
});
