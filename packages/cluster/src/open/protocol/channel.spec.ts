import { EventEmitter, once } from 'node:events';
import { connect, createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { SteppedClock } from '../../../test/stand-ins.js';
import { Channel } from './channel.js';
import { FrameBatcher } from './frame-batcher.js';
import { encodeFrames } from './frames.js';

const ping = { kind: 'ping', id: 0, body: Buffer.of(1) };

test.each([
  ['alone', '10', 10],
  ['alone sent', '10', 0],
  ['send send', '', 20],
  ['send alone turn', '20', 20],
  ['read', '20', 20],
  ['read alone', '20 10', 30],
  ['send read turn', '30', 30],
  ['send part', '', 10],
  ['send close turn', 'destroyed closed', 10],
  ['close close alone read', 'destroyed closed', 0],
])('"%s" leads to the writes "%s", with %i bytes unsent', (script, expected, unsentBytes) => {
  const [clock, events] = [new SteppedClock(), []];
  const stream = Object.assign(new EventEmitter(), {
    write: ({ length }, done) => (events.push(length), (steps.sent = done)),
    destroy: () => events.push('destroyed'),
  });
  const steps = {
    send: () => channel.send(ping),
    alone: () => channel.send(ping, true),
    turn: () => clock.advance(0),
    read: () => stream.emit('data', encodeFrames([ping, ping])),
    part: () => stream.emit('data', Buffer.of(1)),
    close: () => stream.emit('close'),
  };
  const channel = new Channel(stream, new FrameBatcher(clock), {
    heard() {},
    received: steps.alone,
    closed: () => events.push('closed'),
  });
  for (const step of script.split(' ')) steps[step]();
  expect([events.join(' '), channel.unsentBytes]).toEqual([expected, unsentBytes]);
});

test('a socket delivers what it has buffered before later bytes, and then its end', async () => {
  const server = createServer((socket) => socket.end()).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const [socket, ids] = [connect(server.address().port, '127.0.0.1'), []];
  socket.push(encodeFrames([{ ...ping, id: 1 }]));
  const closed = new Promise(
    (resolve) => new Channel(socket, undefined, { heard() {}, received: ({ id }) => ids.push(id), closed: resolve }),
  );
  socket.push(encodeFrames([{ ...ping, id: 2 }]));
  expect([await closed, ids]).toEqual(['the connection was closed', [1, 2]]);
});

test('large frames arrive unchanged, although more are written than a socket or the spare buffers take', async () => {
  const pattern = Buffer.alloc(300_000, Uint8Array.from(Array(251).keys()));
  const bodies = Array.from({ length: 120 }, (_, at) => pattern.subarray(at, at + 1 + at * 2_300));
  const [received, ignore] = [[], () => {}];
  const server = createServer().listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const socket = connect(server.address().port, '127.0.0.1');
  const [[accepted]] = await Promise.all([once(server, 'connection'), once(socket, 'connect')]);
  const sender = new Channel(socket, undefined, { heard: ignore, received: ignore, closed: ignore });
  for (const body of bodies) {
    sender.send({ ...ping, body }, true);
    await new Promise(setImmediate);
  }
  socket.end();
  await new Promise(
    (closed) =>
      new Channel(accepted, undefined, {
        heard: ignore,
        received: ({ body }) => received.push(body.equals(bodies[received.length])),
        closed,
      }),
  );
  expect(received).toEqual(bodies.map(() => true));
});
