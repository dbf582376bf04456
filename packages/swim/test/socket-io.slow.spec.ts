import { once } from 'node:events';
import { createServer } from 'node:http';
import { EngramError } from '@engram/kernel';
import { Server } from 'socket.io';
import { io as connect } from 'socket.io-client';
import { expect, onTestFinished, test } from 'vitest';
import { createSwim } from '../src/index.js';
import { socketIoAdapter } from '../src/socket-io.js';

/** Servers on real nodes, with one real client each. A client notes what it hears, and acknowledges `ask` with its number. */
async function servers(count, { protocol = {}, request = (swim, ...args) => swim.request(...args) } = {}) {
  const all = [];
  for (let at = 0; at < count; at++) {
    const swim = await member(`n${at}`, all[0]?.swim, protocol);
    const errors = [];
    const seen = {
      name: swim.name,
      host: swim.host,
      get members() {
        return swim.members;
      },
      on: (...args) => swim.on(...args),
      handle: (...args) => swim.handle(...args),
      request: (...args) => request(swim, ...args),
    };
    const http = createServer().listen(0, '127.0.0.1');
    const io = new Server(http, { adapter: socketIoAdapter(seen, { onError: (error) => errors.push(error) }) });
    await once(http, 'listening');
    const url = `http://127.0.0.1:${http.address().port}`;
    const client = connect(url, { transports: ['websocket'], forceNew: true, reconnection: false });
    const heard = [];
    client.on('news', (...args) => heard.push(...args)).on('ask', (ack) => ack(at));
    const [[socket]] = await Promise.all([once(io, 'connection'), once(client, 'connect')]);
    onTestFinished(() => (client.close(), io.close()));
    all.push({ swim, io, url, client, socket, heard, errors });
  }
  await expect.poll(() => all.every(({ swim }) => swim.members.reachable.length === count)).toBe(true);
  return all;
}

async function member(name, seed, protocol = {}) {
  const seeds = seed ? [seed.address] : [];
  // No member is declared dead during a test, so the adapter has to notice a crash by itself.
  const swim = await createSwim({
    cluster: 'io',
    name,
    bind: '127.0.0.1:0',
    seeds,
    protocol: { periodMs: 600_000, ...protocol },
  });
  onTestFinished(() => swim.close());
  await swim.join();
  return swim;
}

/** Resolves when all that the server has emitted has reached the clients. */
const drain = ({ io }) => io.timeout(120_000).emitWithAck('ask');

test('rooms, exceptions, local emits and namespaces work across processes', async () => {
  const [a, b, c] = await servers(3);
  a.io.in(b.socket.id).socketsJoin(['red', 'blue']);
  a.io.to('red').emit('news', 'red');
  a.io.except('blue').emit('news', 'not blue');
  a.io.socketsLeave('red');
  a.io.to('red').emit('news', 'nobody');
  a.socket.broadcast.emit('news', 'others');
  a.io.local.emit('news', 'local');
  a.io.of('/admin').emit('news', 'admin');
  await drain(a);
  expect([a.heard, b.heard, c.heard]).toEqual([
    ['not blue', 'local'],
    ['red', 'others'],
    ['not blue', 'others'],
  ]);

  b.socket.data = { user: 'bob' };
  const [remote, ...rest] = await a.io.in('blue').fetchSockets();
  expect([remote.data, remote.rooms, rest]).toEqual([{ user: 'bob' }, new Set([b.socket.id, 'blue']), []]);
  expect((await c.io.allSockets()).size).toBe(3);
  expect(await a.io.of('/admin').fetchSockets()).toEqual([]);
  remote.disconnect();
  expect((await once(b.client, 'disconnect'))[0]).toBe('io server disconnect');
});

test('clients and servers acknowledge, and a member without Socket.IO is not waited for', async () => {
  const [a, b, c] = await servers(3);
  await member('worker', a.swim);
  await expect.poll(() => a.swim.members.reachable.length).toBe(4);
  expect((await drain(a)).sort()).toEqual([0, 1, 2]);
  expect(await a.io.local.timeout(120_000).emitWithAck('ask')).toEqual([0]);
  expect(await a.io.of('/admin').timeout(120_000).emitWithAck('ask')).toEqual([]);
  const [remote] = await a.io.in(c.socket.id).fetchSockets();
  expect(await remote.timeout(120_000).emitWithAck('ask')).toBe(2);
  await expect(a.io.timeout(50).emitWithAck('unheard')).rejects.toThrow('timed out');
  await expect.poll(() => b.socket.acks.size).toBe(0);

  b.io.on('sum', (x, y, ack) => ack(x + y)).on('note', (text) => b.heard.push(text));
  c.io.on('sum', (_x, _y, ack) => ack()).on('note', () => JSON.parse(''));
  a.io.serverSideEmit('note', 'hello');
  expect((await a.io.serverSideEmitWithAck('sum', 1, 2)).sort()).toEqual([3, undefined]);
  expect([b.heard, a.errors, c.errors.map(({ name }) => name)]).toEqual([['hello'], [], ['SyntaxError']]);
  await expect(a.io.serverSideEmitWithAck('note')).rejects.toThrow('n2 has failed: SyntaxError');
});

test('a burst of 20 000 and messages of 1 MB arrive whole, in the order of each sender', async () => {
  const [a, b, c] = await servers(3);
  const numbers = Array.from({ length: 20_000 }, (_, at) => at);
  const large = ['é\n'.repeat(350_000), Buffer.alloc(1_000_000, '\n\0x')];
  for (const number of numbers) a.io.to(c.socket.id).emit('news', number);
  for (const message of [...large, 'end']) b.io.to(c.socket.id).emit('news', message);
  await Promise.all([drain(a), drain(b)]);
  expect(c.heard.filter((each) => typeof each === 'number')).toEqual(numbers);
  const [text, bytes, end] = c.heard.filter((each) => typeof each !== 'number');
  expect([text === large[0], large[1].equals(bytes), end]).toEqual([true, true, 'end']);
});

test('a remote client gets the same values as a local one', async () => {
  const [a, b] = await servers(2);
  const user = Object.assign(Object.create({ toJSON: () => 'ann' }), { password: 'secret' });
  const bytes = { buffer: Buffer.from('ab'), nested: [new Uint8Array([1, 2, 3]).subarray(1), new ArrayBuffer(1)] };
  a.io.emit('news', user, new Date(0), { f() {}, u: undefined }, '\0bYWI=', '\ud800', null);
  a.io.emit('news', bytes);
  await drain(a);
  expect(b.heard).toEqual(a.heard);
  expect(b.heard[0]).toBe('ann');
});

test('nothing is lost or doubled when requests and answers are lost, and batches must be small', async () => {
  let requests = 0;
  const broken = () => new EngramError('unavailable', 'the connection broke', { details: { mayHaveRun: true } });
  async function request(swim, ...args) {
    const turn = requests++ % 5;
    if (turn === 0) throw broken();
    await swim.request(...args);
    if (turn === 2) throw broken();
  }
  const [a, b] = await servers(2, { request, protocol: { messageBytesMax: 20_000 } });
  const texts = Array.from({ length: 30 }, (_, at) => `${at}`.repeat(100 * at));
  for (const text of texts) a.io.emit('news', text);
  await drain(a);
  expect([b.heard, a.errors, b.errors]).toEqual([texts, [], []]);
});

test('no call waits for a process that has crashed, before the call or during it', async () => {
  const [a, b, c, d] = await servers(4);
  await drain(a);
  await d.swim.close();
  expect(await a.io.timeout(120_000).fetchSockets()).toHaveLength(3);
  expect((await drain(a)).sort()).toEqual([0, 1, 2]);

  b.io.on('question', (ack) => ack('b'));
  c.io.on('question', () => setTimeout(() => c.swim.close(), 20));
  expect(await a.io.serverSideEmitWithAck('question')).toEqual(['b']);
});

test('a server that closes delivers what it has emitted, and another can follow it on the node', async () => {
  const [a, b] = await servers(2);
  a.io.emit('news', 'goodbye');
  await a.io.close();
  await a.swim.close();
  await expect.poll(() => b.heard).toEqual(['goodbye']);

  await b.io.close();
  const adapter = socketIoAdapter(b.swim);
  expect(await new Server({ adapter }).fetchSockets()).toEqual([]);
  expect(() => new Server({ adapter })).toThrow('its own socketIoAdapter');
  expect(() => socketIoAdapter({ swim: b.swim })).toThrow('node.swim');
});

test('what does not fit the queue of a member is reported, and later messages arrive', async () => {
  const [a, b] = await servers(2);
  a.io.serverSideEmit('large', 'x'.repeat(64 * 1024 * 1024));
  a.io.emit('news', 'later');
  await drain(a);
  expect([a.errors.map(({ code }) => code), b.heard]).toEqual([['overloaded'], ['later']]);
});
