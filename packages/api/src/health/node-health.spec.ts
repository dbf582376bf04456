import { parseNodeId } from '@engram/kernel';
import { expect, test } from 'vitest';
import { FakeMembership, nodeIn } from '../../test/fake-membership.js';
import { FakePlacement, mapOf } from '../../test/fake-placement.js';
import { accountIn, clusterStatusIn, healthIn } from '../../test/fake-account.js';
import { underReplicatedIn } from './node-health.js';

test('a cluster is critical while a node in minority mode is primary, and no other can take over', async () => {
  const membership = new FakeMembership();
  const placement = new FakePlacement();
  placement.known = mapOf('the-cluster', ['node-2', 'node-1'].map(parseNodeId));
  const statusWith = (isInMinorityMode: boolean) => {
    membership.nodes = () => [nodeIn('node-1', 'alive'), { ...nodeIn('node-2', 'alive'), isInMinorityMode }];
    membership.node = (id) => membership.nodes().find((node) => node.id === id);
    return clusterStatusIn(membership, placement);
  };
  expect([await statusWith(false), await statusWith(true)]).toEqual(['healthy', 'critical']);
});

test('a node that runs and cannot be called is named with the reason, and one that is dead is not', async () => {
  const membership = new FakeMembership();
  const placement = new FakePlacement();
  membership.nodes = () => [
    nodeIn('node-2', 'alive'),
    nodeIn('node-3', 'dead'),
    nodeIn('node-4', 'alive'),
    nodeIn('node-5', 'dead'),
  ];
  placement.problems.set(parseNodeId('node-2'), { reason: 'its certificate has expired', isRefusal: false });
  placement.problems.set(parseNodeId('node-3'), { reason: 'connect ECONNREFUSED', isRefusal: false });
  placement.problems.set(parseNodeId('node-5'), { reason: 'it does not prove that it holds a key', isRefusal: true });

  expect(await healthIn(membership, placement)).toEqual({
    status: 'degraded',
    reasons: [
      'node-2 runs, but this node cannot talk to it: its certificate has expired',
      'node-5 runs, but this node cannot talk to it: it does not prove that it holds a key',
    ],
  });
});

test('a node stays degraded while one that it cannot call is suspect', async () => {
  const [membership, placement] = [new FakeMembership(), new FakePlacement()];
  membership.nodes = () => [nodeIn('node-2', 'suspect')];
  placement.problems.set(parseNodeId('node-2'), { reason: 'connect ECONNREFUSED', isRefusal: false });
  expect(await healthIn(membership, placement)).toEqual({
    status: 'degraded',
    reasons: ['node-2 does not respond: connect ECONNREFUSED'],
  });
});

test('a node without a lease names the engine that coordinates its cluster, and what is wrong with it', async () => {
  const membership = new FakeMembership();
  const placement = new FakePlacement();
  placement.quorum = false;
  const reasonsWith = async (coordinator: FakePlacement['coordinator']) => {
    placement.coordinator = coordinator;
    return (await healthIn(membership, placement)).reasons;
  };
  const rest = 'until then the node takes no writes, and what it holds can be read with the consistency any';
  expect(await reasonsWith({ name: 'builtin', problem: undefined })).toEqual([
    expect.stringContaining('a majority of the voters'),
  ]);
  expect(await reasonsWith({ name: 'etcd', problem: 'etcd does not respond: refused' })).toEqual([
    `etcd does not respond: refused; ${rest}`,
  ]);
  expect(await reasonsWith({ name: 'etcd', problem: undefined })).toEqual([
    `etcd, which coordinates the cluster, grants this node no lease yet; ${rest}`,
  ]);
});

test('a node whose coordinator makes no changes still takes writes, and is degraded', async () => {
  const [membership, placement] = [new FakeMembership(), new FakePlacement()];
  placement.coordinator = { name: 'etcd', problem: 'etcd responds, but accepts no changes' };
  expect(await healthIn(membership, placement)).toEqual({
    status: 'degraded',
    reasons: ['etcd responds, but accepts no changes; until then failover is unavailable'],
  });
  expect(await clusterStatusIn(membership, placement)).toBe('degraded');
});

test('a node whose copies do not count is called gone only if membership misses it', async () => {
  const [membership, placement] = [new FakeMembership(), new FakePlacement()];
  placement.known = mapOf('the-cluster', ['node-2', 'node-1'].map(parseNodeId));
  placement.gone = [parseNodeId('node-2')];
  const reasonsWith = async (peers: FakeMembership['peers']) => {
    membership.peers = peers;
    return (await healthIn(membership, placement)).reasons;
  };
  const awaited = ['the copies on node-2 do not count until this node hears from them'];
  expect(await reasonsWith({})).toEqual(awaited);
  expect(await reasonsWith({ 'node-2': 'alive' })).toEqual(awaited);
  expect(await reasonsWith({ 'node-2': 'dead' })).toEqual([expect.stringContaining('node-2 is gone')]);
});

test('partitions without a majority are named and make the cluster critical, but leave the node ready', async () => {
  const lost = { voters: false, partitions: [3, 7], absent: ['node-4', 'node-5'].map(parseNodeId) };
  const [membership, placement] = [new FakeMembership(), Object.assign(new FakePlacement(), { majority: { lost } })];
  const map = mapOf('the-cluster', [parseNodeId('node-1'), ...lost.absent]);
  const table = map.table.map((each, at) =>
    lost.partitions.includes(at) ? { ...each, followers: lost.absent } : each,
  );
  placement.known = { ...map, table, policies: { ...map.policies, ack: 'quorum' } };
  placement.gone = lost.absent;
  expect(await healthIn(membership, placement)).toEqual({
    status: 'degraded',
    reasons: ['2 partitions have no majority of replicas, so quorum writes fail: start or reconnect node-4, node-5'],
  });
  expect(await clusterStatusIn(membership, placement)).toBe('critical');
  expect((await accountIn(membership, placement)).readiness.ready).toBe(true);
});

test.each([
  ['two newcomers', 'newcomer', [], 'degraded'],
  ['one live newcomer', 'newcomer', ['node-3'], 'healthy'],
  ['proven nodes', undefined, [], 'healthy'],
])('the health of the only voter beside %s', async (_title, probation, gone, status) => {
  const [membership, placement] = [new FakeMembership(), new FakePlacement()];
  const map = mapOf('the-cluster', ['node-1', 'node-2', 'node-3'].map(parseNodeId));
  placement.known = { ...map, roster: map.roster.map((node, at) => (at > 0 ? { ...node, probation } : node)) };
  placement.gone = gone;
  const reasons = status === 'healthy' ? [] : [expect.stringContaining('cannot lose node-1 yet: node-2, node-3')];
  expect(await healthIn(membership, placement)).toEqual({ status, reasons });
  expect(await clusterStatusIn(membership, placement)).toBe(status);
});

test('the copies on a node that cannot write do not count', async () => {
  const membership = new FakeMembership();
  const placement = new FakePlacement();
  placement.known = mapOf('the-cluster', [parseNodeId('node-1')]);
  expect(underReplicatedIn(placement)).toBe(0);
  placement.unwritable.set(parseNodeId('node-1'), 'its disk is full');
  expect(underReplicatedIn(placement)).toBe(placement.known.table.length);
  expect((await healthIn(membership, placement)).reasons).toEqual([
    'the copies on node-1 do not count, because its disk is full',
  ]);
});
