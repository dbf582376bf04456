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

test('a lone node without a state machine has a store and locks, but no state', async () => {
  const cluster = await simulateCluster({ seed: 1, nodes: 1, node: { policies: { partitions: 1 } } });
  const [only] = cluster.nodes;
  const before = cluster.hash();
  expect(await cluster.settle(only.node.store().increment('tea'))).toBe(1);
  const held: string[] = [];
  await cluster.settle(only.tryLock('pot', () => held.push('pot')));
  expect(held).toEqual(['pot']);
  expect(cluster.hash()).not.toBe(before);
  await expect(cluster.settle(only.append('tea', new Uint8Array(1)))).rejects.toThrow('state machine');
  expect(() => only.state).toThrow('stateMachine');
});

test('a StatefulSet stops a node with the handler of that rollout, and starts it again with its store', async () => {
  const cluster = await simulateCluster({ seed: 1, nodes: 1, node: { policies: { partitions: 1 } } });
  await cluster.settle(cluster.nodes[0].node.store().set('tea', 1));
  const stopped: string[] = [];
  const [pod, ...others] = await cluster.orchestrate({
    controller: 'stateful-set',
    changes: [{ kind: 'rollout' }],
    onSigterm: (old) => (stopped.push(old.id), old.leave()),
  });
  expect(await cluster.settle(pod.node.store().increment('tea'))).toBe(2);
  pod.stop();
  await cluster.run(30_000);
  expect([stopped, pod.id, others]).toEqual([['n1'], 'n1', []]);
  await expect(cluster.orchestrate()).rejects.toThrow('No node runs');
  await expect(cluster.orchestrate({ onSigterm: 'leave' })).rejects.toThrow('must be a function');
});
