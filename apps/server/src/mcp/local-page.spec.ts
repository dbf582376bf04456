/** With a node that is replaced by a record of its requests. `tools/process/page.spec.ts` has a real node and a browser. */
import { once } from 'node:events';
import { request, type IncomingMessage } from 'node:http';
import type { Fetch } from '@engram/client';
import { beforeEach, expect, test } from 'vitest';
import { servePage } from './local-page.js';

let asked: string[];
let isGone: boolean;
let origin: string;
let withToken: Record<string, string>;
beforeEach(async () => {
  [asked, isGone] = [[], false];
  const noting =
    (how: string): Fetch =>
    async (url, { method, headers, body }) => {
      if (isGone) throw new Error('connect ECONNREFUSED');
      asked.push(`${how}: ${method} ${url} ${Object.keys(headers!).join()} ${String(body ?? '')}`.trim());
      return new Response('answer', { status: 201 });
    };
  const page = await servePage({ fetch: noting('key'), fetchWithoutKey: noting('no key') });
  const url = new URL(page.url);
  [origin, withToken] = [url.origin, { authorization: `Bearer ${url.hash.slice('#key='.length)}` }];
  return page.close;
});

test('only a request with the token gets the key of the node', async () => {
  const stored = await fetch(`${origin}/api/v1/memory?a=1`, { method: 'POST', headers: withToken, body: 'text' });
  expect([stored.status, await stored.text()]).toEqual([201, 'answer']);
  await fetch(`${origin}/api/v1/spaces`, { headers: { authorization: 'Bearer page_0' } });
  expect((await fetch(`${origin}/api/v1/shutdown`, { method: 'POST' })).status).toBe(401);
  expect(asked).toEqual([
    'key: POST http://node/api/v1/memory?a=1 accept,content-type text',
    'no key: GET http://node/api/v1/spaces accept',
  ]);
});

test('a request for another host, and one that is too long, do not reach the node', async () => {
  const foreign = request(origin, { headers: { ...withToken, host: 'evil.example' } }).end();
  expect(((await once(foreign, 'response')) as [IncomingMessage])[0].resume().statusCode).toBe(403);
  const body = Buffer.alloc(4 * 1_048_576 + 1);
  expect((await fetch(origin, { method: 'POST', headers: withToken, body })).status).toBe(413);
  expect(asked).toEqual([]);
});

test('while the node is gone, the page is told to try again', async () => {
  isGone = true;
  const answer = await fetch(origin, { headers: withToken });
  expect([answer.status, await answer.json()]).toMatchObject([503, { error: { retryable: true } }]);
});
