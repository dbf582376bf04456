import type { Random } from '@engram/kernel';
import type { Ledger } from '../../../src/testing/ledger.js';
import { Cluster } from '../../../src/testing/simulate-cluster.js';
import type { StoreWorld } from './world.js';

/** The disk of a primary hangs, crawls or fails, so another node must take over. */
export async function letDiskAil(cluster: StoreWorld, ailment: 'hangs' | 'crawls' | 'fails'): Promise<void> {
  const primary = cluster.primaryOf('')!;
  for (const machine of cluster.nodes) machine.diskSyncMs = 1;
  if (ailment === 'hangs') primary.hangDisk(15_000);
  else if (ailment === 'fails') primary.diskFails = true;
  else primary.diskSyncMs = 500;
  if (!(await cluster.run(40_000, () => (cluster.primaryOf('') ?? primary) !== primary, 100)))
    throw new Error(`a primary stays although its disk ${ailment}`);
  primary.diskSyncMs = 1;
  if (ailment !== 'fails') return void (await cluster.run(ailment === 'hangs' ? 7_000 : 0));
  await cluster.run(2_000);
  primary.diskFails = false;
  // A node of `openCluster` starts again by itself.
  if (cluster instanceof Cluster) primary.restart();
  else if (
    !(await cluster.run(40_000, () => primary.node !== undefined && primary.node.driver.logError === undefined, 100))
  )
    throw new Error('a node stays failed although its disk works again');
}

/** The disk of a new node hangs while replicas move there. */
export async function stallMoves(cluster: Cluster<Ledger>, random: Random): Promise<void> {
  const primary = cluster.primaryOf('')!;
  const { driver } = primary.node!;
  for (const machine of cluster.nodes) machine.diskSyncMs = 1;
  const target = cluster.addNode();
  await cluster.run(10_000, () => target.isReady);
  target.hangDisk(45_000);
  await cluster.settle(
    primary.within(() => driver.execute({ kind: 'set-policies', policies: { followersWanted: 5 } })),
  );
  if (!(await cluster.run(44_000, () => cluster.nodes.some(({ node }) => node!.driver.stalledTargets().size > 0), 500)))
    throw new Error('no node reports the stalled moves');
  if (random.chance(0.5)) await cluster.settle(primary.within(() => driver.execute({ kind: 'plan-moves' })));
}

/** Two disks that share a partition crawl, so neither node can step down as a whole. They hand over single partitions. */
export async function letTwoDisksCrawl(cluster: StoreWorld): Promise<void> {
  const { primary, followers } = cluster.nodes[0]!.node!.driver.map()!.table[0]!;
  const slow: readonly string[] = [primary, followers[0]!];
  for (const machine of cluster.nodes) machine.diskSyncMs = slow.includes(machine.id) ? 400 : 1;
  for (let round = 0; round < 100; round++) {
    for (const machine of cluster.nodes)
      machine
        .within((node) => node.store('load').set(`${machine.id} ${round % 5}`, 1, { ttlMs: 1_000 }))
        .catch(() => undefined);
    await cluster.run(200);
  }
  for (const machine of cluster.nodes) machine.diskSyncMs = 1;
}
