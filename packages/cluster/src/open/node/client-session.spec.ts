import { EventEmitter } from 'node:events';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { failure } from '../../../test/stand-ins.js';
import { requestOf } from '../../node/store/store-caller.js';
import { encodeRequest } from '../../node/store/store-codec.js';
import { encodeFrames, FrameDecoder } from '../protocol/frames.js';
import { clientBounds, ClientSession } from './client-session.js';

const mebibyte = Buffer.alloc(2 ** 20);

/** The stream is a mock of a client that never reads, because the buffers of a real socket differ by machine. */
function session(respond = () => new Promise<Buffer>(() => undefined)) {
  const [written, decoder, store] = [[], new FrameDecoder(), vi.fn(respond)];
  const stream = Object.assign(new EventEmitter(), {
    write: (bytes) => written.push(...decoder.read(bytes)),
    destroy: vi.fn(),
  });
  const service = {
    partitions: 4,
    view: () => mebibyte,
    storeAtOnce: () => undefined,
    store,
    call: store,
  };
  const served = new ClientSession(stream, { now: () => 0, soon: queueMicrotask }, service, () => undefined);
  async function send(frame, times = 1) {
    const bytes = encodeFrames([frame]);
    for (let sent = 0; sent < times; sent++) stream.emit('data', bytes);
    await nextTurn();
    return written.splice(0).map(({ kind, body }) => (kind === 'error' ? JSON.parse(body).code : kind));
  }
  return { served, send, store, destroy: stream.destroy };
}

function command(verb, fields = {}, partition = 0) {
  const whole = { ...requestOf(verb, '\0key'), caller: 1, number: 5, lowestOpen: 5, beganAt: 0, ...fields };
  return { kind: 'store', id: 1, body: encodeRequest(partition, whole) };
}

/** A write of which 16 reach the bound of bytes, which is lowered until the end of the test. */
function largeWrite() {
  const { bytes } = clientBounds;
  onTestFinished(() => void (clientBounds.bytes = bytes));
  const write = command('set', { value: 'x'.repeat(1_000) });
  clientBounds.bytes = 16 * write.body.length;
  return write;
}

test('calls and watches are bounded apart', async () => {
  const { send, store } = session();
  expect(await send(command('await-change'), clientBounds.calls + 1)).toEqual(['overloaded']);
  expect(await send(command('get'), clientBounds.calls + 1)).toEqual(['overloaded']);
  expect(store).toHaveBeenCalledTimes(2 * clientBounds.calls);
});

test('the bytes of open calls are bounded, and those of ended ones do not count', async () => {
  const { send } = session(async () => Buffer.alloc(1));
  expect(clientBounds.bytes).toBe(16 * mebibyte.length);
  const large = largeWrite();
  expect((await send(large, 17)).filter((kind) => kind !== 'result')).toEqual(['overloaded']);
  expect(await send(large)).toEqual(['result']);
});

test('a client that does not read gets no more large values, but the results of its writes, and is cut off at last', async () => {
  const { send, destroy } = session(async () => mebibyte);
  expect((await send(command('get'), 9)).slice(7)).toEqual(['result', 'overloaded']);
  expect(await send(command('increment'))).toEqual(['result']);
  expect(destroy).not.toHaveBeenCalled();
  await send({ kind: 'ping', id: 0, body: Buffer.alloc(0) }, 9);
  expect(destroy).toHaveBeenCalledOnce();
});

test.each([
  ['a command that is cut short', { ...command('get'), body: Buffer.alloc(12) }],
  ['a partition that does not exist', command('get', {}, 4)],
  ['a key that is too long', command('get', { key: 'x'.repeat(2_000) })],
  ['a value that is too large', command('set', { value: 'x'.repeat(1_500_000) })],
  ['a key without the name of a store', command('set', { key: 'key' })],
  ['a number that is no integer', command('set', { number: 5.5 })],
  ['numbers that are far apart', command('set', { number: 2 ** 50 })],
  ['a result', { kind: 'result', id: 1, body: Buffer.from('{"method":"status"}') }],
  ['a call that is no JSON', { kind: 'call', id: 1, body: Buffer.from('{') }],
])('%s closes the connection', async (_, frame) => {
  const { send, store, destroy } = session();
  await send(frame);
  expect([destroy.mock.calls.length, store.mock.calls.length]).toEqual([1, 0]);
});

const call = (method, topic = 't') => ({
  kind: 'call',
  id: 1,
  body: Buffer.from(
    JSON.stringify({ method, topic, member: 'm', from: 'f', base64: '', stamp: '', poll: 1, taken: [] }),
  ),
});

test('polls and posts count as watches, and other calls do not', async () => {
  const { send } = session();
  await send(command('await-change'), clientBounds.calls);
  for (const method of ['receive', 'post']) expect(await send(call(method))).toEqual(['overloaded']);
  for (const method of ['status', 'unsubscribe']) expect(await send(call(method))).toEqual([]);
});

test('calls that have failed do not count', async () => {
  const { send } = session(() => failure('disk_full'));
  await send(largeWrite(), 16);
  expect(await send(command('get'))).toEqual(['disk_full']);
});

test('a connection has 64 subscriptions, and one that ends makes room', async () => {
  const { send, destroy } = session();
  for (let topic = 0; topic < 64; topic++) await send(call('receive', `${topic}`));
  for (const frame of [call('post'), call('unsubscribe', '0'), call('receive', 'a')]) await send(frame);
  expect(destroy).not.toHaveBeenCalled();
  await send(call('receive', 'b'));
  expect(destroy).toHaveBeenCalledOnce();
});

test.each([
  ['the longest key', command('set', { key: 'x'.repeat(1_280) }), true],
  ['the largest value', command('set', { value: 'x'.repeat(2 ** 20 + 8) }), true],
  ['a read without a key', command('time', { key: '', number: -1 }), true],
  ['a name that is cut short', command('set', { key: '\x02a' }), false],
  ['a number below the lowest', command('set', { number: 4 }), false],
  ['a negative number', command('set', { lowestOpen: -1 }), false],
  [
    'one large step',
    command('sequence', { steps: [requestOf('get', ''), requestOf('set', '', 'x'.repeat(2 ** 21))] }),
    false,
  ],
])('whether %s is served', async (_, frame, isServed) => {
  const { send, store } = session();
  await send(frame);
  expect(store).toHaveBeenCalledTimes(Number(isServed));
});

test.each([
  ['the only call', ['get'], [1]],
  ['calls that end together', ['get', 'get'], []],
  ['a watch', ['await-change'], []],
  ['a refusal', ['delete'], []],
  ['hits', ['tally', 'tally'], [2]],
])('which responses to %s leave before the next turn', async (_, verbs, expected) => {
  const writes = [];
  const stream = Object.assign(new EventEmitter(), {
    write: (bytes) => writes.push(new FrameDecoder().read(bytes).length),
  });
  const service = {
    partitions: 1,
    storeAtOnce: (_partition, { verb }) => verb === 'tally' && Buffer.of(),
    store: async (_partition, { verb }) => (verb === 'delete' ? failure('disk_full') : Buffer.of()),
  };
  new ClientSession(stream, { now: () => 0, soon() {} }, service).sendView(Buffer.from('not for a stranger'));
  stream.emit('data', encodeFrames(verbs.map((verb) => command(verb))));
  await nextTurn();
  expect(writes).toEqual(expected);
});
