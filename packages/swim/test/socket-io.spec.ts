import { once } from 'node:events';
import { EngramError } from '@engram/kernel';
import { Server } from 'socket.io';
import { expect, onTestFinished, test, vi } from 'vitest';
import { socketIoAdapter } from '../src/socket-io.js';
import { drain, joiningServer, member, servers } from './socket-io-fixtures.js';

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
  expect(await c.io.sockets.adapter.allRooms()).toEqual(new Set(['blue', a.socket.id, b.socket.id, c.socket.id]));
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

test('no call waits for a process that has crashed, before the call or during it @slow', async () => {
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

test('a handler of disconnect asks twice and emits before close resolves', async () => {
  const [a, b] = await servers(3);
  a.socket.on('disconnect', async () =>
    a.io.emit('news', (await a.io.fetchSockets()).length, (await a.io.allSockets()).size),
  );
  await a.io.close();
  await a.swim.close();
  await expect.poll(() => b.heard).toEqual([2, 2]);
  expect(a.errors).toEqual([]);
});

test.each([false, true])('a closed server still asks and emits (another follows it: %s)', async (isFollowed) => {
  const [a, b] = await servers(2);
  await a.io.close();
  const asked = a.io.fetchSockets();
  const next = isFollowed ? new Server({ adapter: socketIoAdapter(a.seen) }) : a.io;
  a.io.emit('news', (await asked).length);
  expect([await drain({ io: next }), b.heard, a.errors]).toEqual([[1], [1], []]);
});

test('a closed server frees its topic, and no call rejects when something else has taken it', async () => {
  const [a] = await servers(2);
  expect(() => new Server({ adapter: socketIoAdapter(a.seen) })).toThrow('use another topic');
  await a.io.close();
  await a.io.fetchSockets();
  await vi.waitFor(() => a.swim.handle(() => '', { topic: 'socket.io' }), 30_000);
  expect([await a.io.fetchSockets(), a.errors.length]).toEqual([[], 1]);
});

test.each(['leave', 'close'])('after the node’s %s, calls resolve and the loss is reported once', async (stop) => {
  const [a] = await servers(3);
  await a.io.close();
  await a.swim[stop]();
  expect(await a.io.timeout(600_000).fetchSockets()).toEqual([]);
  expect(await a.io.timeout(600_000).emitWithAck('ask')).toEqual([]);
  expect(a.errors.map(({ message }) => message)).toEqual([expect.stringContaining('the node has stopped')]);
});

test('a silent member fails the calls of an open server, but neither those of a closing one nor its close @slow', async () => {
  const request = (swim, to, ...rest) => (to === 'n2' ? new Promise(() => {}) : swim.request(to, ...rest));
  const [a, b] = await servers(3, { request });
  await expect(a.io.timeout(1).fetchSockets()).rejects.toThrow(/^timeout reached while waiting for fetchSockets.*n2/);
  a.socket.on('disconnect', async () => {
    await a.io.timeout(1).fetchSockets();
    a.io.emit('news', (await a.io.timeout(600_000).fetchSockets()).length);
  });
  await a.io.close();
  await expect.poll(() => b.heard).toEqual([1]);
});

test('a refusal by a closed server does not discard the reply to its next question', async () => {
  let onRefusal;
  const request = (swim, ...args) =>
    swim.request(...args).catch(async (error) => {
      await onRefusal?.();
      throw error;
    });
  const [a, b] = await servers(2, { request });
  await a.io.close();
  b.io.on('question', (ack) => ack('b')).emit('news', 'refused');
  const replies = await new Promise((resolve) => {
    onRefusal = () => (resolve(a.io.serverSideEmitWithAck('question')), once(b.io.sockets, 'question'));
  });
  expect(replies).toEqual(['b']);
});

test('connectionStateRecovery gets one warning, and the options of the Redis adapter are refused', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => warn.mockRestore());
  const [{ swim }] = await servers(1);
  new Server({ connectionStateRecovery: {}, adapter: socketIoAdapter(swim, { topic: 'other' }) }).of('/admin');
  expect(warn.mock.calls).toEqual([
    [expect.stringContaining('connectionStateRecovery'), { code: 'ENGRAM_IGNORED_OPTION' }],
  ]);
  expect(() => socketIoAdapter(swim, { requestsTimeout: 1 })).toThrow('requestsTimeout');
});

test('what is sent before a bus knows its members waits in order, and close waits for it', async () => {
  const [a, b] = await servers(2);
  const { io, join } = await joiningServer(a);
  const value = { at: 1 };
  io.emit('news', value);
  value.at = 2;
  const calls = [drain({ io }), drain({ io: io.local }), io.allSockets(), io.sockets.adapter.close()];
  join();
  io.emit('news', value);
  expect(await Promise.all(calls)).toEqual([[1], [], new Set([b.socket.id]), undefined]);
  await expect.poll(() => b.heard).toEqual([{ at: 1 }, { at: 2 }]);
});
