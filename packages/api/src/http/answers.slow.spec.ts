/** Clients that request much and read nothing, or announce much and send little, over real sockets. */
import { connect, type AddressInfo, type Socket } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { httpNode, type HttpNode } from '../../test/http-node.js';

const MiB = 1_048_576;
/** 2 MiB each, and more of them than the buffers of the operating system can hold. */
const many = 40;
const lists = 'GET /api/v1/memory?space=large HTTP/1.1\r\nHost: localhost\r\n\r\n'.repeat(many);
let node: HttpNode;
const open: Socket[] = [];

async function listen(bodyTimeoutMs: number): Promise<void> {
  node = await httpNode({ bodyTimeoutMs, batchBodyBytesMax: 5 * MiB, requestBytesInFlightMax: 5 * MiB });
  await node.server.listen({ host: '127.0.0.1', port: 0 });
}

beforeEach(async () => {
  await listen(1_500);
  for (const id of ['a', 'b'])
    await node.server.inject({
      method: 'POST',
      url: '/api/v1/memory',
      payload: { id, memory_space: 'large', content: id.repeat(MiB) },
    });
});
afterEach(async () => {
  for (const socket of open.splice(0)) socket.destroy();
  await node.close();
});

/** Connects and sends the given text. Reads nothing before `resume`. */
function ask(text: string): Socket {
  const socket = connect((node.server.server.address() as AddressInfo).port, '127.0.0.1');
  socket.pause();
  socket.write(text);
  open.push(socket);
  return socket;
}

test('pipelined requests run one by one, as their answers are read', async () => {
  const listed = vi.spyOn(node.engine, 'list');
  const socket = ask(lists);
  await vi.waitFor(() => expect(listed).toHaveBeenCalled(), 60_000);
  await pause(500);
  expect(listed.mock.calls.length).toBeLessThan(many / 2);
  let answered = 0;
  socket.on('data', (chunk) => (answered += chunk.toString('latin1').split('HTTP/1.1 200').length - 1));
  socket.resume();
  await vi.waitFor(() => expect(answered).toBe(many), 60_000);
});

test('unread answers share one limit, small ones still work, and a client that reads nothing loses its connection', async () => {
  const idle = [ask(lists), ask(lists)];
  const closed = Promise.all(idle.map((socket) => new Promise((resolve) => socket.once('close', resolve))));
  await vi.waitFor(
    async () =>
      expect((await node.server.inject({ method: 'GET', url: '/api/v1/memory?space=large' })).statusCode).toBe(429),
    10_000,
  );
  expect((await node.server.inject({ method: 'GET', url: '/api/v1/spaces' })).statusCode).toBe(200);
  await pause(3_500);
  for (const socket of idle) socket.resume();
  await closed;
  expect((await node.server.inject({ method: 'GET', url: '/api/v1/memory?space=large' })).statusCode).toBe(200);
});

test('announced bodies that do not arrive do not block other bodies', async () => {
  const announced = `POST /api/v1/memory/batch HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: ${5 * MiB}\r\n\r\n[`;
  const stream =
    'POST /api/v1/memory/batch HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/x-ndjson\r\nTransfer-Encoding: chunked\r\n\r\n1\r\n{\r\n';
  await node.close();
  await listen(120_000);
  for (let i = 0; i < 8; i++) ask(i % 2 === 0 ? announced : stream);
  await pause(200);
  expect(
    (await node.server.inject({ method: 'POST', url: '/api/v1/memory', payload: { content: 'y'.repeat(MiB) } }))
      .statusCode,
  ).toBe(201);
});

test('received bytes of a body count toward the limit, and the rest is refused above it', async () => {
  const half = (bytes: number): string =>
    `POST /api/v1/memory/batch HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: ${5 * MiB}\r\n\r\n${' '.repeat(bytes)}`;
  // No body may time out first, however busy the machine is.
  await node.close();
  await listen(120_000);
  // The one whose bytes arrive last is refused.
  const answers = [ask(half(3 * MiB)), ask(half(3 * MiB))].map(
    (socket) => new Promise<string>((resolve) => socket.once('data', (chunk) => resolve(chunk.toString())).resume()),
  );
  expect(await Promise.race(answers)).toContain('HTTP/1.1 429');
});
