/** Planned work and the loss of half the nodes, under writes of clients that never retry. */
import { parseNodeId, parseSpaceId, type SpaceId } from '@engram/kernel';
import { MemoryCluster } from '../cluster.js';
import type { EngramProcess } from '../engram-process.js';
import { lastingCondition } from './lasting.js';
import { reach } from './reach.js';
import { SteadyGets, type GetCounts } from './steady-gets.js';
import { SteadyWrites, type WriteCounts } from './steady-writes.js';

/** What became of the writes of a trial, and of its gets if it has any. */
export type TrialCounts = WriteCounts & { readonly gets?: GetCounts };

export { reach };

export const spaces: readonly SpaceId[] = Array.from({ length: 24 }, (_, index) => parseSpaceId(`team-${index}`));

export async function formed(seed: number, nodes: number, joiner = false): Promise<MemoryCluster> {
  const cluster = new MemoryCluster({ seed, nodes, partitions: 16, joiner });
  await reach(cluster, 'the cluster forms', () => cluster.isReady);
  // Slow disks keep more writes in flight when a handover begins.
  const random = cluster.world.random('disks');
  for (const machine of cluster.machines) machine.diskSyncMs = random.pick([0.3, 1, 5, 15]);
  return cluster;
}

/** Six nodes that share the partitions, whose spaces all have the policy `available`. */
export async function sixAvailable(seed: number): Promise<MemoryCluster> {
  const cluster = await formed(seed, 6);
  await cluster.settle(cluster.running[0]!.node!.replicated!.execute({ kind: 'plan-moves' }));
  await cluster.run(1_000);
  await reach(cluster, 'all moves end', () => cluster.isReady && cluster.map!.table.every(({ moving }) => !moving));
  for (const space of spaces) {
    await cluster.settle(
      cluster.running[0]!.request(5_000, (operations) =>
        operations.setSpacePolicy(space, { partitionPolicy: 'available' }),
      ),
    );
  }
  await cluster.run(2_000);
  return cluster;
}

export const provisionalIn = (cluster: MemoryCluster): number =>
  cluster.running.reduce((sum, { node }) => sum + node!.engine.status().provisional, 0);

const ready = (cluster: MemoryCluster) => (): readonly EngramProcess[] =>
  cluster.running.filter((process) => process.saysReady());

const primariesOf = ({ map }: MemoryCluster, id: string): number =>
  map!.table.filter(({ primary }) => primary === id).length;

/** Stops each of three nodes with SIGTERM and starts it again, and waits until it has primaries back. */
export async function rollingRestart(seed: number, drains: boolean): Promise<TrialCounts> {
  const cluster = await formed(seed, 3);
  const writes = new SteadyWrites(cluster, spaces);
  // The writes count all memories of their spaces.
  const gets = new SteadyGets(
    cluster,
    spaces.map((space) => parseSpaceId(`keys-${space}`)),
  );
  const command = (kind: 'drain' | 'undrain', id: string): Promise<unknown> =>
    cluster.settle(ready(cluster)()[0]!.node!.replicated!.execute({ kind, node: parseNodeId(id) }));
  let stopping: EngramProcess | undefined;
  const balanced = (): readonly EngramProcess[] => ready(cluster)().filter((process) => process !== stopping);
  const restartEach = async (): Promise<void> => {
    for (const machine of cluster.machines) {
      await cluster.run(500);
      if (drains) {
        await command('drain', machine.id);
        await reach(cluster, `${machine.id} is drained`, () => primariesOf(cluster, machine.id) === 0);
      }
      // Requests that have arrived are in flight at the signal. A closed port could not answer later ones.
      stopping = machine.process;
      await cluster.run(1);
      machine.stop();
      await reach(cluster, `${machine.id} stops`, () => !machine.isAlive);
      await cluster.run(1_000);
      machine.restart();
      await reach(cluster, `${machine.id} is back`, () => cluster.isReady && machine.process?.saysReady() === true);
      if (drains) await command('undrain', machine.id);
    }
    await rebalanced(cluster, cluster.machines.at(-1)!.id);
  };
  await gets.during(10, balanced, () => writes.during(20, balanced, restartEach));
  await cluster.run(2_000);
  return { ...writes.counts(), gets: gets.counts() };
}

/** A fourth node joins, and gets its share of the replicas and primaries. */
export async function rebalance(seed: number): Promise<WriteCounts> {
  const cluster = await formed(seed, 3, true);
  const writes = new SteadyWrites(cluster, spaces);
  await writes.during(50, ready(cluster), async () => {
    cluster.join();
    await reach(cluster, 'n4 joins', () => cluster.map!.roster.length === 4);
    await rebalanced(cluster, 'n4');
  });
  await cluster.run(2_000);
  return writes.counts();
}

async function rebalanced(cluster: MemoryCluster, id: string): Promise<void> {
  await cluster.run(1_000);
  await cluster.settle(cluster.running[0]!.node!.replicated!.execute({ kind: 'plan-moves' }));
  await reach(cluster, `${id} gets primaries`, () => primariesOf(cluster, id) >= 3 && cluster.isReady);
}

/** Three of six machines lose their power at once, for twenty seconds. Writes go to the others. */
export async function halfLost(seed: number): Promise<WriteCounts> {
  const cluster = await sixAvailable(seed);
  const lost = cluster.world.random('lost').shuffle(cluster.machines).slice(0, 3);
  const survivors = cluster.running.filter(({ id }) => !lost.some((machine) => machine.id === id));
  const writes = new SteadyWrites(cluster, spaces);
  await writes.during(
    50,
    () => survivors,
    async () => {
      await cluster.run(1_000);
      for (const machine of lost) machine.kill(seed % 2 === 0 ? 'power' : 'process');
      await cluster.run(20_000);
      for (const machine of lost) machine.restart();
      await reach(cluster, 'the cluster heals', () => cluster.isReady);
    },
  );
  await reach(cluster, 'all writes are handed over', () => cluster.isReady && provisionalIn(cluster) === 0);
  await cluster.run(5_000);
  return writes.counts();
}

export const trials: Readonly<Record<string, (seed: number) => Promise<TrialCounts>>> = {
  restart: (seed) => rollingRestart(seed, false),
  'drained-restart': (seed) => rollingRestart(seed, true),
  rebalance,
  'half-lost': halfLost,
  lasting: lastingCondition,
};
