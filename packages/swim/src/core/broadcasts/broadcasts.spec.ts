import { deepStrictEqual } from 'node:assert';
import { Random } from '@engram/kernel';
import { describe, expect, test, vi } from 'vitest';
import {
  addressOf,
  CoreHarness,
  claim,
  id,
  identity,
  kindsOf,
  readable,
  sentMessages,
} from '../../../test/swim-fixtures.js';

const bytes = Uint8Array.of(1, 2, 3);
const message = (low: number, size = 3) => ({
  kind: 'broadcast' as const,
  origin: id('x'),
  high: 1,
  low,
  topic: 'news',
  bytes: new Uint8Array(size),
});

describe('a broadcast', () => {
  test('of this node is piggybacked like a claim', () => {
    const bench = CoreHarness.joined(['b']);
    expect(bench.dispatch({ kind: 'broadcast', request: 3, topic: 'news', bytes })).toEqual([
      { kind: 'request-completed', request: 3 },
    ]);
    expect(sentMessages(bench.runMs(250), 'broadcast')[0]).toMatchObject({
      to: addressOf('b'),
      message: { origin: 'a', topic: 'news', bytes },
    });
  });

  test('of another node is delivered once and passed on', () => {
    const bench = CoreHarness.joined(['b', 'c']);
    expect(bench.datagram(identity('b'), message(1))).toEqual([
      { kind: 'broadcast-received', from: 'x', topic: 'news', bytes: message(1).bytes },
    ]);
    expect(bench.datagram(identity('c'), message(1))).toEqual([]);
    expect(sentMessages(bench.runMs(250), 'broadcast').length).toBeGreaterThan(0);
  });

  test('of this node that comes back is not delivered to it', () => {
    const bench = CoreHarness.joined(['b']);
    bench.dispatch({ kind: 'broadcast', request: 3, topic: 'news', bytes });
    const [sent] = sentMessages(bench.runMs(250), 'broadcast');
    expect(bench.datagram(identity('b'), sent?.message as never)).toEqual([]);
  });

  test('that is a copy has a valid number, also when the count of copies wraps around', () => {
    const bench = CoreHarness.joined(['b']);
    const draw = vi.spyOn(Random.prototype, 'uint32').mockReturnValue(2 ** 32 - 1);
    bench.dispatch({ kind: 'broadcast', request: 2, topic: 't', bytes: Uint8Array.of(1), isCopy: true });
    draw.mockRestore();
    expect(sentMessages(bench.runMs(500), 'broadcast')[0]!.message.low).toBe(0);
  });

  test('is dropped after its last transmission', () => {
    const bench = CoreHarness.joined(['b']);
    bench.dispatch({ kind: 'broadcast', request: 3, topic: 'news', bytes });
    expect(sentMessages(bench.runWellMs(60_000), 'broadcast')).toHaveLength(8);
    expect(bench.core.stats().broadcastsQueued).toBe(0);
  });

  test('is refused while the queue is full, and accepted again later', () => {
    const bench = CoreHarness.joined(['b'], { broadcastsMax: 2 });
    const sent = [1, 2, 3].map((request) => bench.dispatch({ kind: 'broadcast', request, topic: 't', bytes })[0]);
    expect(sent.map((effect) => effect?.kind)).toEqual(['request-completed', 'request-completed', 'request-refused']);
    expect(sent[2]).toMatchObject({ code: 'overloaded' });
    bench.runWellMs(60_000);
    expect(kindsOf(bench.dispatch({ kind: 'broadcast', request: 4, topic: 't', bytes }))).toEqual([
      'request-completed',
    ]);
  });

  test('of a node that is alone is never refused', () => {
    const bench = CoreHarness.joined([], { broadcastsMax: 2 });
    const effects = [1, 2, 3].flatMap((request) => bench.dispatch({ kind: 'broadcast', request, topic: 't', bytes }));
    expect(kindsOf(effects)).toEqual(['request-completed', 'request-completed', 'request-completed']);
    expect(bench.core.stats().broadcastsQueued).toBe(2);
  });

  test('in a backlog is sent in further datagrams, up to a limit', () => {
    const bench = CoreHarness.joined(['b', 'c', 'd'], { periodMs: 60_000, broadcastsMax: 1_000 });
    for (let low = 0; low < 1_000; low++) bench.datagram(identity('b'), message(low, 100));
    const datagrams = kindsOf(bench.runMs(200)).filter((kind) => kind === 'send-datagram').length;
    expect(datagrams).toBeGreaterThanOrEqual(45);
    expect(datagrams).toBeLessThanOrEqual(48);
  });

  test('of another node replaces the one with the most transmissions when the queue is full', () => {
    const bench = CoreHarness.joined(['b'], { broadcastsMax: 5 });
    for (let low = 0; low < 500; low++) bench.datagram(identity('b'), message(low));
    expect(bench.core.stats().broadcastsQueued).toBe(5);
  });

  test('and claims about members do not starve each other', () => {
    const bench = CoreHarness.joined([]);
    bench.datagram(identity('b'), ...Array.from({ length: 100 }, (_, i) => claim(`m${i}`)));
    for (let low = 0; low < 20; low++) bench.datagram(identity('b'), message(low, 200));
    const effects = bench
      .runMs(250)
      .filter(({ kind }) => kind === 'send-datagram')
      .slice(0, 1);
    expect(sentMessages(effects, 'broadcast').length).toBeGreaterThan(0);
    expect(sentMessages(effects, 'claim').length).toBeGreaterThan(5);
  });

  test('that exceeds this node’s own datagrams is delivered but not passed on', () => {
    const bench = CoreHarness.joined(['b']);
    expect(kindsOf(bench.datagram(identity('b'), message(1, 2_000)))).toEqual(['broadcast-received']);
    expect(bench.core.stats().broadcastsQueued).toBe(0);
  });
});

describe('a message to one member', () => {
  const send = (bench: CoreHarness, reliable: boolean, payload = bytes) =>
    bench.dispatch({ kind: 'send-message', request: 8, to: id('b'), bytes: payload, reliable });

  test('goes by datagram and completes at once', () => {
    expect(readable(send(CoreHarness.joined(['b']), false))).toEqual([
      {
        kind: 'send-datagram',
        to: addressOf('b'),
        says: [{ kind: 'message', target: id('b'), generation: 1_000, bytes }],
      },
      { kind: 'request-completed', request: 8 },
    ]);
  });

  test('that must be reliable goes by stream and completes when the peer has received it', () => {
    const bench = CoreHarness.joined(['b']);
    const large = new Uint8Array(100_000);
    deepStrictEqual(readable(send(bench, true, large)), [
      {
        kind: 'open-stream',
        stream: 1,
        to: addressOf('b'),
        says: [{ kind: 'message', target: id('b'), generation: 1_000, bytes: large }],
      },
    ]);
    expect(bench.frame(1, identity('b'), { kind: 'received' })).toEqual([
      { kind: 'close-stream', stream: 1 },
      { kind: 'request-completed', request: 8 },
    ]);
  });

  test('that is not acknowledged is refused as unavailable', () => {
    const bench = CoreHarness.joined(['b']);
    send(bench, true);
    expect(bench.dispatch({ kind: 'stream-closed', stream: 1, reason: 'reset' })).toMatchObject([
      { kind: 'request-refused', request: 8, code: 'unavailable' },
    ]);
  });

  test('is refused as overloaded when too many streams are open', () => {
    const bench = CoreHarness.joined(['b'], { streamsMax: 2 });
    expect([1, 2, 3].map(() => send(bench, true)[0]?.kind)).toEqual(['open-stream', 'open-stream', 'request-refused']);
  });

  test.each([
    [false, 0],
    [true, -1],
  ])('is received (reliable: %s)', (reliable, stream) => {
    const bench = CoreHarness.joined(['b']);
    const received =
      stream === 0
        ? bench.datagram(identity('b'), { kind: 'message', target: id('a'), generation: 1_000, bytes })
        : bench.frame(stream, identity('b'), { kind: 'message', target: id('a'), generation: 1_000, bytes });
    expect(received[0]).toEqual({ kind: 'message-received', from: 'b', bytes, reliable });
    expect(readable(received).slice(1)).toEqual(
      reliable ? [{ kind: 'send-stream', stream: -1, says: [{ kind: 'received' }] }] : [],
    );
  });

  test('that was recorded for another member, or for an earlier generation, is rejected', () => {
    const bench = CoreHarness.joined(['b']);
    const misdirected = { kind: 'rejected', reason: 'misdirected', from: addressOf('b') };
    expect(bench.datagram(identity('b'), { kind: 'message', target: id('c'), generation: 1_000, bytes })).toEqual([
      misdirected,
    ]);
    expect(bench.datagram(identity('b'), { kind: 'message', target: id('a'), generation: 999, bytes })).toEqual([
      misdirected,
    ]);
    expect(bench.frame(-1, identity('b'), { kind: 'message', target: id('c'), generation: 1_000, bytes })).toEqual([
      misdirected,
      { kind: 'close-stream', stream: -1 },
    ]);
    // A stream cannot be replayed, and the sender may not know of the restart yet.
    expect(
      kindsOf(bench.frame(-1, identity('b'), { kind: 'message', target: id('a'), generation: 999, bytes })),
    ).toEqual(['message-received', 'send-stream']);
  });
});
