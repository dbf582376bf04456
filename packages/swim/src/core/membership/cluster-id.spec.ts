/** How a node handles cluster ids: its own, a different one, and none. */
import { Random } from '@engram/kernel';
import { describe, expect, test } from 'vitest';
import {
  addressOf,
  CoreHarness,
  claim,
  cluster,
  clusterHeader,
  header,
  id,
  identity,
  kindsOf,
} from '../../../test/swim-fixtures.js';
import { clusterTagOf, decodePacket, encodePacket } from '../transport/codec.js';
import type { SwimEffect } from '../messages.js';
import { SwimCore } from '../swim.js';
import type { WireMessage } from '../transport/wire.js';

const packet = (clusterId: string | undefined, ...messages: WireMessage[]): Uint8Array =>
  encodePacket(clusterHeader(clusterId), { from: identity('b'), messages });
const introduction = (clusterId: string): WireMessage => ({ kind: 'cluster-id', clusterId });
const ping: WireMessage = { kind: 'ping', seq: 5, target: id('a'), view: 0 };
const isIntroducedBy = (bytes: Uint8Array): unknown => {
  const outcome = decodePacket(bytes, header, 'stream', {
    datagramBytesMax: 8_192,
    streamBytesMax: 1_048_576,
    metadataBytesMax: 16_384,
  });
  return outcome.kind === 'packet' && outcome.packet.messages.find(({ kind }) => kind === 'cluster-id');
};
const told = (bench: CoreHarness, ...bytes: Uint8Array[]): readonly SwimEffect[] =>
  bytes.flatMap((each) => bench.dispatch({ kind: 'datagram-received', from: addressOf('b'), bytes: each }));
const learned = (clusterId: string): SwimEffect => ({ kind: 'cluster-id-learned', clusterId });
const formed = (): CoreHarness => {
  const bench = CoreHarness.joined(['b']);
  bench.dispatch({ kind: 'set-cluster-id', request: 7, clusterId: 'one' });
  return bench;
};

describe('a node that knows no id', () => {
  /** What the node receives on the stream that it opened to `b`. */
  const answered = (bench: CoreHarness, bytes: Uint8Array): readonly SwimEffect[] =>
    bench.dispatch({ kind: 'stream-received', stream: 1, from: addressOf('b'), bytes });

  test('asks a member of a cluster, takes the id from its answer, and then refuses every other id', () => {
    const bench = CoreHarness.joined([]);
    expect(told(bench, packet('one', introduction('one'), claim('c')))).toMatchObject([
      { kind: 'open-stream', stream: 1, to: addressOf('b') },
    ]);
    expect([bench.core.clusterId, bench.states()]).toEqual([undefined, { a: 'alive' }]);
    expect(answered(bench, packet('one', introduction('one'), claim('c'), { kind: 'sync-done' }))).toContainEqual(
      learned('one'),
    );
    expect(bench.core.clusterId).toBe('one');
    expect(told(bench, packet('two', introduction('two'), claim('d')))).toEqual([
      { kind: 'rejected', reason: 'other-cluster-id', from: addressOf('b') },
    ]);
    expect(bench.states()).toEqual({ a: 'alive', c: 'alive' });
    expect(bench.core.stats().rejected['other-cluster-id']).toBe(1);
  });

  test('asks at most once a period, however many members have an id', () => {
    const bench = CoreHarness.joined([], { periodMs: 1_000 });
    const asked = Array.from({ length: 50 }, () => told(bench, packet('one', introduction('one')))).flat();
    expect(kindsOf(asked)).toEqual(['open-stream']);
  });

  test('answers members of a cluster, but ignores their claims unless it asked for them', () => {
    const bench = CoreHarness.joined([]);
    const answers = told(
      bench,
      packet('one', introduction('one'), ping, claim('c'), {
        kind: 'broadcast',
        origin: id('c'),
        high: 1,
        low: 1,
        topic: 't',
        bytes: Uint8Array.of(1),
      }),
    );
    expect(kindsOf(answers)).toEqual(['open-stream', 'send-datagram']);
    expect(answers.map((effect) => 'bytes' in effect && clusterTagOf(effect.bytes))).toEqual([0, 0]);
    const served = (...messages: WireMessage[]): string[] =>
      kindsOf(
        bench.dispatch({
          kind: 'stream-received',
          stream: -1,
          from: addressOf('b'),
          bytes: packet('one', introduction('one'), claim('c'), ...messages),
        }),
      );
    expect(served({ kind: 'sync-wants', ids: [] })).toEqual(['send-stream']);
    expect(served({ kind: 'message', target: id('a'), generation: 1_000, bytes: Uint8Array.of(1) })).toEqual([
      'close-stream',
    ]);
    expect([bench.core.clusterId, bench.states()]).toEqual([undefined, { a: 'alive' }]);
  });

  test('rejects an id that does not match the header', () => {
    const bench = CoreHarness.joined([]);
    const lies = [packet('one', introduction('two'), claim('c')), packet(undefined, introduction('two'), claim('c'))];
    expect(told(bench, ...lies)).toEqual(
      lies.map(() => ({ kind: 'rejected', reason: 'bad-message', from: addressOf('b') })),
    );
    expect(bench.core.clusterId).toBeUndefined();
    expect(bench.states()).toEqual({ a: 'alive' });
  });

  test('spreads the id that it has learnt', () => {
    const bench = CoreHarness.joined(['b', 'c']);
    bench.runWellMs(10_000);
    const [asked] = told(bench, packet('one', introduction('one')));
    bench.dispatch({
      kind: 'stream-received',
      stream: asked?.kind === 'open-stream' ? asked.stream : 0,
      from: addressOf('b'),
      bytes: packet('one', introduction('one'), { kind: 'sync-done' }),
    });
    const sent = bench
      .runMs(1_000)
      .flatMap((effect) => (effect.kind === 'send-datagram' ? [isIntroducedBy(effect.bytes)] : []));
    expect(sent).toContainEqual(introduction('one'));
  });
});

describe('a node that knows the id', () => {
  test('accepts packets of a node that does not', () => {
    const bench = formed();
    told(bench, packet(undefined, claim('c')));
    expect(bench.states()).toMatchObject({ c: 'alive' });
  });

  test('never sends more bytes to an unproven address than it received, even if that node lacks the id', () => {
    const question = packet(undefined, ping);
    const [answer] = told(formed(), question);
    expect(answer?.kind === 'send-datagram' && answer.bytes.length).toBeLessThanOrEqual(question.length);
  });

  test('includes it in every frame', () => {
    const bench = formed();
    const frames = [
      ...bench.runMs(40_000),
      ...bench.dispatch({
        kind: 'stream-received',
        stream: -1,
        from: addressOf('b'),
        bytes: packet('one', introduction('one'), { kind: 'sync-wants', ids: [] }),
      }),
    ];
    const named = frames.flatMap((effect) =>
      effect.kind === 'open-stream' || effect.kind === 'send-stream' ? [isIntroducedBy(effect.bytes)] : [],
    );
    expect(named.length).toBeGreaterThan(2);
    expect(new Set(named.map((each) => JSON.stringify(each)))).toEqual(new Set([JSON.stringify(introduction('one'))]));
  });

  test('answers a stream from another cluster with its header, and the join fails for that reason', () => {
    const refused = formed().dispatch({
      kind: 'stream-received',
      stream: -1,
      from: addressOf('b'),
      bytes: packet('two', introduction('two'), { kind: 'sync-wants', ids: [] }),
    });
    expect(refused).toEqual([
      { kind: 'rejected', reason: 'other-cluster-id', from: addressOf('b') },
      { kind: 'send-stream', stream: -1, bytes: clusterHeader('one') },
      { kind: 'close-stream', stream: -1 },
    ]);
    const joining = CoreHarness.withClusterId({ clusterId: 'two' });
    joining.dispatch({ kind: 'seeds-resolved', addresses: [addressOf('b')] });
    joining.dispatch({ kind: 'join', request: 1 });
    expect(
      joining.dispatch({ kind: 'stream-received', stream: 1, from: addressOf('b'), bytes: clusterHeader('one') }),
    ).toContainEqual({
      kind: 'join-finished',
      request: 1,
      contacted: [],
      failed: [{ address: addressOf('b'), reason: 'other-cluster-id' }],
    });
  });

  test('refuses every other id', () => {
    const bench = formed();
    told(
      bench,
      packet('two', introduction('two')),
      packet('one', introduction('two')),
      packet(undefined, introduction('two')),
    );
    bench.dispatch({
      kind: 'stream-received',
      stream: -1,
      from: addressOf('b'),
      bytes: packet('two', introduction('two'), { kind: 'sync-wants', ids: [] }),
    });
    expect(bench.core.clusterId).toBe('one');
    expect(bench.dispatch({ kind: 'set-cluster-id', request: 8, clusterId: 'two' })).toMatchObject([
      { kind: 'request-refused', request: 8, code: 'id_conflict' },
    ]);
    expect(bench.dispatch({ kind: 'set-cluster-id', request: 9, clusterId: 'one' })).toEqual([
      { kind: 'request-completed', request: 9 },
    ]);
    expect(bench.core.clusterId).toBe('one');
  });
});

test('an invalid id is refused', () => {
  expect(CoreHarness.joined([]).dispatch({ kind: 'set-cluster-id', request: 1, clusterId: '.no' })).toMatchObject([
    { kind: 'request-refused', code: 'invalid_argument' },
  ]);
  expect(
    () =>
      new SwimCore({ cluster, clusterId: '', id: id('a'), address: addressOf('a'), generation: 1 }, Random.fromSeed(1)),
  ).toThrow(/cluster id/);
});
