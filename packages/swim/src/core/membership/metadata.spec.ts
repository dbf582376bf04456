import { describe, expect, test } from 'vitest';
import { EngramError } from '@engram/kernel';
import {
  addressOf,
  CoreHarness,
  claim,
  generationOfTests,
  id,
  identity,
  kindsOf,
  readable,
  sentMessages,
} from '../../../test/swim-fixtures.js';
import { checkMetadata, metadataHash } from './metadata.js';
import type { Claim } from '../transport/wire.js';

const small = Uint8Array.of(1, 2, 3);
const large = new Uint8Array(1_000).fill(7);
const inline = (version: number, bytes: Uint8Array) => ({ version, bytesLength: bytes.length, bytes, hash: undefined });
const hashed = (version: number, bytes: Uint8Array) => ({
  version,
  bytesLength: bytes.length,
  bytes: undefined,
  hash: metadataHash(bytes),
});

test('metadata over the limit is refused with an error that names both sizes', () => {
  expect(() => checkMetadata(new Uint8Array(11), { metadataBytesMax: 10 })).toThrow(EngramError);
  expect(() => checkMetadata(new Uint8Array(11), { metadataBytesMax: 10 })).toThrow(
    'metadata of 11 bytes is larger than the 10 allowed',
  );
  expect(() => checkMetadata(new Uint8Array(10), { metadataBytesMax: 10 })).not.toThrow();
});

describe('metadata of this node', () => {
  test('is sent with gossip when it is small', () => {
    const bench = new CoreHarness({}, 'a', small);
    bench.dispatch({ kind: 'join', request: 1 });
    bench.datagram(identity('b'), claim('b'));
    expect(sentMessages(bench.runMs(250), 'claim').map(({ message }) => message)).toContainEqual(
      claim('a', 'alive', { metadata: inline(1, small) }),
    );
  });

  test('is sent as a hash when it is large', () => {
    const bench = new CoreHarness({}, 'a', large);
    bench.dispatch({ kind: 'join', request: 1 });
    bench.datagram(identity('b'), claim('b'));
    expect(sentMessages(bench.runMs(250), 'claim').map(({ message }) => message)).toContainEqual(
      claim('a', 'alive', { metadata: hashed(1, large) }),
    );
  });

  test('is announced with a higher incarnation and version when it changes', () => {
    const bench = CoreHarness.joined(['b']);
    expect(kindsOf(bench.dispatch({ kind: 'set-metadata', request: 7, bytes: small }))).toEqual([
      'member-updated',
      'request-completed',
    ]);
    expect(bench.core.self()).toMatchObject({ incarnation: 1, metadata: { version: 1, bytes: small } });
    expect(sentMessages(bench.runMs(250), 'claim').map(({ message }) => message)).toContainEqual(
      claim('a', 'alive', { incarnation: 1, metadata: inline(1, small) }),
    );
  });

  test('is sent to members that ask for the current generation, and to no others', () => {
    const bench = new CoreHarness({}, 'a', large);
    bench.dispatch({ kind: 'join', request: 1 });
    expect(
      readable(bench.frame(-1, identity('b'), { kind: 'metadata-pull', generation: generationOfTests, version: 1 })),
    ).toEqual([
      {
        kind: 'send-stream',
        stream: -1,
        says: [{ kind: 'metadata', generation: generationOfTests, version: 1, bytes: large }],
      },
    ]);
    expect(
      kindsOf(bench.frame(-2, identity('b'), { kind: 'metadata-pull', generation: generationOfTests + 1, version: 1 })),
    ).toEqual(['close-stream']);
  });
});

describe('forged metadata of this node', () => {
  const lie = Uint8Array.of(6, 6, 6);
  const withMetadata = (bytes: Uint8Array): CoreHarness => {
    const bench = new CoreHarness({}, 'a', bytes);
    bench.dispatch({ kind: 'join', request: 1 });
    return bench;
  };

  test.each([
    ['under a later identity', 4, inline(9, lie)],
    ['under the present one', 0, inline(9, lie)],
    ['under the real version', 0, inline(1, lie)],
    ['by its hash', 0, hashed(9, lie)],
  ])('%s, is replaced with a higher identity and version', (_how, incarnation, metadata) => {
    const bench = withMetadata(small);
    expect(kindsOf(bench.datagram(identity('b'), claim('a', 'alive', { incarnation, metadata })))).toEqual([
      'member-updated',
      'refuted',
    ]);
    expect(bench.core.self()).toMatchObject({
      generation: generationOfTests,
      incarnation: incarnation + 1,
      metadata: { version: metadata.version + 1, bytes: small },
    });
    expect(bench.core.stats().healthScore).toBe(0);
  });

  test('with the highest version is replaced in the next generation, which the driver persists', () => {
    const bench = withMetadata(small);
    expect(bench.datagram(identity('b'), claim('a', 'alive', { metadata: inline(2 ** 32 - 1, lie) }))).toContainEqual({
      kind: 'persist-generation',
      generation: generationOfTests + 1,
    });
    expect(bench.core.self()).toMatchObject({
      generation: generationOfTests + 1,
      incarnation: 0,
      metadata: { version: 1, bytes: small },
    });
  });

  test.each([small, large])('is not assumed when a claim only repeats the real value', (bytes) => {
    const bench = withMetadata(bytes);
    for (const metadata of [inline(1, bytes), hashed(1, bytes), undefined])
      expect(bench.datagram(identity('b'), claim('a', 'alive', { metadata }))).toEqual([]);
  });

  test('is replaced by an empty value on a node without metadata', () => {
    const bench = CoreHarness.joined([]);
    bench.datagram(identity('b'), claim('a', 'alive', { metadata: inline(7, lie) }));
    expect(bench.core.self()).toMatchObject({ incarnation: 1, metadata: { version: 8, bytesLength: 0 } });
  });

  test('is detected in a full sync, which lists only versions', () => {
    const bench = withMetadata(small);
    const [opened] = bench.dispatch({ kind: 'join', request: 2, seeds: [addressOf('b')] });
    const stream = opened?.kind === 'open-stream' ? opened.stream : 0;
    const entries = [{ ...identity('a'), state: 'alive' as const, metadataVersion: 5 }];
    expect(
      readable(bench.frame(stream, identity('b'), { kind: 'sync-digest', buckets: [], entries, more: false })),
    ).toMatchObject([{ kind: 'send-stream', says: [{ kind: 'sync-wants', ids: ['a'] }] }]);
    expect(
      kindsOf(
        bench.frame(stream, identity('b'), claim('a', 'alive', { metadata: inline(5, lie) }), { kind: 'sync-done' }),
      ),
    ).toContain('refuted');
  });
});

describe('metadata of other members', () => {
  test('is available at once when it is small', () => {
    const bench = CoreHarness.joined([]);
    bench.datagram(identity('b'), claim('b', 'alive', { metadata: inline(1, small) }));
    expect(bench.core.member(id('b'))?.metadata).toEqual({ version: 1, bytesLength: 3, bytes: small });
  });

  function announced() {
    const bench = CoreHarness.joined([], { gossipMs: 100, periodMs: 60_000 });
    bench.datagram(identity('b'), claim('b', 'alive', { metadata: hashed(1, large) }));
    const pull = readable(bench.runMs(100)).find(({ kind }) => kind === 'open-stream');
    return { bench, stream: pull?.stream as number, pull };
  }

  test('is pulled from its owner when it is large, and reported when it has arrived', () => {
    const { bench, stream, pull } = announced();
    expect(pull).toMatchObject({
      to: addressOf('b'),
      says: [{ kind: 'metadata-pull', generation: generationOfTests, version: 1 }],
    });
    expect(bench.core.member(id('b'))?.metadata).toEqual({ version: 1, bytesLength: 1_000 });
    expect(
      readable(
        bench.frame(stream, identity('b'), {
          kind: 'metadata',
          generation: generationOfTests,
          version: 1,
          bytes: large,
        }),
      ),
    ).toMatchObject([
      { kind: 'close-stream', stream },
      { kind: 'member-updated', member: { metadata: { version: 1, bytes: large } } },
    ]);
  });

  test('is ignored if it does not match its hash or comes from another member', () => {
    const { bench, stream } = announced();
    expect(
      kindsOf(
        bench.frame(stream, identity('b'), {
          kind: 'metadata',
          generation: generationOfTests,
          version: 1,
          bytes: small,
        }),
      ),
    ).toEqual(['close-stream']);
    const other = announced();
    expect(
      kindsOf(
        other.bench.frame(other.stream, identity('c'), {
          kind: 'metadata',
          generation: generationOfTests,
          version: 1,
          bytes: large,
        }),
      ),
    ).toEqual(['close-stream']);
  });

  test('is pulled again after a failure', () => {
    const { bench, stream } = announced();
    bench.dispatch({ kind: 'stream-closed', stream, reason: 'reset' });
    const pulled = readable(bench.runWellMs(6 * 60_000)).filter(
      ({ kind, says }) => kind === 'open-stream' && JSON.stringify(says).includes('metadata-pull'),
    );
    expect(pulled).not.toEqual([]);
  });

  test('is kept for a suspect, and an older version never replaces a newer one', () => {
    const bench = CoreHarness.joined([]);
    bench.datagram(identity('b', 1), claim('b', 'alive', { incarnation: 1, metadata: inline(2, small) }));
    bench.datagram(
      identity('c'),
      claim('b', 'suspect', { incarnation: 1 }),
      claim('b', 'alive', { metadata: inline(1, Uint8Array.of(9)) }),
    );
    expect(bench.core.member(id('b'))).toMatchObject({ state: 'suspect', metadata: { version: 2, bytes: small } });
  });

  test('belongs to the identity: a higher one replaces it, whatever the version', () => {
    const bench = CoreHarness.joined([]);
    bench.datagram(
      identity('c'),
      claim('b', 'alive', { incarnation: 1, metadata: inline(2 ** 32 - 1, Uint8Array.of(6)) }),
    );
    bench.datagram(identity('b', 2), claim('b', 'alive', { incarnation: 2, metadata: inline(1, small) }));
    bench.datagram(
      identity('c'),
      claim('b', 'alive', { incarnation: 1, metadata: inline(2 ** 32 - 1, Uint8Array.of(6)) }),
    );
    expect(bench.core.member(id('b'))?.metadata).toEqual({ version: 1, bytesLength: 3, bytes: small });
  });

  test('is not pulled again when its owner only refutes', () => {
    const { bench, stream } = announced();
    bench.frame(stream, identity('b'), { kind: 'metadata', generation: generationOfTests, version: 1, bytes: large });
    bench.datagram(identity('b', 1), claim('b', 'alive', { incarnation: 1, metadata: hashed(1, large) }));
    expect(bench.core.member(id('b'))?.metadata).toEqual({ version: 1, bytesLength: 1_000, bytes: large });
    expect(kindsOf(bench.runMs(1_000))).not.toContain('open-stream');
  });

  test('stays while only a suspicion of a later identity is known, and is replaced by the next value of that identity', () => {
    const bench = CoreHarness.joined([]);
    bench.datagram(identity('b'), claim('b', 'alive', { metadata: inline(5, small) }));
    bench.datagram(identity('c'), claim('b', 'suspect', { incarnation: 1 }));
    expect(bench.core.member(id('b'))).toMatchObject({ state: 'suspect', metadata: { version: 0, bytes: small } });
    bench.datagram(identity('c'), claim('b', 'alive', { incarnation: 1, metadata: inline(2, Uint8Array.of(9)) }));
    expect(bench.core.member(id('b'))).toMatchObject({
      state: 'suspect',
      metadata: { version: 2, bytes: Uint8Array.of(9) },
    });
  });

  test('that are dead does not affect fingerprints, because later members never receive it', () => {
    const viewOf = (...heard: readonly Claim[]): unknown => {
      const bench = CoreHarness.joined(['c']);
      bench.datagram(identity('c'), ...heard);
      return sentMessages(bench.runMs(2_000), 'ping').at(-1)?.message.view;
    };
    const dead = claim('b', 'dead');
    expect(viewOf(claim('b', 'alive', { metadata: inline(1, small) }), dead)).toBe(viewOf(dead));
  });

  test('that was missed is taken from an older claim of the same identity', () => {
    const bench = CoreHarness.joined([]);
    bench.datagram(identity('c'), claim('b', 'suspect'), claim('b', 'alive', { metadata: inline(1, small) }));
    expect(bench.core.member(id('b'))).toMatchObject({ state: 'suspect', metadata: { version: 1, bytes: small } });
  });
});
