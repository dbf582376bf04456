/** With a node that is replaced by a record of its requests. `tools/e2e/process/page.spec.ts` has a real node and a browser. */
import { once } from 'node:events';
import { request, type IncomingMessage } from 'node:http';
import { connect } from 'node:net';
import { beforeEach, expect, test } from 'vitest';
import { servePage } from './local-page.js';

let asked: string[];
let isGone: boolean;
let origin: string;
let withToken: Record<string, string>;
beforeEach(async () => {
  [asked, isGone] = [[], false];
  const page = await servePage(async (url, { method, body }) => {
    if (isGone) throw new Error('connect ECONNREFUSED');
    asked.push(`${method} ${url} ${String(body ?? '')}`.trim());
    return new Response('answer', { status: 201 });
  });
  const url = new URL(page.url);
  [origin, withToken] = [url.origin, { authorization: `Bearer ${url.hash.slice('#key='.length)}` }];
  return page.close;
});

test('everybody gets the files of the page, and only the token gets memories', async () => {
  const stored = await fetch(`${origin}/api/v1/memory?a=1`, { method: 'POST', headers: withToken, body: 'text' });
  expect([stored.status, await stored.text()]).toEqual([201, 'answer']);
  await fetch(`${origin}/page.js`);
  expect((await fetch(`${origin}/api/v1/spaces`, { headers: { authorization: 'Bearer page_0' } })).status).toBe(401);
  expect((await fetch(`${origin}/api/v1/memory/a`, { method: 'DELETE' })).status).toBe(401);
  expect(asked).toEqual(['POST http://node/api/v1/memory?a=1 text', 'GET http://node/page.js']);
});

test.each(['POST /api/v1/keys', 'POST /api/v1/shutdown', 'GET /docs', 'DELETE /api/v1/memory/%2e%2e/keys/a', 'GET //'])(
  'the token does not allow what the page never asks: %s',
  async (route) => {
    const [method, path] = route.split(' ');
    const asking = request(origin, { method, path, headers: withToken }).end();
    expect(((await once(asking, 'response')) as [IncomingMessage])[0].resume().statusCode).toBe(403);
    expect(asked).toEqual([]);
  },
);

test('a connection that asks without waiting for the answers is ended', async () => {
  const { host, port } = new URL(origin);
  const socket = connect(Number(port), '127.0.0.1').on('error', () => undefined);
  socket.resume().write(`GET /page.js HTTP/1.1\r\nhost: ${host}\r\n\r\n`.repeat(500));
  await new Promise((closed) => socket.once('close', closed));
  expect(asked).toHaveLength(1);
});

test('a request for another host, and one that is too long, do not reach the node', async () => {
  const foreign = request(origin, { headers: { ...withToken, host: 'evil.example' } }).end();
  expect(((await once(foreign, 'response')) as [IncomingMessage])[0].resume().statusCode).toBe(403);
  const body = Buffer.alloc(4 * 1_048_576 + 1);
  expect((await fetch(`${origin}/api/v1/memory`, { method: 'POST', headers: withToken, body })).status).toBe(413);
  expect(asked).toEqual([]);
});

test('while the node is gone, the page is told to try again', async () => {
  isGone = true;
  const answer = await fetch(origin, { headers: withToken });
  expect([answer.status, await answer.json()]).toMatchObject([503, { error: { retryable: true } }]);
});
