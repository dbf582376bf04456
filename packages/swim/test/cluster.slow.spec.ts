/** Clusters in the simulated world: the core and its driver, with real bytes on a network with simulated faults. */
import { describe, expect, test } from 'vitest';
import { Observed, names, convergeMs } from './cluster-fixtures.js';

describe('a hundred nodes', () => {
  test('converge, see a death, and converge after a partition', () => {
    const cluster = new Observed({ nodes: 100, seed: 7, preset: 'lan' });
    expect(convergeMs(cluster, 15_000)).toBeLessThan(15_000);
    const killedAt = cluster.cluster.world.nowMs;
    cluster.cluster.kill(50);
    cluster.runTo(killedAt + 30_000);
    expect(cluster.changes('member-dead', 'n50').size).toBe(99);
    cluster.cluster.partition(names(0, 40), names(40, 100));
    cluster.runTo(cluster.cluster.world.nowMs + 120_000);
    cluster.cluster.heal();
    expect(convergeMs(cluster, 60_000)).toBeLessThan(60_000);
  });
});
