/**
 * Faults that other membership libraries had, each tested against the core alone. Tests that need a whole cluster
 * are in test/cluster.spec.ts.
 */
import { describe, expect, test } from 'vitest';
import { someOf } from '../../../../tools/testing/test-tier.js';
import { instant, parseClusterId, Random } from '@engram/kernel';
import {
  addressOf,
  CoreHarness,
  claim,
  generationOfTests,
  header,
  id,
  identity,
  kindsOf,
  packetBytes,
  readable,
  sentMessages,
} from '../../test/swim-fixtures.js';
import { encodePacket, packetHeader } from './transport/codec.js';
import { SwimCore } from './swim.js';

test('dead at incarnation 100 and restarted at 0: the later start is believed at once', () => {
  const bench = CoreHarness.joined(['b']);
  bench.datagram(identity('c'), claim('b', 'dead', { incarnation: 100 }));
  const reborn = claim('b', 'alive', { generation: generationOfTests + 1 });
  expect(kindsOf(bench.datagram(identity('b', 0, generationOfTests + 1), reborn))).toContain('member-joined');
  expect(bench.states().b).toBe('alive');
});

describe('a stale full sync', () => {
  test.each(['dead', 'left'] as const)(
    'does not revive a member that is %s, and the peer receives the newer state',
    (state) => {
      const bench = CoreHarness.joined(['b', 'c']);
      bench.runWellMs(3_000);
      bench.datagram(identity('c'), claim('b', state, { by: state === 'dead' ? id('c') : undefined }));
      bench.frame(-1, identity('c'), claim('b'), { kind: 'sync-wants', ids: [] });
      expect(bench.states().b).toBe(state);
      const answer = readable(bench.frame(-2, identity('c'), { kind: 'sync-wants', ids: [id('b')] }));
      expect(answer.at(-1)).toMatchObject({
        kind: 'send-stream',
        says: [expect.objectContaining({ id: 'b', state }), expect.anything(), { kind: 'sync-done' }],
      });
    },
  );

  test('does not bring back old tombstones that have expired here', () => {
    const bench = CoreHarness.joined(['c'], { syncMs: 1_000, deadMs: 10_000, leftMs: 10_000 });
    bench.frame(-1, identity('c'), claim('b', 'dead', { ageS: 9 }), { kind: 'sync-wants', ids: [] });
    expect(bench.states().b).toBe('dead');
    bench.runWellMs(3_000);
    expect(bench.states().b).toBeUndefined();
    bench.frame(-1, identity('c'), claim('b', 'dead', { ageS: 12 }), { kind: 'sync-wants', ids: [] });
    expect(bench.states().b).toBeUndefined();
  });
});

test('two clusters and a reused address: only the header is read', () => {
  const bench = CoreHarness.joined(['b']);
  const other = encodePacket(packetHeader(parseClusterId('other')), {
    from: identity('b'),
    messages: [claim('b', 'dead'), claim('evil')],
  });
  expect(bench.dispatch({ kind: 'datagram-received', from: addressOf('b'), bytes: other })).toEqual([
    { kind: 'rejected', reason: 'other-cluster', from: addressOf('b') },
  ]);
  expect(bench.states()).toEqual({ a: 'alive', b: 'alive' });
});

test('members that left are forgotten in time, so that they do not accumulate', () => {
  const bench = CoreHarness.joined(['b', 'c'], { syncMs: 1_000, leftMs: 10_000 });
  bench.datagram(identity('b'), claim('b', 'left'));
  const effects = bench.runWellMs(12_000);
  expect(effects.filter(({ kind }) => kind === 'member-forgotten')).toMatchObject([{ member: { id: 'b' } }]);
  expect(bench.states()).toEqual({ a: 'alive', c: 'alive' });
});

test('this node does not refute claims against its previous generation', () => {
  const bench = CoreHarness.joined(['b']);
  const effects = bench.datagram(
    identity('b'),
    claim('a', 'suspect', { generation: generationOfTests - 5, incarnation: 7 }),
    claim('a', 'dead', { generation: generationOfTests - 5, incarnation: 7 }),
  );
  expect(kindsOf(effects)).toEqual([]);
  expect(bench.core.self()).toMatchObject({ generation: generationOfTests, incarnation: 0, state: 'alive' });
});

test('a member whose address was taken over does not look alive: the ping names its target', () => {
  const [here, there] = [
    CoreHarness.joined(['b']),
    new SwimCore(
      { cluster: parseClusterId('test'), id: id('q'), address: addressOf('b'), generation: 1 },
      Random.fromSeed(1),
    ),
  ];
  there.handle({ kind: 'join', request: 1 }, instant(0));
  const ping = here
    .runMs(1_100)
    .find((effect) => effect.kind === 'send-datagram' && sentMessages([effect], 'ping').length > 0);
  const answer =
    ping?.kind === 'send-datagram'
      ? there.handle({ kind: 'datagram-received', from: addressOf('a'), bytes: ping.bytes }, instant(0))
      : [];
  expect(answer).toContainEqual({ kind: 'rejected', reason: 'misdirected', from: addressOf('a') });
  expect(sentMessages(answer, 'ack')).toEqual([]);
});

describe('two sides of a healed partition', () => {
  test('a full sync that reports a live member as dead changes nothing, but the member is informed and probed next', () => {
    const bench = CoreHarness.joined(['b', 'c', 'd', 'e'], { gossipMs: 1_000_000 });
    const effects = bench.frame(-1, identity('far'), claim('far'), claim('d', 'dead', { by: id('far') }), {
      kind: 'sync-wants',
      ids: [],
    });
    expect(kindsOf(effects)).not.toContain('member-dead');
    expect(sentMessages(effects, 'claim')).toEqual([
      { to: addressOf('d'), message: claim('d', 'dead', { by: id('far') }) },
    ]);
    const [probe] = sentMessages(bench.runMs(1_100), 'ping');
    expect(probe?.message.target).toBe('d');
  });

  test('a member that the answer to a full sync reports as dead refutes within that sync', () => {
    const bench = CoreHarness.joined(['b']);
    bench.runWellMs(60_000, ['b']);
    const sync = readable(bench.dispatch({ kind: 'seeds-resolved', addresses: [addressOf('far')] })).concat(
      readable(bench.dispatch({ kind: 'join', request: 4 })),
    );
    const stream = sync.find(({ kind }) => kind === 'open-stream')?.stream as number;
    const digest = {
      kind: 'sync-digest' as const,
      buckets: [],
      entries: [{ ...identity('a'), state: 'dead' as const, metadataVersion: 0 }],
      more: false,
    };
    const answer = readable(bench.frame(stream, identity('far'), claim('far'), digest));
    expect(answer.find(({ kind }) => kind === 'send-stream')).toMatchObject({
      says: [claim('a', 'alive', { incarnation: 1 }), { kind: 'sync-wants', ids: [] }],
    });
  });
});

describe('a member that was cut off and is reachable again', () => {
  test('is not believed when it reports a death late, before the dead member was asked', () => {
    const bench = CoreHarness.joined(['b', 'c']);
    bench.datagram(identity('c'), claim('b', 'dead', { ageS: 3, by: id('c') }));
    expect(bench.states().b).toBe('alive');
    const asked = bench
      .runMs(1_000)
      .filter((effect) => effect.kind === 'send-datagram' && effect.to === addressOf('b'));
    expect(sentMessages(asked, 'ping')).toMatchObject([{ message: { target: 'b' } }]);
    expect(sentMessages(asked, 'claim').map(({ message }) => `${message.id} ${message.state}`)).toContain('b dead');
    bench.datagram(identity('b', 1), claim('b', 'alive', { incarnation: 1 }));
    expect(bench.states().b).toBe('alive');
  });

  test('is believed at once when the death is recent, or when this node suspects the dead member already', () => {
    const bench = CoreHarness.joined(['b', 'c', 'd']);
    bench.datagram(
      identity('d'),
      claim('b', 'dead', { by: id('d') }),
      claim('c', 'suspect', { by: id('d') }),
      claim('c', 'dead', { ageS: 3, by: id('d') }),
    );
    expect(bench.states()).toMatchObject({ b: 'dead', c: 'dead' });
  });

  test('does not start with the conclusions that it drew while it was cut off', () => {
    const bench = CoreHarness.joined(['b', 'c']);
    const alone = bench.runMs(120_000);
    expect(kindsOf(alone)).toContain('isolated');
    const [first] = alone.flatMap((effect) => (effect.kind === 'member-dead' ? [effect.member.id] : []));
    bench.datagram(identity(first as string, 1), claim(first as string, 'alive', { incarnation: 1 }));
    const told = sentMessages(bench.runWellMs(1_000), 'claim');
    expect(told).not.toEqual([]);
    expect(told.filter(({ to, message }) => to === addressOf(first as string) && message.state === 'dead')).toEqual([]);
  });
});

describe('recovery from isolation', () => {
  const contacted = (bench: CoreHarness, ms: number): string[] =>
    bench.runMs(ms).flatMap((effect) => {
      if (effect.kind !== 'open-stream') return [];
      bench.dispatch({ kind: 'stream-closed', stream: effect.stream, reason: 'refused' });
      return [effect.to];
    });

  test('seeds that never answered are contacted without end, and their names are looked up again', () => {
    const bench = new CoreHarness();
    bench.dispatch({ kind: 'seeds-resolved', addresses: [addressOf('s')] });
    const [opened] = bench.dispatch({ kind: 'join', request: 1 });
    expect(
      bench
        .dispatch({
          kind: 'stream-closed',
          stream: opened?.kind === 'open-stream' ? opened.stream : 0,
          reason: 'refused',
        })
        .map(({ kind }) => kind),
    ).toEqual(['join-finished', 'isolated']);
    for (const _hour of someOf([1, 2, 3])) expect(contacted(bench, 3_600_000).length).toBeGreaterThan(300);
    expect(kindsOf(bench.runMs(60_000))).toContain('resolve-seeds');
  });

  test('the last peer dies and is forgotten, but its address is still contacted; the first answer ends the isolation', () => {
    const bench = CoreHarness.joined(['b'], { syncMs: 1_000, deadMs: 20_000, leftMs: 20_000 });
    const told = kindsOf(bench.runMs(40_000));
    expect(told.filter((kind) => ['member-dead', 'isolated', 'member-forgotten'].includes(kind))).toEqual([
      'member-dead',
      'isolated',
      'member-forgotten',
    ]);
    expect(contacted(bench, 600_000)).toContain(addressOf('b'));
    expect(kindsOf(bench.datagram(identity('b', 1), claim('b', 'alive', { incarnation: 1 })))).toEqual([
      'member-joined',
      'rejoined',
    ]);
  });

  test('a first node without seeds is alone, not isolated', () => {
    expect(kindsOf(new CoreHarness().dispatch({ kind: 'join', request: 1 }))).toEqual(['join-finished']);
  });
});

describe('an attacker with a valid key', () => {
  test('cannot evict members that have answered: new members are refused and counted', () => {
    const bench = CoreHarness.joined(['b', 'c'], { membersMax: 3 });
    bench.runWellMs(5_000);
    bench.datagram(identity('x'), claim('fake'));
    expect([Object.keys(bench.states()), bench.core.stats().rejected['members-full']]).toEqual([['a', 'b', 'c'], 1]);
  });

  test('accuses a member at the highest incarnation: the member returns with the next generation, and others believe it', () => {
    const [accused, witness] = [CoreHarness.joined(['b']), CoreHarness.joined(['b', 'c'])];
    const forged = claim('b', 'dead', { incarnation: 2 ** 20 });
    witness.datagram(identity('x'), forged);
    const victim = new CoreHarness({}, 'b');
    victim.dispatch({ kind: 'join', request: 1 });
    victim.datagram(identity('x'), forged);
    const answer = claim('b', 'alive', { generation: generationOfTests + 1 });
    expect(victim.core.self()).toMatchObject({ state: 'alive', generation: generationOfTests + 1 });
    witness.datagram(identity('b'), answer);
    accused.datagram(identity('b'), answer);
    expect([witness.states().b, accused.states().b]).toEqual(['alive', 'alive']);
  });
});

test('a datagram that decodes past its end is dropped as a whole', () => {
  const bench = CoreHarness.joined(['b']);
  const bytes = packetBytes(identity('b'), claim('evil'));
  const longer = Uint8Array.from([...bytes, ...packetBytes(identity('b'), claim('worse')).subarray(header.length)]);
  expect(bench.dispatch({ kind: 'datagram-received', from: addressOf('b'), bytes: longer })).toEqual([
    { kind: 'rejected', reason: 'malformed', from: addressOf('b') },
  ]);
  expect(bench.states()).toEqual({ a: 'alive', b: 'alive' });
});
