import { expect, test } from 'vitest';
import { simulateCluster } from '../../src/testing/index.js';
import { TestCluster } from './test-cluster.js';

/** A write waits for the disk of its primary, which has been taking writes and now hangs. */
async function duringSync(syncMs, tuning = {}) {
  const cluster = await TestCluster.formed({ seed: 1, nodes: 3, partitions: 1, syncMs, tuning });
  for (let count = 0; count < 20; count++) await cluster.write(0, `before ${count}`, 'all');
  const { primary: id, followers } = cluster.agreed.table[0];
  const primary = cluster.node(id);
  primary.diskSyncMs = 60_000;
  expect(await cluster.write(0, 'early', 'quorum', 200)).toBeUndefined();
  const shippedTo = followers.filter((follower) => cluster.node(follower).state.of(0).has('early')).length;
  return { cluster, primary, shippedTo };
}

test.each([
  ['slow disks', 2, 5, {}],
  ['fast disks', 0, 0.4, {}],
  ['slow disks in format 2', 0, 5, { formats: { 1: '0.1.0', 2: '0.2.0' } }],
])('on %s, %i followers get a write during the sync of its primary', async (_, followers, syncMs, tuning) => {
  expect((await duringSync(syncMs, tuning)).shippedTo).toBe(followers);
});

test('after a power cut during that sync, the replicas agree on it and on later writes', async () => {
  const { cluster, primary } = await duringSync(5);
  const { epoch } = cluster.agreed.table[0];

  primary.kill('power');
  primary.diskSyncMs = 5;
  primary.restart();

  expect(await cluster.until(() => cluster.everyPartitionLeads, 10_000)).toBe(true);
  expect(cluster.agreed.table[0].epoch).toBeGreaterThan(epoch);
  expect(await cluster.write(0, 'later')).toMatchObject({ kind: 'acknowledged' });
  const agree = () => ['early', 'later'].every((name) => cluster.isOnEveryReplica(0, name));
  expect(await cluster.until(agree, 10_000)).toBe(true);
});

test('a payload that the state machine refuses fails alone, and certainly', async () => {
  const check = ([first]) => {
    if (first === 0) throw new Error('bad payload');
  };
  const stateMachine = () => ({ apply() {}, snapshot: () => [], merge() {}, check });
  const cluster = await simulateCluster({ seed: 1, node: { policies: { partitions: 1 } }, stateMachine });
  const primary = cluster.primaryOf('key');

  const appends = [1, 0, 2].map((byte) => primary.append('key', Uint8Array.of(byte)));
  const [before, refused, after] = await cluster.settle(Promise.allSettled(appends));

  expect([before.status, after.status]).toEqual(['fulfilled', 'fulfilled']);
  expect([refused.reason.message, refused.reason.details.indeterminate]).toEqual(['bad payload', undefined]);
});
