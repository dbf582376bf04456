import { EngramError, instant, parseNodeId, plusMs } from '@engram/kernel';
import { afterEach, expect, test } from 'vitest';
import { encodeMessage } from './codec.js';
import { ForwardedCalls, type ForwardedCall } from './gen/engram/v1/peer.js';
import { connectTo, identity, startPeer, type PeerLoopback } from '../test/peers.js';
import { serveForwardedCalls, type ServeForwardedOptions } from './call-receiver.js';
import { CallSender, type CallSenderOptions, type SentCall } from './call-sender.js';
import type { CallHandler } from './served-call.js';
import { callPeer, type FrameStream, type PeerCall } from './index.js';

const open: { close(): unknown }[] = [];
afterEach(async () => {
  for (const opened of open.splice(0)) await opened.close();
});

interface Called {
  readonly peer: PeerLoopback;
  readonly streams: FrameStream[];
}

async function called(
  answer: CallHandler,
  options: Partial<ServeForwardedOptions> = {},
  messageBytesMax?: number,
): Promise<Called> {
  const streams: FrameStream[] = [];
  const peer = await startPeer({
    channel: 'forwarding',
    stream: messageBytesMax === undefined ? {} : { frameBytesMax: messageBytesMax },
    accept: (caller, stream) => (
      streams.push(stream),
      serveForwardedCalls(stream, { peer: caller, answer, metadata: { 'x-engram-forwarded-by': caller }, ...options })
    ),
  });
  open.push(peer);
  return { peer, streams };
}

function sender(
  { peer }: Called,
  options: Partial<CallSenderOptions> = {},
  caller: Partial<PeerCall> = {},
): CallSender {
  const n2 = parseNodeId('n2');
  return new CallSender(
    (listener) => {
      const socket = connectTo(peer.address);
      open.push({ close: () => socket.destroy() });
      return callPeer(socket, { channel: 'forwarding', self: identity('n1'), peer: n2, ...caller }, listener);
    },
    { peer: n2, onClosed: () => undefined, ...options },
  );
}

const call = (text: string, changes: Partial<SentCall> = {}): SentCall => ({
  method: 'Store',
  request: Buffer.from(text),
  metadata: new Map([['traceparent', '00-1']]),
  timeoutMs: 5_000,
  ...changes,
});
const upper: CallHandler = async (_method, request) => ({
  outcome: 'answered',
  response: Buffer.from(request.toString().toUpperCase()),
  metadata: undefined,
});
const texts = (outcomes: readonly { readonly kind: string; readonly response?: Uint8Array }[]): string[] =>
  outcomes.map(({ kind, response }) => (response === undefined ? kind : Buffer.from(response).toString()));

/** A handler that answers a request when the test calls `finish`. */
function slow(): { readonly answer: CallHandler; readonly heard: string[]; finish(text: string): void } {
  const held = new Map<string, () => void>();
  const heard: string[] = [];
  return {
    heard,
    answer: (_method, request) =>
      new Promise((resolve) => {
        heard.push(request.toString());
        held.set(request.toString(), () =>
          resolve({ outcome: 'answered', response: Buffer.from(request), metadata: undefined }),
        );
      }),
    finish: (text) => held.get(text)!(),
  };
}

async function until(holds: () => boolean): Promise<void> {
  while (!holds()) await new Promise((resolve) => setImmediate(resolve));
}

test('calls of one event loop turn are sent in one frame, and so are their answers', async () => {
  const far = await called(upper);
  const near = sender(far);

  const outcomes = await Promise.all(['a', 'b', 'c'].map((text) => near.call(call(text))));

  expect(texts(outcomes)).toEqual(['A', 'B', 'C']);
  expect(far.streams[0]!.stats()).toMatchObject({ framesReceived: 1, framesSent: 1 });
});

test('answers are matched to their calls in any order', async () => {
  const far = slow();
  const near = sender(await called(far.answer));

  const first = near.call(call('first'));
  const second = near.call(call('second'));
  await until(() => far.heard.length === 2);
  far.finish('second');
  expect(texts([await second])).toEqual(['second']);
  far.finish('first');

  expect(texts([await first])).toEqual(['first']);
});

test('the other node receives the metadata of the client, the forwarding node and the timeout', async () => {
  const seen: unknown[] = [];
  const near = sender(
    await called(async (method, _request, received) => {
      const { metadata } = received;
      seen.push(
        method,
        metadata.get('traceparent'),
        metadata.get('x-engram-forwarded-by'),
        Math.round((Number(received.getDeadline()) - Date.now()) / 1_000),
      );
      return { outcome: 'answered', response: Buffer.alloc(0), metadata: undefined };
    }),
  );

  await near.call(
    call('a', {
      timeoutMs: 60_000,
      metadata: new Map([
        ['traceparent', '00-1'],
        ['x-engram-forwarded-by', 'n9'],
        ['no key', 'x'],
      ]),
    }),
  );

  expect(seen).toEqual(['Store', ['00-1'], ['n1'], 60]);
});

test('an error of the other node is returned unchanged', async () => {
  const near = sender(
    await called(async () => ({
      outcome: 'failed',
      error: new EngramError('not_primary', 'Ask n3.', { details: { node: 'n3' } }),
      context: {},
    })),
  );

  expect(await near.call(call('a'))).toMatchObject({
    kind: 'refused',
    error: { code: 'not_primary', message: 'Ask n3.', details: { node: 'n3' } },
  });
});

test('a node that refuses the connection has received none of the calls', async () => {
  const near = sender(await called(upper), {}, { self: identity('n1', 'green') });

  expect(await near.call(call('a'))).toMatchObject({
    kind: 'disconnected',
    written: false,
    end: { error: { code: 'invalid_argument' } },
  });
});

test('a call without an answer times out, is cancelled or is disconnected, and may have happened', async () => {
  const far = slow();
  const over: boolean[] = [];
  const there = await called(far.answer);
  const near = sender(there, { onClosed: (connected) => over.push(connected) });
  const gone = new AbortController();

  const late = near.call(call('late', { timeoutMs: 100 }));
  const left = near.call(call('gone', { signal: gone.signal }));
  const lost = near.call(call('lost'));
  await until(() => far.heard.length === 3);
  expect(await late).toEqual({ kind: 'timeout', written: true });
  gone.abort();
  expect(await left).toEqual({ kind: 'cancelled', written: true });
  there.streams[0]!.fail(new EngramError('unavailable', 'Broken on purpose.'));

  expect(await lost).toMatchObject({ kind: 'disconnected', written: true });
  expect([over, near.waiting]).toEqual([[true], 0]);
});

test.each([
  ['is refused and ends the stream, if the clock of its sender has stood still', 99, 'refused', true],
  ['times out, also if its refusal is read before its timer runs', 100, 'timeout', false],
])('a call that arrives after its deadline %s', async (_, senderMs, kind, ends) => {
  const times = { sender: 0, receiver: 0 };
  const clockOf = (side) => ({
    now: () => plusMs(instant(0), times[side]),
    schedule: () => () => undefined,
    soon: setImmediate,
  });
  const peer = await startPeer({
    channel: 'forwarding',
    stream: { clock: clockOf('receiver') },
    accept: (caller, stream) => serveForwardedCalls(stream, { peer: caller, answer: upper, metadata: {} }),
  });
  open.push(peer);
  let hasEnded = false;
  const near = sender(
    { peer, streams: [] },
    { onClosed: () => (hasEnded = true) },
    { stream: { clock: clockOf('sender') } },
  );
  expect(texts([await near.call(call('a'))])).toEqual(['A']);

  times.receiver = 500;
  const late = near.call(call('b', { timeoutMs: 100 }));
  await new Promise(setImmediate);
  times.sender = senderMs;

  expect([(await late).kind, hasEnded]).toEqual([kind, ends]);
});

test('a stopping node receives no new calls, and answers the earlier ones', async () => {
  const far = slow();
  const stopping = new AbortController();
  const over: boolean[] = [];
  const near = sender(await called(far.answer, { stopping: stopping.signal }), {
    onClosed: (connected) => over.push(connected),
  });

  const before = near.call(call('before'));
  await until(() => far.heard.length === 1);
  stopping.abort();
  await until(() => over.length === 1);
  far.finish('before');

  expect(texts([await before])).toEqual(['before']);
  await near.flushed;
});

test('calls above the limit of either end are refused and not executed', async () => {
  const far = slow();
  const there = await called(far.answer, { callsMax: 2 });
  const bounded = sender(there, { callsMax: 3 });

  const outcomes = ['a', 'b', 'c', 'd'].map((text) => bounded.call(call(text)));

  expect(await outcomes[3]).toMatchObject({ kind: 'refused', error: { code: 'overloaded' } });
  expect(await outcomes[2]).toMatchObject({ kind: 'refused', error: { code: 'overloaded' } });
  expect(far.heard).toEqual(['a', 'b']);
  expect(await sender(there, { bytesMax: 0 }).call(call('e'))).toMatchObject({
    kind: 'refused',
    error: { code: 'overloaded' },
  });
});

test('a request that is too large for a frame is refused, and the others of its turn are answered', async () => {
  const near = sender(await called(upper), {}, { stream: { frameBytesMax: 2_000 } });

  const outcomes = await Promise.all([near.call(call('a')), near.call(call('x'.repeat(3_000))), near.call(call('b'))]);

  expect(texts(outcomes)).toEqual(['A', 'refused', 'B']);
  expect(outcomes[1]).toMatchObject({ error: { code: 'payload_too_large' } });
});

test('handlers are notified when the caller no longer needs the answer', async () => {
  let served = 0;
  const cancelled: number[] = [];
  const there = await called((_method, _request, call) => {
    const id = (served += 1);
    call.once('cancelled', () => cancelled.push(id));
    return new Promise(() => undefined);
  });
  const near = sender(there);
  const gone = new AbortController();

  void near.call(call('stays'));
  void near.call(call('goes', { signal: gone.signal }));
  await until(() => served === 2);
  gone.abort();

  await until(() => cancelled.length > 0);
  expect(cancelled).toEqual([2]);
});

test('many large answers wait for the network, and the stream stays open @slow', async () => {
  const mebibyte = Buffer.alloc(1024 * 1024);
  const far = await called(async () => ({ outcome: 'answered', response: mebibyte, metadata: undefined }));
  const near = sender(far);

  const outcomes = await Promise.all(Array.from({ length: 40 }, () => near.call(call('a'))));

  expect(outcomes.map(({ kind }) => kind)).toEqual(Array(40).fill('answered'));
  expect(far.streams).toHaveLength(1);
});

test('an answer that would exceed the limit for waiting answers becomes an error', async () => {
  const far = await called(
    async () => ({ outcome: 'answered', response: Buffer.alloc(1024 * 1024), metadata: undefined }),
    { answerBytesMax: 2 * 1024 * 1024 },
  );
  const near = sender(far);

  const outcomes = await Promise.all(['a', 'b', 'c'].map((text) => near.call(call(text))));

  expect(outcomes[2]).toMatchObject({ kind: 'refused', error: { code: 'overloaded' } });
  expect(outcomes[0]).toMatchObject({ kind: 'answered' });
});

test('handlers are notified when the calling node disconnects', async () => {
  const cancelled: boolean[] = [];
  const there = await called(
    (_method, _request, served) => (served.once('cancelled', () => cancelled.push(true)), new Promise(() => undefined)),
  );
  const near = sender(there);

  void near.call(call('a'));
  await until(() => there.streams[0]?.stats().framesReceived === 1);
  there.streams[0]!.fail(new EngramError('unavailable', 'Broken on purpose.'));

  await until(() => cancelled.length === 1);
});

test('bytes that cannot be decoded end the stream', async () => {
  const { peer } = await called(upper);
  const { stream, events } = peer.call(identity('n1'), 'n2');

  await events.opened_.promise;
  stream.send(Buffer.from('ff', 'hex'));

  expect(await events.closed_.promise).toMatchObject({ by: 'failure', error: { code: 'invalid_argument' } });
});

test.each([
  ['a million empty calls', Buffer.alloc(2_000_000, Buffer.from([0x0a, 0]))],
  ['two calls with one number', encodeMessage(ForwardedCalls, { calls: [1, 1].map(numbered), cancelled: [] }, 'calls')],
])('a frame with %s ends the stream at once', async (_name, frame) => {
  const { peer } = await called(() => new Promise(() => undefined));
  const { stream, events } = peer.call(identity('n1'), 'n2');
  stream.send(frame);
  expect(await events.closed_.promise).toMatchObject({ by: 'failure', error: { code: 'invalid_argument' } });
});

function numbered(id: number): ForwardedCall {
  return { id, method: 'Store', request: Buffer.alloc(0), timeoutMs: 1_000, metadata: new Map() };
}

test('a stream that must end answers its calls first', async () => {
  const other: Called = await called(
    (...request) => (other.streams[0]!.drain('its key was removed'), upper(...request)),
  );
  const calls = sender(other);
  expect(texts([await calls.call(call('a'))])).toEqual(['A']);
  await calls.flushed;
});

test('the bytes of a call count only until it ends, also without an answer', async () => {
  const near = sender(await called(upper), { bytesMax: 1 });
  const outcomes = [await near.call(call('a', { signal: AbortSignal.abort() }))];
  for (const text of 'bc') outcomes.push(await near.call(call(text, { timeoutMs: 300_000 })));
  expect(texts(outcomes)).toEqual(['cancelled', 'B', 'C']);
});
