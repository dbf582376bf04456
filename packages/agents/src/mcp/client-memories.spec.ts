import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders } from 'node:http';
import { expect, onTestFinished, test } from 'vitest';
import { clientMemories } from './client-memories.js';

test.each([
  ['node:http', {}, undefined],
  ['a given fetch', { fetch }, 'cors'],
])('an agent names its view, and the idempotency key of a correction, over %s', async (_, options, fetchMode) => {
  const received: IncomingHttpHeaders[] = [];
  const server = createServer((request, response) => {
    received.push(request.headers);
    response.writeHead(403).end(JSON.stringify({ error: { code: 'forbidden', message: 'no', hint: 'None.' } }));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close().closeAllConnections());
  const memories = clientMemories({ url: `http://127.0.0.1:${server.address().port}`, key: 'k', ...options });

  await expect(memories.remember('tea', { idempotencyKey: 'once' })).rejects.toThrow();
  await expect(memories.get('tea')).rejects.toThrow();
  const names = ['authorization', 'x-engram-owners', 'idempotency-key', 'sec-fetch-mode'];
  expect(received.map((headers) => names.map((name) => headers[name]))).toEqual([
    ['Bearer k', 'own', 'once', fetchMode],
    ['Bearer k', 'own', undefined, fetchMode],
  ]);
});
