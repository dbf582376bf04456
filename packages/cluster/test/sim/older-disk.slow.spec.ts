import { expect, test } from 'vitest';
import { seeds } from '../../../../tools/testing/test-tier.js';
import { runAccountTrial } from './account-trial.js';
import { TestCluster } from './test-cluster.js';

/** The disk of the primary is copied after some writes. On slow disks, it ships early by then. */
async function copied(syncMs = 0.4, nodes = 3, seed = 1) {
  const cluster = await TestCluster.formed({ seed, nodes, partitions: 1, syncMs });
  const write = async (name) => expect(await cluster.write(0, name)).toMatchObject({ kind: 'acknowledged' });
  for (let count = 0; count < 20; count++) await write(`before ${count}`);
  await cluster.run(100);
  const { primary, followers } = cluster.agreed.table[0];
  const [a, b, c] = [primary, ...followers].map((id) => cluster.node(id));
  const warnings = [];
  a.onWarning = (message) => warnings.push(message);
  return {
    cluster,
    a,
    b,
    c,
    write,
    restore: a.copyDisk(),
    hasWarned: () => warnings.some((message) => message.includes('older copy')),
    /** Cuts the power of all nodes, and starts these. */
    outage(...returning) {
      for (const each of cluster.nodes) each.kill('power');
      for (const each of returning) each.restart();
    },
    /** The entries of the next node that acts as the primary. */
    async served() {
      if (!(await cluster.until(() => cluster.leads(0), 8_000))) return undefined;
      return [...cluster.node(cluster.agreed.table[0].primary).state.of(0)];
    },
    allGet: (...names) => cluster.until(() => names.every((name) => cluster.isOnEveryReplica(0, name)), 10_000),
  };
}

test.for([0.4, 5])('a primary with an older disk serves nothing, and is refilled (syncs of %d ms)', async (syncMs) => {
  const { a, b, c, write, restore, outage, served, allGet } = await copied(syncMs);
  await write('paid');
  restore();
  outage(a, b, c);
  expect(await served()).toContain('paid');
  await write('later');
  expect(await allGet('paid', 'later')).toBe(true);
});

test('it says so, and does not count toward the majority that chooses its successor', async () => {
  const { cluster, a, b, c, write, restore, outage, served, hasWarned } = await copied();
  await cluster.write(0, 'on all', 'all');
  b.kill();
  await write('paid');
  restore();
  outage(a, b);
  expect([await served(), hasWarned()]).toEqual([undefined, true]);
  c.restart();
  expect(await served()).toContain('paid');
});

test('a node that knows of its loss counts toward no failover after another restart', async () => {
  const cluster = await TestCluster.formed({ seed: 1, nodes: 5, partitions: 16 });
  const { table } = cluster.agreed;
  const [c, a, b] = [table[0].primary, ...table[0].followers].map((id) => cluster.node(id));
  const own = table.findIndex(({ primary, followers }) => primary === a.id && !followers.includes(c.id));
  for (const partition of [0, own]) await cluster.write(partition, 'before', 'all');
  const restore = a.copyDisk();
  await cluster.write(own, 'proof', 'all');
  b.kill();
  expect(await cluster.write(0, 'paid')).toMatchObject({ kind: 'acknowledged' });
  restore();
  for (const each of [a, c]) each.kill('power');
  for (const each of [a, b]) each.restart();
  await cluster.run(8_000);
  expect([cluster.leads(own), cluster.leads(0)].map(Boolean)).toEqual([true, false]);
  a.kill('power');
  a.restart();
  expect(await cluster.until(() => cluster.leads(0), 8_000)).toBe(false);
  c.restart();
  expect(await cluster.until(() => cluster.isOnEveryReplica(0, 'paid'), 10_000)).toBe(true);
});

test('a primary that stops hands over only when a follower has again what an older disk has lost', async () => {
  const { cluster, a, b, c, write, outage } = await copied(5);
  const [restore, { epoch }] = [c.copyDisk(), cluster.agreed.table[0]];
  b.kill();
  await write('paid');
  restore();
  outage(a, b, c);
  // The entry that opens its next epoch takes longer than a handover waits for writes in flight.
  await cluster.sim.run(8_000, () => cluster.core(a.id)?.partition(0) !== undefined, 1);
  a.diskSyncMs = 300;
  await cluster.sim.run(8_000, () => cluster.core(a.id).replicas.primaryIn(0) > epoch, 1);
  a.stop();
  expect(await cluster.sim.run(8_000, () => cluster.agreed.table[0].primary !== a.id, 1)).toBe(true);
  expect([...cluster.node(cluster.agreed.table[0].primary).state.of(0)]).toContain('paid');
});

test('a primary whose disk is full steps down only when a follower has again what an older disk has lost', async () => {
  const { cluster, a, b, c, write } = await copied();
  const restore = c.copyDisk();
  b.kill();
  // More than fits in one window.
  for (let count = 0; count < 60; count++) await write(`${count} ${'x'.repeat(200_000)}`);
  await write('paid');
  restore();
  a.diskIsFull = true;
  await cluster.write(0, 'refused', 'quorum', 200);
  await cluster.run(10_000);
  for (const each of [b, c]) {
    each.restart();
    await cluster.sim.run(8_000, () => cluster.core(each.id)?.partition(0) !== undefined, 1);
    each.diskSyncMs = 200;
  }
  const primary = () => cluster.core(b.id)?.map?.table[0].primary ?? a.id;
  expect(await cluster.sim.run(30_000, () => primary() !== a.id, 1)).toBe(true);
  expect([...cluster.node(primary()).state.of(0)].includes('paid')).toBe(true);
});

test('entries that only an absent replica still has return with it', async () => {
  const { a, b, c, write, restore, outage, served, allGet } = await copied();
  b.kill();
  await write('paid');
  restore();
  outage(a, b);
  await served();
  await write('later');
  c.restart();
  expect(await allGet('paid', 'later')).toBe(true);
});

test.for([1, 2])('an epoch that only an absent replica knows is not opened again (%i lost)', async (starts) => {
  const { a, b, c, write, restore, outage, served, allGet } = await copied(0.4, 3, starts);
  for (let count = 0; count < starts; count++) {
    outage(a, c);
    await served();
    await write(`paid ${count}`);
  }
  restore();
  outage(a, b);
  await served();
  await write('later');
  c.restart();
  expect(await allGet('paid 0', `paid ${starts - 1}`, 'later')).toBe(true);
  await served();
  await write('last');
  expect(await allGet('last')).toBe(true);
});

test('a primary goes on when a returning voter brings back a map with an earlier epoch', async () => {
  const { cluster, a, b, c, write, restore, outage, served, allGet } = await copied();
  b.kill();
  await write('paid');
  for (let count = 0; count < 4; count++) {
    void a.within((node) => node.lock('name', async () => undefined));
    await cluster.run(200);
  }
  restore();
  outage(a, b);
  await served();
  await write('later');
  c.restart();
  await cluster.run(5_000);
  await write('last');
  expect(await allGet('paid', 'later', 'last')).toBe(true);
});

test('a primary that has lost an entry during its sync raises no alarm, and needs only a majority', async () => {
  const { cluster, a, b, write, restore, outage, served, hasWarned } = await copied(5);
  a.hangDisk(300);
  await cluster.write(0, 'early', 'quorum', 200);
  restore();
  outage(a, b);
  expect([await served(), hasWarned()]).toEqual([expect.arrayContaining(['early']), false]);
  await write('later');
});

test('a primary with a sound disk resumes its epoch', async () => {
  const { cluster, a, b, c, outage, served } = await copied();
  const [before] = cluster.agreed.table;
  outage(a, b, c);
  await served();
  expect(cluster.agreed.table[0]).toEqual(before);
});

test('an older voter and one that was away do not bring back an old map', async () => {
  const { cluster, a, b, c, write, outage, served } = await copied();
  const restore = b.copyDisk();
  a.kill();
  await cluster.until(() => cluster.core(b.id).map.table[0].primary !== a.id && cluster.leads(0), 10_000);
  await write('paid');
  const { version } = cluster.core(b.id).map;
  restore();
  outage(a, b, c);
  // The voter that knows better is the last to answer.
  await cluster.run(100);
  c.pause(400);
  await cluster.until(() => cluster.core(a.id)?.map !== undefined, 5_000);
  expect(cluster.core(a.id).map.version).toBeGreaterThanOrEqual(version);
  expect(await served()).toContain('paid');
});

test('a node that knows of its loss gives no vote until the absent voter returns, even with an empty disk', async () => {
  const { cluster, a, b, c, write, restore, outage, served } = await copied();
  await cluster.write(0, 'on all', 'all');
  restore();
  outage(a, b);
  await cluster.run(10_000);
  expect(cluster.driver(b.id).hasQuorum()).toBe(false);
  c.restart('empty');
  await cluster.run(10_000);
  expect(await served()).toContain('on all');
  await write('later');
});

test('a primary learns of the entries that its follower is still writing', async () => {
  const { cluster, a, b, c, restore, served } = await copied();
  for (const each of [b, c]) each.hangDisk(700);
  await cluster.write(0, 'shipped', 'local');
  await cluster.run(20);
  restore();
  a.restart();
  expect(await served()).toContain('shipped');
});

test('one of two replicas is no majority', async () => {
  const { a, b, write, restore, outage, served } = await copied(0.4, 2);
  await write('paid');
  restore();
  outage(a);
  expect(await served()).toBeUndefined();
  b.restart();
  expect(await served()).toContain('paid');
});

test.for(seeds(1, 2, 3))('locks and reads hold when a disk loses votes and entries: seed %i', async (seed) => {
  expect(await runAccountTrial({ seed, hasOlderDisk: true })).toMatchObject({ violations: [], voidBecause: [] });
});
