import { once } from 'node:events';
import { connect } from 'node:net';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { httpNode } from '../../test/http-node.js';
import { Admission } from './admission.js';

let node;
beforeAll(async () => {
  node = await httpNode();
  await node.server.listen({ host: '127.0.0.1', port: 0 });
});
afterAll(() => node.close());

/** A connection, and what the server's limits have counted and released since it was made. */
async function client() {
  const [shares, { enter }] = [{ counted: 0, released: 0 }, Admission.prototype];
  const spy = vi.spyOn(Admission.prototype, 'enter').mockImplementation(function (...given) {
    const leave = enter.apply(this, given);
    shares.counted++;
    return () => (shares.released++, leave());
  });
  onTestFinished(() => spy.mockRestore());
  const socket = connect({ port: node.server.server.address().port, host: '127.0.0.1', allowHalfOpen: true }).on(
    'error',
    () => {},
  );
  const [served] = await once(node.server.server, 'connection');
  const closed = new Promise((resolve) => served.once('close', () => setImmediate(resolve)));
  return { shares, socket, closed };
}

const head = (path, type, length) =>
  `POST /api/v1/${path} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/${type}\r\nContent-Length: ${length}\r\n\r\n`;

test.each([
  ['a small body', `${head('memory', 'json', 100)}{`, 1],
  ['a large body', head('memory', 'json', 1e6) + ' '.repeat(300_000), 2],
  ['a line of a stream', head('memory/batch', 'x-ndjson', 1e6) + ' '.repeat(300_000), 2],
  ['pipelined requests', `${head('memory', 'json', 15)}{"content":"a"}`.repeat(3), 1],
])('a connection that breaks during %s leaves the limits', async (_, sent, counted) => {
  const { shares, socket, closed } = await client();
  socket.write(sent);
  await expect.poll(() => shares.counted, { interval: 1 }).toBeGreaterThanOrEqual(counted);
  socket.resetAndDestroy();
  await closed;
  await expect.poll(() => shares.counted - shares.released, { interval: 1 }).toBe(0);
});

test.each([
  [415, head('memory', 'pdf', 1e6)],
  [413, head('memory', 'json', 1e7)],
  [400, head('memory/batch?ack=some', 'x-ndjson', 1e6)],
])('a body that arrives after its response %i takes nothing of the limits', async (status, sent) => {
  const { shares, socket, closed } = await client();
  socket.write(sent);
  expect(String(await once(socket, 'data'))).toContain(`HTTP/1.1 ${status}`);
  socket.end('late');
  await closed;
  expect(shares.released).toBe(shares.counted);
});
