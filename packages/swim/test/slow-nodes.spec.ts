import { describe, expect, test } from 'vitest';
import { someOf } from '../../../tools/testing/test-tier.js';
import { simulateSwim, type SimulatedSwim } from '../src/testing/index.js';

/** Gives all nodes the worst local health. */
function stall(cluster: SimulatedSwim): void {
  for (let times = 0; times < 4; times++) {
    for (const name of ['n0', 'n1', 'n2']) cluster.pause(name, 3_000);
    cluster.run({ forMs: 3_050 });
  }
}

function slowCluster(seed: number): SimulatedSwim {
  const cluster = simulateSwim({ nodes: 3, seed });
  cluster.runUntilConverged();
  stall(cluster);
  cluster.run({ forMs: 70 * seed });
  return cluster;
}

const accused = ({ changes }: SimulatedSwim): string[] =>
  changes.flatMap(({ effect }) => (effect.kind === 'member-suspect' ? [effect.member.id] : []));

describe.each(someOf([1, 2, 3, 4, 5]))('nodes that have stalled, seed %i', (seed) => {
  test('see a kill within two seconds, and that of the next process too', () => {
    const cluster = slowCluster(seed);
    for (let life = 1; life <= 2; life++) {
      cluster.kill('n2');
      cluster.run({ forMs: 2_000 });
      expect(cluster.running.map((node) => node.member('n2')?.state)).toEqual(['dead', 'dead']);
      cluster.restart('n2');
      cluster.run({ forMs: 1_000 });
      stall(cluster);
    }
  });

  test('do not suspect a paused member sooner', () => {
    const cluster = slowCluster(seed);
    cluster.pause('n2', 1_500);
    cluster.run({ forMs: 5_000 });
    expect(accused(cluster)).toEqual([]);
  });

  test('do not suspect a paused member sooner if half of the connections to it are refused', () => {
    const cluster = slowCluster(seed);
    cluster.world.network.disturb('*', 'n2', { streamRefuse: 0.5 });
    cluster.pause('n2', 1_500);
    cluster.run({ forMs: 5_000 });
    expect(accused(cluster)).toEqual([]);
  });

  test('stop trusting the refusals of a member that has outlived one', () => {
    const cluster = slowCluster(seed);
    cluster.world.network.disturb('*', 'n2', { streamRefuse: 1 });
    cluster.pause('n2', 800);
    cluster.run({ forMs: 2_000 });
    stall(cluster);
    cluster.changes.length = 0;
    cluster.pause('n2', 1_500);
    cluster.run({ forMs: 5_000 });
    expect(accused(cluster)).toEqual([]);
  });
});
