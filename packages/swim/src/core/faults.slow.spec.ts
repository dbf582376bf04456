/**
 * Faults that other membership libraries had, each tested against the core alone. Tests that need a whole cluster
 * are in test/cluster.spec.ts.
 */
import { describe, expect, test } from 'vitest';
import { addressOf, CoreHarness, claim, identity, packetBytes } from '../../test/swim-fixtures.js';

describe('an attacker with a valid key', () => {
  test('invents 100 000 members: the table keeps its limit, and members that have answered stay', () => {
    const bench = CoreHarness.joined(['real', 'true'], { membersMax: 500, gossipMs: 1_000_000 });
    bench.runWellMs(3_000);
    for (let i = 0; i < 100_000; i += 20) {
      bench.dispatch({
        kind: 'datagram-received',
        from: addressOf('x'),
        bytes: packetBytes(identity('x'), ...Array.from({ length: 20 }, (_, k) => claim(`fake-${i + k}`))),
      });
      expect(bench.core.view().members.length).toBeLessThanOrEqual(500);
    }
    expect(bench.states()).toMatchObject({ a: 'alive', real: 'alive', true: 'alive' });
    expect(bench.core.stats().gossipQueued).toBeLessThanOrEqual(500);
  });
});
