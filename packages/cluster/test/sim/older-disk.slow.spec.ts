import { expect, test } from 'vitest';
import { seeds } from '../../../../test-tier.js';
import { runAccountTrial } from './account-trial.js';
import { TestCluster } from './test-cluster.js';

/** The disk of the primary is copied after some writes. On slow disks, it ships early by then. */
async function copied(syncMs = 0.4) {
  const cluster = await TestCluster.formed({ seed: 1, nodes: 3, partitions: 1, syncMs });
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

test.for(seeds(1))('locks and reads hold when a disk loses votes and entries: seed %i', async (seed) => {
  expect(await runAccountTrial({ seed, hasOlderDisk: true })).toMatchObject({ violations: [], voidBecause: [] });
});
