import { checkDeterminism } from '@engram/kernel/sim';
import { describe, expect, test } from 'vitest';
import { simulateSwim } from './index.js';

describe('a simulated cluster', () => {
  test('converges, sees a death, and the return with a higher generation', () => {
    const cluster = simulateSwim({ nodes: 5, seed: 7, preset: 'fast', link: { loss: 0.02 } });
    cluster.runUntilConverged();
    const generation = cluster.node('n0').member('n3')?.generation ?? 0;
    cluster.kill('n3');
    cluster.run({ forMs: 10_000, until: () => cluster.running.every(({ view }) => view['n3'] === 'dead') });
    expect(cluster.views).toMatchObject({
      n0: { n3: 'dead' },
      n1: { n3: 'dead' },
      n2: { n3: 'dead' },
      n4: { n3: 'dead' },
    });
    cluster.restart('n3');
    cluster.runUntilConverged({ withinMs: 10_000 });
    expect(cluster.node('n0').member('n3')?.generation).toBeGreaterThan(generation);
  });

  test('raises the generation at each start, even if the wall clock went back', () => {
    const cluster = simulateSwim({ nodes: 2, seed: 1 });
    cluster.runUntilConverged();
    const before = cluster.node('n1').core?.self().generation as number;
    cluster.world.node('n1').jumpWallClock(-3_600_000);
    cluster.restart('n1');
    cluster.run({ forMs: 100 });
    expect(cluster.node('n1').core?.self().generation).toBe(before + 1);
  });

  test('converges after a partition, and reports members that left', () => {
    const cluster = simulateSwim({ nodes: 4, seed: 3 });
    cluster.runUntilConverged();
    cluster.partition(['n0', 'n1'], ['n2', 'n3']);
    cluster.run({ forMs: 10_000 });
    expect(cluster.converged()).toBe(false);
    cluster.heal();
    cluster.runUntilConverged();
    cluster.leave('n2');
    cluster.run({ forMs: 2_000 });
    expect(cluster.node('n2').alive).toBe(false);
    expect(cluster.node('n0').view).toEqual({ n1: 'alive', n2: 'left', n3: 'alive' });
  });

  test('keeps clusters with two names apart', () => {
    const cluster = simulateSwim({
      nodes: ['a', 'b', 'stranger'],
      seed: 3,
      clusterOf: (name) => (name === 'stranger' ? 'other' : 'test'),
    });
    cluster.runUntilConverged();
    expect(cluster.views).toEqual({ a: { b: 'alive' }, b: { a: 'alive' }, stranger: {} });
  });

  test('plants a bug into the chosen process @slow', () => {
    const cluster = simulateSwim({
      nodes: 4,
      seed: 3,
      bugHooksOf: (name) =>
        name === 'n2'
          ? { effect: (effect) => (effect.kind === 'send-datagram' || effect.kind === 'send-stream' ? [] : [effect]) }
          : undefined,
    });
    cluster.run({ forMs: 10_000 });
    expect(cluster.node('n0').view['n2']).not.toBe('alive');
  });

  test('replays exactly from its seed', () => {
    const report = checkDeterminism(5, (world) => {
      const cluster = simulateSwim({ nodes: 3, seed: world.seed, link: { loss: 0.1 }, world });
      cluster.apply([
        { atMs: 2_000, kind: 'kill', node: 'n2' },
        { atMs: 8_000, kind: 'restart', node: 'n2' },
      ]);
      cluster.run({ untilMs: 12_000 });
      return cluster.world;
    });
    expect(report).toMatchObject({ same: true });
  });

  test('reports what prevents convergence', () => {
    const cluster = simulateSwim({ nodes: 3, seed: 3 });
    cluster.runUntilConverged();
    cluster.partition(['n0', 'n1'], ['n2']);
    cluster.run({ forMs: 10_000 });
    expect(() => cluster.runUntilConverged({ withinMs: 1_000 })).toThrow(
      /n0 sees n2 as dead, but it is running \(seed 3\)/,
    );
    expect(() => cluster.run({})).toThrow(/never stops by itself/);
    expect(() => cluster.node('n9')).toThrow(/no node n9/);
  });
});
