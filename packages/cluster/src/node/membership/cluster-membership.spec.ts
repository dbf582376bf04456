import { ManualClock, Random } from '@engram/kernel';
import { expect, onTestFinished, test } from 'vitest';
import { ClusterMembership } from './cluster-membership.js';

const storageId = 'disk';
const card = { storageId, zone: '', rack: '' };
const state = { isInMinorityMode: true, lackOfRoom: 'full', newestFormat: 2 };

test.each([
  ['its disk', {}, { storageId }],
  ['its first era', { era: 0 }, { storageId, era: 0 }],
  ['the era of a recovery', { era: 9 }, { storageId, era: 9 }],
  ['no disk with data from outside a cluster', { hasData: true, expect: 3 }, { expect: 3 }],
  ['its cluster', { hasData: true, expect: 3, record: { clusterId: 'blue' } }, { storageId, clusterId: 'blue' }],
  ['its place', { driver: { card: { storageId, zone: 'z', rack: 'r' } } }, { storageId, zone: 'z', rack: 'r' }],
  ['its state', { driver: state }, { storageId, minorityMode: true, lackOfRoom: 'full', newestFormat: 2 }],
  ['its keys', { keyIds: () => ['k'] }, { storageId, keyIds: ['k'] }],
  ['its faults', { condition: () => ({ slowDisk: true }) }, { storageId, slowDisk: true }],
])('once it has an address, a node publishes %s', async (_, { era, driver, ...options }, expected) => {
  const published = [];
  // Stand-ins for SWIM and replication.
  const membership = new ClusterMembership({
    swim: { name: 'a', on() {}, setMetadata: (metadata) => published.push(metadata) },
    driver: { card, newestFormat: 1, setAddresses() {}, joinCluster() {}, ...driver },
    record: {},
    hasData: false,
    random: Random.fromSeed(1),
    clock: new ManualClock(),
    ...options,
  });
  onTestFinished(() => membership.close());
  membership.era = era;
  await membership.publish();
  await membership.announce({ grpc: 'a:1' });
  expect(published).toStrictEqual([{ grpc: 'a:1', ...expected }]);
});
