import { expect, test } from 'vitest';
import { simulateCluster } from './simulate-cluster.js';

test('a cluster without a state machine has a store, which survives a kill @slow', async () => {
  const cluster = await simulateCluster({ seed: 1 });
  const [a, b] = cluster.nodes;
  await cluster.settle(a.node.store().set('tea', 1));
  a.kill();
  await cluster.run(15_000);
  expect(await cluster.settle(b.node.store().increment('tea'))).toBe(2);
  await expect(cluster.settle(b.append('tea', new Uint8Array(1)))).rejects.toThrow('state machine');
  expect(() => b.state).toThrow('stateMachine');
});

test('a state machine in place of its factory is refused', async () => {
  await expect(simulateCluster({ seed: 1, stateMachine: {} })).rejects.toThrow('stateMachine must be a function');
});
