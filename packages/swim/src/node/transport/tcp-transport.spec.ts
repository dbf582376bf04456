import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { framed } from '@engram/kernel/internal/node';
import { networkInterfaces } from 'node:os';
import { parseClusterId } from '@engram/kernel';
import { generateKey, Keyring } from '@engram/kernel/internal/node';
import { afterEach, expect, test, vi } from 'vitest';
import type { Address } from '../../core/index.js';
import { plainFrames, sealedFrames } from './frame-guard.js';
import { knock, Seal } from './seal.js';
import { TcpTransport, type TcpOptions } from './tcp-transport.js';

const open: { close(): Promise<void> }[] = [];
const sockets: Socket[] = [];
afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.destroy();
  await Promise.all(open.splice(0).map((transport) => transport.close()));
});

async function transportOf(options: Partial<TcpOptions> = {}) {
  const log: string[] = [];
  const transport: TcpTransport = await TcpTransport.bind({
    host: '127.0.0.1',
    port: 0,
    frameBytesMax: 1_000,
    conversations: plainFrames,
    onFrame: (stream, _from, bytes) => log.push(`frame ${stream}: ${Buffer.from(bytes).toString()}`),
    onClosed: (stream, reason) => log.push(`closed ${stream}: ${reason}`),
    onRejected: (reason) => log.push(`rejected: ${reason}`),
    ...options,
  });
  open.push(transport);
  return {
    transport,
    log,
    logs: (line: string) => vi.waitFor(() => expect(log).toContain(line), { timeout: 20_000, interval: 2 }),
  };
}

/** A client that does not speak the protocol. Resolves when it is connected. */
async function rawClient(port: number): Promise<{ socket: Socket; closed: Promise<unknown> }> {
  const socket = connect(port, '127.0.0.1')
    .on('error', () => undefined)
    .resume();
  sockets.push(socket);
  const closed = new Promise((resolve) => socket.once('close', resolve));
  await once(socket, 'connect');
  return { socket, closed };
}

const bytes = (text: string) => Buffer.from(text);
const dial = (from: TcpTransport, id: number, port: number, text: string) =>
  from.open(id, 'there' as Address, '127.0.0.1', port, bytes(text));

test.each([
  ['plain', () => plainFrames],
  ['sealed', () => sealedFrames(new Seal(new Keyring(key), parseClusterId('test')))],
])(
  'a %s stream carries frames both ways, and its end is reported to the side that did not end it',
  async (_what, conversations) => {
    const a = await transportOf({ conversations: conversations() });
    const b = await transportOf({ conversations: conversations() });
    dial(a.transport, 1, b.transport.port, 'question');
    await b.logs('frame -1: question');
    b.transport.send(-1, bytes('answer'));
    await a.logs('frame 1: answer');
    a.transport.send(1, bytes('thanks'));
    a.transport.end(1);
    await b.logs('closed -1: ended by the other side');
    expect(b.log).toContain('frame -1: thanks');
    expect(a.log).toEqual(['frame 1: answer']);
    await vi.waitFor(() => expect([a, b].map(({ transport }) => transport.counters().open)).toEqual([0, 0]), {
      timeout: 20_000,
    });
  },
);
const key = generateKey();

const sealedWith = (material: string, cluster = 'test') => ({
  conversations: sealedFrames(new Seal(new Keyring(material), parseClusterId(cluster))),
});

test.each([
  ['another key', 'test', ['rejected: unknown-key', 'closed 1: unknown-key']],
  ['another cluster name', 'other', ['closed 1: ended by the other side']],
])('an opener with %s is told so only within its cluster', async (_what, cluster, lines) => {
  const a = await transportOf(sealedWith(generateKey(), cluster));
  const b = await transportOf(sealedWith(key));
  dial(a.transport, 1, b.transport.port, 'question');
  await a.logs(lines.at(-1)!);
  expect(a.log).toEqual(lines);
});

test('both ends learn it when the opener has a key and the other has none', async () => {
  const a = await transportOf({ ...sealedWith(key), greetingMs: 0, lingerMs: 60_000 });
  const b = await transportOf();
  dial(a.transport, 1, b.transport.port, 'question');
  // The later connection shows that the first one stands.
  await rawClient(b.transport.port);
  a.transport.end(1);
  await Promise.all([a.logs('rejected: not-sealed'), b.logs('rejected: sealed')]);
});

test.each([0, 0xff])(
  'an opener without a key learns that the other has one, from a challenge of bytes %i',
  async (byte) => {
    // Its first bytes pass for the length of a frame, or do not.
    const challenge = () => Uint8Array.from({ length: 16 }, (_, at) => (at === 3 ? 100 : byte));
    const a = await transportOf();
    const b = await transportOf({
      conversations: sealedFrames(new Seal(new Keyring(key), parseClusterId('test')), challenge),
    });
    dial(a.transport, 1, b.transport.port, 'question');
    await a.logs('closed 1: sealed');
    expect(a.log).toEqual(['rejected: sealed', 'closed 1: sealed']);
  },
);

test('a node whose greeting came late does not blame the opener for its knock', async () => {
  const b = await transportOf(sealedWith(key));
  const { socket, closed } = await rawClient(b.transport.port);
  socket.write(framed([knock]));
  await closed;
  expect(b.log).toEqual(['closed -1: ended by the other side']);
});

test('a refused connection is reported as closed', async () => {
  const a = await transportOf();
  // A port that the system does not assign.
  dial(a.transport, 1, 1, 'hello?');
  await a.logs('closed 1: ECONNREFUSED');
});

test('a stream that the core ends is not reported as closed, even if it was never connected', async () => {
  const a = await transportOf();
  const b = await transportOf();
  dial(a.transport, 1, b.transport.port, 'never mind');
  a.transport.end(1);
  await b.logs('closed -1: ended by the other side');
  a.transport.send(1, bytes('too late'));
  a.transport.end(1);
  expect(a.log).toEqual([]);
});

test('a frame with a length above the limit is refused, and the connection is closed', async () => {
  const a = await transportOf();
  const { socket, closed } = await rawClient(a.transport.port);
  socket.write(Uint8Array.of(0, 0, 0x03, 0xe9));
  await closed;
  expect(a.log).toEqual(['rejected: frame-too-large', 'closed -1: frame-too-large']);
});

test('an idle stream is closed after a while, and reported only if it never carried a frame', async () => {
  const a = await transportOf({ idleMs: 200 });
  const silent = await rawClient(a.transport.port);
  await silent.closed;
  const used = await rawClient(a.transport.port);
  used.socket.write(framed([bytes('hello')]));
  await used.closed;
  expect(a.log).toEqual([
    'rejected: stream-idle',
    'closed -1: stream-idle',
    'frame -2: hello',
    'closed -2: stream-idle',
  ]);
});

test('a client that sends single bytes without end is disconnected too', async () => {
  const a = await transportOf({ lifetimeMs: 100 });
  const { socket, closed } = await rawClient(a.transport.port);
  socket.write(Uint8Array.of(0, 0, 0x03, 0xe8));
  const dripping = setInterval(() => socket.write(Uint8Array.of(0)), 5);
  await closed;
  clearInterval(dripping);
  expect(a.log).toEqual(['rejected: stream-late', 'closed -1: stream-late']);
});

test('the number of connections is limited: unproven ones are closed for new ones, proven ones stay', async () => {
  const a = await transportOf({ inboundMax: 2 });
  const proven = await rawClient(a.transport.port);
  proven.socket.write(framed([bytes('one of us')]));
  await a.logs('frame -1: one of us');
  const silent = await rawClient(a.transport.port);
  const third = await rawClient(a.transport.port);
  await silent.closed;
  third.socket.write(framed([bytes('me too')]));
  await a.logs('frame -3: me too');
  const fourth = await rawClient(a.transport.port);
  await fourth.closed;
  expect(a.log.filter((line) => line === 'rejected: streams-full')).toHaveLength(2);
  proven.socket.write(framed([bytes('still here')]));
  await a.logs('frame -1: still here');
});

test('a client that does not read is disconnected instead of filling the memory', async () => {
  const a = await transportOf({ frameBytesMax: 1_000_000 });
  const { socket } = await rawClient(a.transport.port);
  socket.pause();
  socket.write(framed([bytes('ask')]));
  await a.logs('frame -1: ask');
  for (let i = 0; i < 100 && a.log.length === 1; i++) a.transport.send(-1, new Uint8Array(1_000_000));
  expect(a.log).toContain('closed -1: the other side does not read');
});

test('closing aborts every stream without a callback, and frees the port', async () => {
  const a = await transportOf();
  const { closed } = await rawClient(a.transport.port);
  const { port } = a.transport;
  await a.transport.close();
  await closed;
  expect(a.log).toEqual([]);
  expect((await transportOf({ port })).transport.port).toBe(port);
});

test('without the key no stream works, in either direction', async () => {
  const sealed = await transportOf({
    conversations: sealedFrames(new Seal(new Keyring(key), parseClusterId('test'))),
  });
  const plain = await transportOf();
  dial(plain.transport, 1, sealed.transport.port, 'let me in');
  await sealed.logs('rejected: not-sealed');
  await vi.waitFor(() => expect(plain.log.some((line) => line.startsWith('closed 1'))).toBe(true), { timeout: 20_000 });
  expect(sealed.log.some((line) => line.startsWith('frame'))).toBe(false);
});

test.each([false, true])('a connection that breaks gives its place back once (kept: %s)', async (isKept) => {
  const { transport, log, logs } = await transportOf({ inboundMax: 1 });
  const [first, second] = [await transportOf(), await transportOf()];
  dial(first.transport, 1, transport.port, 'first');
  await logs('frame -1: first');
  if (isKept) transport.keep(-1);
  await first.transport.close();
  await expect.poll(() => log.join(), { interval: 2 }).toContain('closed -1');
  dial(second.transport, 1, transport.port, 'second');
  await logs('frame -2: second');
  dial(second.transport, 2, transport.port, 'third');
  await logs('rejected: streams-full');
});

const hasIpv6 = Object.values(networkInterfaces()).some((each) => each?.some(({ address }) => address === '::1'));

test('a transport that is bound to all addresses, also as ::, is reached over IPv4', async () => {
  const { transport } = await transportOf({ host: hasIpv6 ? '::' : '0.0.0.0' });
  expect((await rawClient(transport.port)).socket.remoteFamily).toBe('IPv4');
});
