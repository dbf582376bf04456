import { applyFaults } from '@engram/kernel/sim';
import { replicasOf } from '@engram/placement/internal/core';
import { expect, test } from 'vitest';
import { seeds } from '../../../../../tools/testing/test-tier.js';
import { MemoryCluster } from '../cluster.js';
import { SteadyWrites } from './steady-writes.js';
import { reach, spaces } from './trials.js';

async function formed(seed: number, nodes = 3): Promise<MemoryCluster> {
  const cluster = new MemoryCluster({ seed, nodes, partitions: 2 * nodes });
  await reach(cluster, 'the cluster forms', () => cluster.isReady);
  await cluster.run(1_000);
  return cluster;
}

const block = ({ world }: MemoryCluster, from: string, to: string): void =>
  applyFaults(world, [{ atMs: world.nowMs, kind: 'block', from: [from], to: [to] }]);

const primariesOf = ({ map }: MemoryCluster, id: string): number =>
  map!.table.filter(({ primary }) => primary === id).length;

/** What the last node has heard of the faults of each node. */
const problemsIn = ({ running }: MemoryCluster): string[] =>
  running
    .at(-1)!
    .node!.membership.nodes()
    .flatMap(({ id, problems = [] }) => problems.map((text) => `${id}: ${text}`));

async function written(cluster: MemoryCluster, everyMs: number, work: () => Promise<unknown>): Promise<SteadyWrites> {
  const writes = new SteadyWrites(cluster, spaces);
  await writes.during(everyMs, () => cluster.running, work);
  return writes;
}

/** Every node is ready, and takes a write to every space at once, at the strongest level. */
async function expectWritable(cluster: MemoryCluster): Promise<void> {
  expect(cluster.running.filter((process) => !process.saysReady())).toEqual([]);
  const stores = cluster.running.flatMap((process) =>
    spaces.map((space) =>
      process
        .request(1_000, (operations) =>
          operations.store({ space, content: `for ${space} by ${process.id}`, tags: [] }, { ack: 'all' }),
        )
        .then(
          () => [],
          ({ message }: Error) => [`${process.id}: ${message}`],
        ),
    ),
  );
  expect((await cluster.settle(Promise.all(stores))).flat()).toEqual([]);
}

test('15 seconds after a link has failed, every node takes every write, and the relay ends with the fault', async () => {
  const cluster = await formed(seeds(1)[0]!);
  block(cluster, 'n1', 'n2');
  block(cluster, 'n2', 'n1');
  await cluster.run(15_000);
  await expectWritable(cluster);
  expect(problemsIn(cluster)).toEqual([
    expect.stringMatching(/^n1: .*relay.* n2$/),
    expect.stringMatching(/^n2: .*relay.* n1$/),
  ]);
  cluster.world.network.heal();
  const writes = await written(cluster, 200, () =>
    reach(cluster, 'no node relays', () => problemsIn(cluster).length === 0),
  );
  await cluster.run(1_000);
  expect(writes.counts()).toMatchObject({ refused: [], lost: 0, doubled: 0 });
});

test('a link that fails in one direction is avoided as well, through another node when the relay dies', async () => {
  const cluster = await formed(seeds(2)[0]!, 4);
  block(cluster, 'n2', 'n1');
  await written(cluster, 500, () => cluster.run(15_000));
  await expectWritable(cluster);
  const relayOfFirst = () => cluster.running[0]!.node!.replicated!.links.dialer.detours!.via('n2');
  const relay = relayOfFirst();
  cluster.machines.find(({ id }) => id === relay)!.kill('power');
  expect(await cluster.run(15_000, () => ![relay, undefined].includes(relayOfFirst()))).toBe(true);
});

test('a node whose disk is far slower hands over within 30 seconds, and leads again only well after it has recovered', async () => {
  const cluster = await formed(seeds(3)[0]!);
  const [slow] = cluster.machines;
  const writes = await written(cluster, 700, async () => {
    slow!.diskSyncMs = 1_500;
    expect(await cluster.run(30_000, () => primariesOf(cluster, 'n1') === 0)).toBe(true);
    await cluster.run(2_000);
    expect(problemsIn(cluster)).toEqual([expect.stringMatching(/^n1: its disk is far slower/)]);
    slow!.diskSyncMs = 1;
    expect(await cluster.run(25_000, () => primariesOf(cluster, 'n1') > 0)).toBe(false);
    await reach(cluster, 'n1 leads again', () => primariesOf(cluster, 'n1') > 0 && problemsIn(cluster).length === 0);
  });
  await cluster.run(1_000);
  expect(writes.counts()).toMatchObject({ lost: 0, doubled: 0 });
});

test('while another node is down, a slow one keeps only the partitions that need it, and gets no others back', async () => {
  const cluster = new MemoryCluster({ seed: seeds(6)[0]!, nodes: 5, partitions: 20, movesSoon: true });
  await reach(cluster, 'the cluster forms', () => cluster.isReady);
  await cluster.run(1_000);
  const { table } = cluster.map!;
  const led = replicasOf(table.find(({ primary }) => primary === 'n1')!);
  const down = table
    .filter(({ followers }) => followers.includes(led[0]!))
    .flatMap(replicasOf)
    .find((id) => !led.includes(id))!;
  const leadsNeedlessly = (): boolean =>
    cluster.map!.table.some(({ primary, followers }) => primary === 'n1' && !followers.includes(down));
  expect(leadsNeedlessly()).toBe(true);
  cluster.machines.find(({ id }) => id === down)!.kill('power');
  await cluster.run(3_000);
  const writes = await written(cluster, 500, async () => {
    cluster.machines[0]!.diskSyncMs = 600;
    expect(await cluster.run(30_000, () => !leadsNeedlessly())).toBe(true);
    expect(await cluster.run(10_000, leadsNeedlessly)).toBe(false);
    expect(cluster.isFailingOver).toBe(false);
  });
  await cluster.run(3_000);
  expect(writes.counts()).toMatchObject({ lost: 0, doubled: 0 });
});

test('no node hands over when all disks are slow', async () => {
  const cluster = await formed(seeds(4)[0]!);
  const { table } = cluster.map!;
  for (const machine of cluster.machines) machine.diskSyncMs = 500;
  await written(cluster, 700, () => cluster.run(25_000));
  expect([cluster.map!.table, problemsIn(cluster)]).toEqual([table, []]);
});

test('every node learns of a disk that hangs', async () => {
  const cluster = await formed(seeds(5)[0]!);
  cluster.machines[0]!.diskSyncMs = 3_600_000;
  await written(cluster, 700, () => cluster.run(12_000));
  expect(problemsIn(cluster)).toEqual([expect.stringMatching(/^n1: its disk does not respond/)]);
  expect(primariesOf(cluster, 'n1')).toBe(0);
});

test('a provisional write to a disk that hangs ends with its deadline, and its outcome is unknown', async () => {
  const cluster = await formed(seeds(5)[0]!);
  const [node, space] = [cluster.running[0]!, spaces[0]!];
  await cluster.settle(node.request(5_000, (calls) => calls.setSpacePolicy(space, { partitionPolicy: 'available' })));
  await cluster.run(3_000);
  cluster.world.network.partition([['n1'], ['n2', 'n3']]);
  await cluster.run(10_000);
  const store = () => node.request(2_000, (calls) => calls.store({ space, content: 'tea', tags: [] }));
  expect(await cluster.settle(store())).toMatchObject({ durability: { reached: 'provisional' } });
  cluster.machines[0]!.diskSyncMs = 3_600_000;
  await expect(cluster.settle(store(), 3_100)).rejects.toMatchObject({ details: { indeterminate: true } });
});
