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

test('a payload that the state machine refuses does not fail the writes of the same sync', async () => {
  const check = ([first]) => {
    if (first === 0) throw new Error('bad payload');
  };
  const stateMachine = () => ({ apply() {}, snapshot: () => [], merge() {}, check });
  const cluster = await simulateCluster({ seed: 1, nodes: 1, node: { policies: { partitions: 1 } }, stateMachine });
  const appends = [1, 0, 2].map((byte) => cluster.nodes[0].append('key', Uint8Array.of(byte)));
  const results = await cluster.settle(Promise.allSettled(appends));
  expect(results.map(({ reason }) => reason?.message)).toEqual([undefined, 'bad payload', undefined]);
});
