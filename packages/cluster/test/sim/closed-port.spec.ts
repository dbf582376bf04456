/** Nodes that run and open connections, but take none. */
import { rulesOf, setFirewall } from '@engram/kernel/internal/lasting-conditions';
import { replicasOf } from '@engram/placement/internal/core';
import { expect, test } from 'vitest';
import { seeds } from '../../../../tools/testing/test-tier.js';
import { formed } from './payload-cluster.js';
import { TestCluster } from './test-cluster.js';

const keys = Array.from({ length: 12 }, (_, number) => `key ${number}`);
const primariesOf = ({ nodes }) =>
  nodes
    .at(-1)
    .node.driver.map()
    .table.map(({ primary }) => primary);
const appendAll = (node) => Promise.allSettled(keys.map((key) => node.append(key, Buffer.from(key))));
const failuresIn = (results) => results.filter(({ status }) => status === 'rejected');

test('the partitions and the lock of a node that nobody can call go to the others within 15 seconds', async () => {
  const { cluster, on } = await formed();
  const [deaf, next] = cluster.nodes;
  const leaders = [];
  const lead = (machine) => machine.lead('job', () => new Promise(() => leaders.push(machine.id))).catch(() => {});
  void lead(deaf);
  await cluster.run(1_000);
  void lead(next);
  await cluster.run(1_000);
  expect(primariesOf(cluster)).toContain(deaf.id);

  setFirewall(cluster.world, rulesOf({ kind: 'deaf-tcp', node: deaf.id, port: 50051 }));
  await cluster.run(15_000);
  expect(primariesOf(cluster)).not.toContain(deaf.id);
  expect(leaders).toEqual([deaf.id, next.id]);
  expect(failuresIn(await on(1, appendAll))).toEqual([]);
});

test('a primary that has only its old connections is replaced once a request cannot be forwarded to it', async () => {
  const { cluster, on } = await formed();
  await cluster.run(2_000);
  setFirewall(cluster.world, rulesOf({ kind: 'no-accept', node: 'n1' }));
  void cluster.nodes[1].within(appendAll);
  await cluster.run(15_000);
  expect(primariesOf(cluster)).not.toContain('n1');
  for (const through of [0, 1, 2]) expect(failuresIn(await on(through, appendAll))).toEqual([]);
});

test('no primary is replaced if no node takes connections', async () => {
  const { cluster } = await formed();
  await cluster.run(2_000);
  const { version } = cluster.nodes[0].node.driver.map();
  setFirewall(cluster.world, [{ from: '*', to: '*', stops: ['connect'] }]);
  for (const machine of cluster.nodes) void machine.within(appendAll);
  await cluster.run(20_000);
  expect(cluster.nodes[0].node.driver.map().version).toBe(version);
});

test('a primary that nobody can call is replaced although an external engine still gives it a lease @slow', async () => {
  const cluster = await TestCluster.formed({ seed: seeds(1)[0], nodes: 3, partitions: 6, isExternal: true });
  setFirewall(cluster.world, rulesOf({ kind: 'deaf-tcp', node: 'n1' }));
  void cluster.nodes[1].within(appendAll);
  await cluster.run(15_000);
  const { version, table } = cluster.agreed;
  expect(table.map(({ primary }) => primary)).not.toContain('n1');
  expect(failuresIn(await cluster.sim.settle(cluster.nodes[1].within(appendAll)))).toEqual([]);
  await cluster.run(20_000);
  expect(cluster.agreed.version).toBe(version);
});

test.each(['no-tcp', 'deaf-tcp', 'no-dial'])(
  'the replicas of a node under %s move once it would count as lost, and return when that ends @slow',
  async (kind) => {
    const options = { seed: seeds(1)[0], nodes: 4, partitions: 4, stabilizationMs: 500, lostMs: 20_000 };
    const cluster = await TestCluster.formed(options);
    await cluster.sim.settle(cluster.nodes[1].within(appendAll));
    await cluster.run(3_000);
    const holds = () => cluster.agreed.table.some((placement) => replicasOf(placement).includes('n1'));
    setFirewall(cluster.world, rulesOf({ kind, node: 'n1' }));
    expect(await cluster.until(() => !holds(), 19_000)).toBe(false);
    expect(await cluster.until(() => !holds() && cluster.isSettled, 20_000), cluster.described()).toBe(true);
    expect(failuresIn(await cluster.sim.settle(cluster.nodes[1].within(appendAll)))).toEqual([]);
    setFirewall(cluster.world, []);
    expect(await cluster.until(holds, 30_000)).toBe(true);
  },
);
