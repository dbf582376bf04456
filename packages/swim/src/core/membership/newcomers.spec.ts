import { describe, expect, test } from 'vitest';
import { someOf } from '../../../../../tools/testing/test-tier.js';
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
import type { Claim } from '../transport/wire.js';

const quiet = { gossipMs: 1_000_000, periodMs: 1_000_000, timeoutMs: 500 };
const many = (count: number, state: Claim['state'] = 'alive'): Claim[] =>
  Array.from({ length: count }, (_, i) => claim(`m${i}`, state));
const known = (bench: CoreHarness): number => bench.core.view().members.length - 1;

describe('members that are known only from claims', () => {
  test('are admitted at once up to ten a second; the others are pinged first', () => {
    const bench = CoreHarness.joined([], quiet);
    const asked = sentMessages(bench.datagram(identity('x'), ...many(12)), 'ping');
    expect(known(bench)).toBe(10);
    expect(asked.map(({ to, message }) => [to, message.target])).toEqual([
      [addressOf('m10'), 'm10'],
      [addressOf('m11'), 'm11'],
    ]);
    expect(
      kindsOf(bench.datagram(identity('m11'), { kind: 'ack', seq: asked[1]?.message.seq ?? 0, unknownSender: false })),
    ).toEqual(['member-joined']);
    expect(bench.core.member(id('m11'))?.state).toBe('alive');
    bench.runMs(1_000);
    bench.datagram(identity('x'), claim('m10'));
    expect(known(bench)).toBe(12);
  });

  test('are not admitted when another member answers, or when the answer does not match', () => {
    const bench = CoreHarness.joined([], quiet);
    const [asked] = sentMessages(bench.datagram(identity('x'), ...many(11)), 'ping');
    const seq = asked?.message.seq ?? 0;
    bench.datagram(identity('x'), { kind: 'ack', seq, unknownSender: false });
    bench.datagram(identity('m10'), { kind: 'ack', seq: (seq ^ 1) >>> 0, unknownSender: false });
    expect(bench.core.member(id('m10'))).toBeUndefined();
  });

  test('are not pinged again before the timeout, and at most 64 at a time', () => {
    const bench = CoreHarness.joined([], quiet);
    const ask = (): number =>
      sentMessages(bench.datagram(identity('x'), ...many(250)), 'ping').length +
      sentMessages(bench.datagram(identity('x'), ...many(500).slice(250)), 'ping').length;
    expect([ask(), ask()]).toEqual([64, 0]);
    bench.runMs(500);
    expect(ask()).toBe(64);
  });

  test('are ignored beyond ten a second if they are dead: they cannot answer, and full syncs report them later', () => {
    const bench = CoreHarness.joined([], quiet);
    expect(sentMessages(bench.datagram(identity('x'), ...many(30, 'dead')), 'ping')).toEqual([]);
    expect(known(bench)).toBe(10);
  });

  test('are admitted at once, without a limit, when they introduce themselves on a stream', () => {
    const bench = CoreHarness.joined([], quiet);
    for (const each of many(30)) bench.frame(-1, identity(each.id), each, { kind: 'sync-wants', ids: [] });
    expect(known(bench)).toBe(30);
  });

  test('are all admitted from the answer of a peer that was asked, up to the size of one answer', () => {
    const bench = new CoreHarness(quiet);
    bench.dispatch({ kind: 'seeds-resolved', addresses: [addressOf('s')] });
    bench.dispatch({ kind: 'join', request: 1 });
    bench.frame(1, identity('s'), claim('s'), ...many(900), { kind: 'sync-done' });
    expect(known(bench)).toBe(1 + 256 + 10);
  });
});

describe('a member that never answered and is dead', () => {
  const buried = (): CoreHarness => {
    const bench = CoreHarness.joined(['b'], { syncMs: 30_000 });
    bench.datagram(identity('x'), claim('ghost'));
    bench.datagram(identity('x'), claim('ghost', 'dead'));
    return bench;
  };
  const digestOf = (bench: CoreHarness): unknown =>
    readable(
      bench.frame(-1, identity('b'), claim('b'), { kind: 'sync-buckets', fingerprints: Array<number>(64).fill(1) }),
    );

  test('is forgotten within minutes, and not passed on', () => {
    const bench = buried();
    expect(JSON.stringify(digestOf(bench))).not.toContain('ghost');
    bench.runWellMs(4 * 60_000);
    expect(bench.states().ghost).toBe('dead');
    bench.runWellMs(2 * 60_000);
    expect(bench.states()).toEqual({ a: 'alive', b: 'alive' });
  });

  test('is not passed on to a peer that found it in an earlier digest', () => {
    const answer = buried().frame(-1, identity('b'), { kind: 'sync-wants', ids: [identity('ghost').id] });
    expect(JSON.stringify(readable(answer))).not.toContain('ghost');
  });

  test.each(someOf([6, 60]))(
    'is kept like any other when a full sync with a member that knew it lists it (%i minutes)',
    (minutes) => {
      const bench = buried();
      bench.frame(-1, identity('b'), claim('ghost', 'dead'), { kind: 'sync-wants', ids: [] });
      expect(JSON.stringify(digestOf(bench))).toContain('ghost');
      bench.runWellMs(minutes * 60_000);
      expect(bench.states().ghost).toBe('dead');
    },
  );
});
