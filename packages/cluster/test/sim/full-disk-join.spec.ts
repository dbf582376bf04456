import { expect, test } from 'vitest';
import { Ledger } from '../../src/testing/ledger.js';
import { Cluster } from '../../src/testing/simulate-cluster.js';

test('a node whose disk fills up while it joins waits for room, and does not fail @slow', async () => {
  const events: string[] = [];
  const cluster = new Cluster({
    seed: 1,
    nodes: 1,
    node: { policies: { partitions: 1 } },
    stateMachine: () => new Ledger(),
    onEvent: ({ node, kind }) => void (node === 'n2' && /ready|failed/.test(kind) && events.push(kind)),
  });
  await cluster.run(1_000);
  const added = cluster.addNode();
  added.diskSyncMs = 30;
  while (!added.node || !(await added.disk.list('/data')).includes('cluster.json')) await cluster.run(2);
  added.diskIsFull = true;
  await cluster.run(3_000);
  expect([added.node.failure, added.node.waitsFor]).toEqual([undefined, 'room on its disk']);
  added.diskIsFull = false;
  await cluster.run(30_000, () => added.isReady);
  expect(events).toEqual(['ready']);
});
