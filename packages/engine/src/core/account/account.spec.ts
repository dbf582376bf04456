import { expect, test } from 'vitest';
import { accountOf } from './account.js';

const sound = {
  hasQuorum: true,
  isInMinorityMode: false,
  unled: [],
  unheard: [],
  uncallable: [],
  relayed: [],
  leased: [],
  takesProvisional: true,
  hasLostVote: false,
  spaces: { counts: [], groups: [] },
};
const standing = { unready: [], unreadyForAvailable: [], ownFaults: [], clusterFaults: [] };

/** A cluster in which `n0` gives the account. `nodes` has what differs from a sound node, or the kind of one that is not reached. */
function account({ size = 3, partitions = size, all = {}, nodes = {}, ack = 'quorum' } = {}) {
  const ids = Array.from({ length: size }, (_, index) => `n${index}`);
  const table = Array.from({ length: partitions }, (_, partition) => {
    const [primary, ...followers] = [0, 1, 2].map((place) => ids[(partition + place) % size]);
    return { primary, followers };
  });
  const factsOf = (id) =>
    typeof nodes[id] === 'string'
      ? { kind: nodes[id] }
      : { kind: 'reached', report: { ...sound, ...all, ...nodes[id] } };
  const policy = { ack, partitionPolicy: 'majority' };
  const layout = { table, voters: ids.slice(0, 3), copiesWanted: 3, policy, runsAlone: false, mayChange: true };
  return accountOf({ self: 'n0', standing, layout, nodes: new Map(ids.map((id) => [id, factsOf(id)])) });
}

test('a sound cluster serves everything, and survives any loss', () => {
  expect(account()).toMatchObject({ status: 'healthy', clusterStatus: 'healthy', limits: [], losses: [] });
});

test('a primary that nobody can call is named with the cause, although it looks alive', () => {
  const { status, limits } = account({ all: { uncallable: ['n1'] }, nodes: { n1: 'silent' } });
  expect(status).toBe('degraded');
  expect(limits).toMatchObject([{ writes: 'waiting', gets: 'waiting', recalls: 'partial', partitions: [1] }]);
  expect(limits[0].cause).toContain('node n1 holds no lease, because the others cannot connect to its port');
});

test('no failover is promised for a silent primary that keeps its lease', () => {
  const { clusterStatus, limits } = account({ all: { leased: ['n1'] }, nodes: { n1: 'silent' } });
  expect([clusterStatus, limits[0].writes, limits[0].nodes]).toEqual(['critical', 'refused', ['n1']]);
});

test('a primary with a lease that does not act for a partition does not serve it', () => {
  expect(account({ nodes: { n2: { unled: [2] } } })).toMatchObject({
    status: 'degraded',
    limits: [{ partitions: [2], nodes: ['n2'] }],
  });
});

test('the ack level of the cluster makes it critical, that of one space only degraded, and neither makes a node unready', () => {
  const groups = [{ partition: 0, policy: { ack: 'all' }, isUnindexed: false, spaces: 1, names: ['orders'] }];
  const ofCluster = account({ all: { unheard: ['n2'] }, ack: 'all', partitions: 2 });
  const ofSpace = account({ all: { unheard: ['n2'], spaces: { counts: [5], groups } }, partitions: 2 });
  expect([ofCluster.clusterStatus, ofCluster.readiness.ready]).toEqual(['critical', true]);
  expect([ofSpace.clusterStatus, ofSpace.readiness.ready]).toEqual(['degraded', true]);
  expect(ofSpace.limits).toMatchObject([{ partitions: [], spaces: 1, names: ['orders'] }]);
  expect([ofSpace.summary, ...ofSpace.reasons].join()).not.toContain('orders');
});

test('the account of 32 nodes, 1 024 partitions and 100 000 spaces stays short', () => {
  const counts = Array(1_024).fill(100);
  const groups = counts.map((_, partition) => ({ partition, policy: { ack: 'all' }, spaces: 10, names: ['a', 'b'] }));
  const gone = { n4: 'absent', n5: 'absent' };
  const all = { unheard: Object.keys(gone), spaces: { counts, groups } };
  const { limits, summary, lossSummary } = account({ size: 32, partitions: 1_024, all, nodes: gone });
  expect(limits.filter(({ gets }) => gets === 'refused').flatMap(({ partitions }) => partitions)).toHaveLength(32);
  expect(Math.max(limits.length, ...limits.map(({ names }) => names.length))).toBeLessThanOrEqual(64);
  expect(summary.length + lossSummary.length).toBeLessThan(1_000);
});
