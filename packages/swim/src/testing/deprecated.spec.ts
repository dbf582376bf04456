import { expect, test } from 'vitest';
import { simulateSwim, type Sabotage } from './index.js';

test('sabotageOf chooses the epoch of a process, and its peers see it', () => {
  const sabotage: Sabotage = { epoch: () => 42 };
  const cluster = simulateSwim({ nodes: 2, seed: 1, swim: { contactMs: 500 }, sabotageOf: () => sabotage });
  cluster.runUntilConverged();
  expect(cluster.node('n0').epochAtStart).toBe(42);
  expect(cluster.node('n0').core?.options.reconnectMs).toBe(500);
  expect(cluster.node('n1').member('n0')?.epoch).toBe(42);
  expect(new Set(cluster.changes.map(({ effect }) => effect.member.epoch))).toEqual(new Set([42]));
});
