import { describe, expect, test } from 'vitest';
import { addressOf, CoreHarness, claim, id, identity, readable } from '../../../test/swim-fixtures.js';
import type { SwimEffect } from '../messages.js';

const options = { periodMs: 1_000, syncMs: 30_000 };
const syncs = (bench: CoreHarness): number => bench.core.stats().syncs;
/** A ping from `b`, which has the fingerprint `view`. */
const pingFrom = (bench: CoreHarness, view: number): unknown =>
  bench.datagram(identity('b'), { kind: 'ping', seq: 1, target: id('a'), view });
/** The fingerprint of the node's own view, taken from its pings. */
function viewOf(bench: CoreHarness): number {
  for (const effect of readable(bench.runWellMs(3_000))) {
    const says = (effect['says'] ?? []) as readonly { kind: string; view?: number }[];
    for (const { kind, view } of says) if (kind === 'ping') return view as number;
  }
  throw new Error('it sent no ping');
}

describe('the periodic full sync', () => {
  test('runs every time while no ping shows the same view', () => {
    const bench = CoreHarness.joined(['b'], options);
    bench.runWellMs(4 * 60_000);
    expect(syncs(bench)).toBeGreaterThanOrEqual(6);
  });

  test('runs every sixth time while pings show the same view', () => {
    const bench = CoreHarness.joined(['b'], options);
    const view = viewOf(bench);
    for (let second = 0; second < 600; second++) {
      bench.runWellMs(1_000);
      pingFrom(bench, view);
    }
    expect(syncs(bench)).toBeGreaterThanOrEqual(2);
    expect(syncs(bench)).toBeLessThanOrEqual(5);
  });
});

test('a ping with another view starts a sync at once if there is no gossip', () => {
  const bench = CoreHarness.joined(['b'], options);
  bench.runWellMs(10_000);
  const before = syncs(bench);
  pingFrom(bench, 1);
  expect(syncs(bench)).toBe(before + 1);
});

describe('deaths that a frame reports', () => {
  const names = Array.from({ length: 40 }, (_, i) => `m${i}`);
  const direct = (effects: readonly SwimEffect[]): number =>
    effects.filter(({ kind }) => kind === 'send-datagram').length;

  test('are sent at once to 32 of the dead members, and to the others with their next probe', () => {
    const bench = CoreHarness.joined(names);
    expect(
      direct(
        bench.frame(-1, identity('m0'), ...names.slice(1).map((name) => claim(name, 'dead')), {
          kind: 'sync-wants',
          ids: [],
        }),
      ),
    ).toBe(32);
  });

  test('do not allow direct messages after datagrams: one datagram must not make this node send many', () => {
    const bench = CoreHarness.joined(names);
    bench.frame(-1, identity('m0'), { kind: 'sync-wants', ids: [] });
    expect(
      direct(bench.datagram(identity('m0'), ...names.slice(1, 10).map((name) => claim(name, 'dead', { ageS: 3_600 })))),
    ).toBe(0);
  });
});

test('two nodes with the same id learn of each other', () => {
  const bench = CoreHarness.joined(['b']);
  const asked = bench.frame(
    -1,
    identity('b', 0, 2_000),
    claim('b', 'alive', { generation: 900, address: addressOf('9999') }),
    { kind: 'sync-buckets', fingerprints: new Array<number>(64).fill(0) },
  );
  expect(readable(asked)).toMatchObject([
    { kind: 'send-stream', says: [{ id: 'a' }, { id: 'b', address: addressOf('b') }, { kind: 'sync-digest' }] },
  ]);
});

test.each(['dead', 'left'])('a node that restarts with an earlier clock is told of a rumour that it is %s', (state) => {
  const bench = CoreHarness.joined(['b'], options);
  bench.datagram(identity('b'), claim('c', state, { generation: 2_000 }));
  const asked = bench.frame(-1, identity('c', 0, 900), claim('c', 'alive', { generation: 900 }), {
    kind: 'sync-buckets',
    fingerprints: new Array<number>(64).fill(0),
  });
  expect(readable(asked)).toMatchObject([
    { kind: 'send-stream', says: [{ id: 'a' }, { id: 'c', state, generation: 2_000 }, { kind: 'sync-digest' }] },
  ]);
});

test.each([
  { incarnation: 0, told: [{ id: 'c', state: 'dead' }] },
  { incarnation: 1, told: [] },
])('a contacted member is told of a rumour of its death until it refutes: $incarnation', ({ incarnation, told }) => {
  const bench = CoreHarness.joined(['b'], options);
  bench.datagram(identity('b'), claim('c', 'dead'), claim('d', 'dead'));
  const [{ stream }] = bench
    .dispatch({ kind: 'join', request: 2, seeds: [addressOf('c')] })
    .filter(({ kind }) => kind === 'open-stream');
  const own = claim('c', 'alive', { incarnation });
  const entries = [own, claim('d', 'alive')].map((entry) => ({ ...entry, metadataVersion: 0 }));
  const digest = { kind: 'sync-digest', buckets: [], entries, more: false };
  const sent = readable(bench.frame(stream, identity('c', incarnation), own, digest));
  expect(sent.find(({ kind }) => kind === 'send-stream').says).toMatchObject([...told, { kind: 'sync-wants' }]);
});

test('pings of two members with other views start only one sync at a time', () => {
  const bench = CoreHarness.joined(['b', 'c'], options);
  bench.runWellMs(10_000);
  const before = syncs(bench);
  for (const name of ['b', 'c']) bench.datagram(identity(name), { kind: 'ping', seq: 1, target: id('a'), view: 1 });
  expect(syncs(bench)).toBe(before + 1);
});

test.each([true, false])('a dead member is contacted again unless this node has left (left: %s)', (hasLeft) => {
  const bench = CoreHarness.joined(['b'], options);
  bench.datagram(identity('x'), claim('b', 'dead'));
  if (hasLeft) bench.dispatch({ kind: 'leave', request: 2 });
  expect(bench.runMs(20_000).some(({ kind }) => kind === 'open-stream')).toBe(!hasLeft);
});
