import { EventEmitter } from 'node:events';
import { expect, test, vi } from 'vitest';
import { SteppedClock } from '../../../test/stand-ins.js';
import { encodeFrames } from '../protocol/frames.js';
import { ClientServer } from './client-server.js';

const hello = Buffer.from('\x82ENGRAM\n\x01'.padEnd(41, '\0'), 'latin1');
const ping = encodeFrames([{ kind: 'ping', id: 0, body: Buffer.of() }]);

function serving() {
  const clock = new SteppedClock();
  const server = new ClientServer({ view: () => Buffer.of() }, clock);
  function connect(first = Buffer.of()) {
    const end = () => (stream.endedAtMs ??= clock.ms);
    const stream = Object.assign(new EventEmitter(), { write() {}, end, destroy: end });
    server.accept(stream, first, undefined);
    return stream;
  }
  return { clock, server, connect };
}

test.each([
  ['sends nonsense', [Buffer.of(1)], 0],
  ['sends nothing', [], 10_000],
  ['greets, and proves nothing', [hello], 10_000],
  ['vanishes', [hello, ping], 120_000],
])('a client that %s is dropped', async (_, [first, next], endedAtMs) => {
  const { clock, server, connect } = serving();
  const stream = connect(first);
  await clock.pass();
  if (next) stream.emit('data', next);
  await clock.pass(200_000);
  expect([stream.endedAtMs, server.size]).toEqual([endedAtMs, 0]);
});

test('strangers displace the oldest stranger but no client, and a closed server keeps nobody', async () => {
  const { clock, server, connect } = serving();
  const client = connect(hello);
  await clock.pass();
  client.emit('data', ping);
  const streams = [client, ...Array.from({ length: 1_025 }, () => connect())];
  expect(streams.slice(0, 3).map(({ endedAtMs }) => endedAtMs)).toEqual([undefined, 0, undefined]);
  server.close();
  await clock.pass();
  expect([[...streams, connect()].every(({ endedAtMs }) => endedAtMs === 0), clock.pending]).toEqual([true, 0]);
});

test.each([
  ['the client', ({ stream }) => stream.emit('close'), ['receive', 'unsubscribe']],
  ['the node', ({ server }) => server.close(), ['receive']],
])('what becomes of a subscription when %s goes', async (_, end, expected) => {
  const [clock, calls] = [new SteppedClock(), []];
  const server = new ClientServer({ call: ({ method }) => new Promise(() => calls.push(method)) }, clock);
  const stream = Object.assign(new EventEmitter(), { write: vi.fn(), destroy() {} });
  server.accept(stream, hello, undefined);
  await clock.pass();
  const body = Buffer.from(
    JSON.stringify({ method: 'receive', topic: 't', member: 'm', poll: 1, stamp: '', taken: [] }),
  );
  stream.emit('data', encodeFrames([{ kind: 'call', id: 0, body }]));
  server.publish(Buffer.from('news'));
  await clock.pass();
  expect([server.size, String(stream.write.mock.lastCall[0]).slice(-4)]).toEqual([1, 'news']);
  end({ stream, server });
  expect(calls).toEqual(expected);
});

test('a client that keeps sending stays', async () => {
  const { clock, connect } = serving();
  const stream = connect(hello);
  for (const ms of [0, 100_000, 100_000]) await clock.pass(ms).then(() => stream.emit('data', ping));
  expect(stream.endedAtMs).toBeUndefined();
});

test('a client whose connection breaks no longer counts', async () => {
  const { clock, server, connect } = serving();
  const stream = connect(hello);
  await clock.pass();
  expect(server.size).toBe(1);
  stream.emit('error', new Error('reset'));
  stream.emit('close');
  expect(server.size).toBe(0);
});
