/** A real server whose queues are held still on a clock of their own. */
import { EventEmitter, once } from 'node:events';
import { request } from 'node:http';
import { setImmediate } from 'node:timers/promises';
import { RequestQueues } from '@engram/engine/internal/node';
import { ManualClock } from '@engram/kernel';
import { expect, onTestFinished, test, vi } from 'vitest';
import { httpNode } from '../../test/http-node.js';
import { acceptFirst } from './accept-first.js';
import { quickFetch } from '../../test/quick-tier.js';
import { likelySpace } from './short-path/refusal.js';

const headers = { 'content-type': 'application/json', 'x-request-id': 'a"b' };

test('an overloaded node refuses alike on both paths, answers probes and other spaces, and drops what nobody waits for', async () => {
  const clock = new ManualClock();
  const queues = new RequestQueues(clock, { requestsLeast: 3, runMs: 10, waitMs: 100, stalledMs: 10 });
  const resume = queues.yield();
  queues.yield = () => () => undefined;
  const { server, engine, close } = await httpNode({}, {}, () => ({ queues }));
  onTestFinished(close);
  const url = await server.listen({ host: '127.0.0.1', port: 0 });
  const post = (path, body) =>
    quickFetch(`${url}/api/v1/${path}`, { method: 'POST', headers, body: JSON.stringify(body) });
  const whenWaiting = (count) =>
    expect.poll(() => queues.status()[0].waiting, { timeout: 60_000, interval: 5 }).toBe(count);

  const connected = once(server.server, 'connection');
  const leaving = request(`${url}/api/v1/memory`, { method: 'POST', headers }).on('error', () => undefined);
  leaving.end('{"content":"left"}');
  const [socket] = await connected;
  const patient = [post('memory', { content: 'one' }), post('memory', { content: 'two' })];
  await whenWaiting(3);
  leaving.destroy();
  await once(socket, 'close');
  clock.advance(150);

  const short = await post('memory/batch', [{ content: 'refused' }]);
  const ordinary = await server.inject({
    method: 'POST',
    url: '/api/v1/memory/batch',
    headers,
    payload: [{ content: 'refused' }],
  });
  expect([short.status, short.headers.get('retry-after'), await short.text()]).toEqual([429, '1', ordinary.body]);
  expect(ordinary.json().error).toMatchObject({ code: 'overloaded', retry_after_ms: 500, request_id: 'a"b' });
  expect((await quickFetch(`${url}/livez`)).status).toBe(200);
  patient.push(post('memory', { content: 'quiet', memory_space: 'other' }));
  await whenWaiting(4);
  const metrics = await (await quickFetch(`${url}/metrics`)).text();
  expect(metrics).toContain('engram_queue_delay_seconds{lane="write"} 0.15');
  expect(metrics).toContain('{operation="store_batch",error_type="overloaded"} 2');

  resume();
  clock.advance(100);
  expect((await Promise.all(patient)).map(({ status }) => status)).toEqual([201, 201, 201]);
  expect(
    engine
      .list('default', { limit: 9 })
      .memories.map(({ content }) => content)
      .sort(),
  ).toEqual(['one', 'two']);
});

test('an MCP call waits in the queue of the space that it names @slow', async () => {
  const queues = new RequestQueues(new ManualClock());
  const admit = vi.spyOn(queues, 'admit');
  const { server, close } = await httpNode({}, {}, () => ({ queues }));
  onTestFinished(close);
  for (const given of [{ space: 'named' }, '{"space":"quoted"}', { space: '' }, null]) {
    const payload = { jsonrpc: '2.0', id: 1, method: 'tools/call', params: { name: 'recall', arguments: given } };
    await server.inject({ method: 'POST', url: '/mcp?space=usual', headers, payload });
  }
  expect(admit.mock.calls.map(([, { space }]) => space)).toEqual(['named', 'quoted', 'usual', 'usual']);
});

test('requests yield only while every turn of the event loop accepts a connection', async () => {
  const [server, resume] = [new EventEmitter(), vi.fn()];
  const queues = { yield: vi.fn(() => resume) };
  acceptFirst(server, queues);
  const turns = async (pattern) => {
    for (const turn of pattern) await setImmediate(turn === 'c' && server.emit('connection'));
    return [queues.yield.mock.calls.length, resume.mock.calls.length];
  };
  expect(await turns('c.cc.c.')).toEqual([0, 0]);
  expect(await turns('ccccc')).toEqual([1, 0]);
  expect(await turns('.')).toEqual([1, 1]);
});

test.each([
  ['header', { 'x-memory-space': 'header' }, '/?space=query', '{"memory_space":"body"}'],
  ['query', {}, '/?ack=all&space=query&a=b', '{"memory_space":"body"}'],
  ['body', {}, '/?myspace=other', '{"memory_space": "body"}'],
  ['first', {}, '/', '{"spaces": ["first", "second"]}'],
  ['default', {}, '/', '{"content":"tea"}'],
])('a request that is not parsed yet is judged by the space %s', (space, given, url, body) => {
  expect(likelySpace({ headers: given, url }, Buffer.from(body))).toBe(space);
});
