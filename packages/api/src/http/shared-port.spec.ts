import { once } from 'node:events';
import { createServer } from 'node:http';
import { connect } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { listenOnSeveralSockets } from './shared-port.js';

const host = '127.0.0.1';

async function start(port, handler) {
  const server = createServer(handler);
  onTestFinished(() => server.close().closeAllConnections());
  await listenOnSeveralSockets(server, { host, port }, (options) => once(server.listen(options), 'listening'));
  return server;
}

async function freePort() {
  const server = await start(0);
  const { port } = server.address();
  await new Promise((resolve) => server.close(resolve));
  return port;
}

test('only one server gets a port, whether they start together or in turn @slow', async () => {
  const port = await freePort();
  const starts = await Promise.allSettled([start(port), start(port), start(port)]);
  expect(starts.flatMap(({ reason }) => reason?.code ?? [])).toEqual(['EADDRINUSE', 'EADDRINUSE']);
  await expect(start(port)).rejects.toMatchObject({ code: 'EADDRINUSE' });
});

test.runIf(process.platform === 'linux')('a turn of the event loop accepts several connections @slow', async () => {
  const port = await freePort();
  let accepted = 0;
  (await start(port)).on('connection', () => accepted++);
  async function mostInOneTurn() {
    const sockets = Array.from({ length: 64 }, () => connect(port, host).on('error', () => undefined));
    let most = 0;
    for (let before = (accepted = 0); before < 64; before = accepted) {
      await nextTurn();
      most = Math.max(most, accepted - before);
    }
    for (const socket of sockets) socket.destroy();
    return most;
  }
  await expect.poll(mostInOneTurn, { timeout: 20_000, interval: 500 }).toBeGreaterThan(16);
});

test('closing frees the port at once, and waits for the requests of all sockets', async () => {
  const port = await freePort();
  const responses = [];
  const server = await start(port, (_, response) => responses.push(response.setHeader('connection', 'close')));
  const texts = Promise.all(Array.from({ length: 8 }, async () => (await fetch(`http://${host}:${port}`)).text()));
  await vi.waitUntil(() => responses.length === 8, 60_000);
  const openAtClose = new Promise((resolve) => server.close(() => resolve(responses.length)));
  await start(port);
  while (responses.length > 0) await once(responses.pop().end('tea').req.socket, 'close');
  expect(await openAtClose).toBe(0);
  expect(await texts).toEqual(Array(8).fill('tea'));
});

test('a port that another server has is refused', async () => {
  const { port } = (await start(0)).address();
  await expect(start(port)).rejects.toMatchObject({ code: 'EADDRINUSE' });
});
