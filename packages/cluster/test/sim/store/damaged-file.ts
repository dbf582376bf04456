import type { Random } from '@engram/kernel';
import { fileDamages } from '../../../src/testing/file-damage.js';
import type { Ledger } from '../../../src/testing/ledger.js';
import type { Nemesis } from '../../../src/testing/nemesis.js';
import type { Cluster } from '../../../src/testing/simulate-cluster.js';
import { dropBallast, storeBallast } from './ballast.js';

const latestKeys = 8;

/**
 * All nodes are killed, and the primary loses a file or a part of one. The only other node with its latest writes returns last,
 * so the primary must notice the loss by itself.
 *
 * @param rest Keeps the clients from writing. A log cannot tell the loss of its last 200 ms from a crash.
 */
export async function damageFileInOutage(
  cluster: Cluster<Ledger>,
  nemesis: Nemesis,
  random: Random,
  rest: (isResting: boolean) => void,
): Promise<void> {
  const primary = cluster.primaryOf('')!;
  const [lagging, witness] = cluster.nodes.filter((each) => each !== primary && each.node!.replica('').isReplica);
  await cluster.run(500 + random.below(2_000));
  lagging!.kill();
  await cluster.run(500 + random.below(2_500));
  rest(true);
  await cluster.run(500);
  await cluster.settle(primary.within((node) => storeBallast(node.store('latest'), latestKeys)));
  await cluster.run(400);
  const atMs = Math.ceil(cluster.nowMs) + 1;
  const damage = { storage: 'lost', damage: random.pick(fileDamages) } as const;
  for (const machine of cluster.nodes)
    nemesis.schedule([
      { atMs, kind: 'kill', node: machine.id },
      {
        atMs: atMs + (machine === witness ? 6_000 : 100),
        kind: 'restart',
        node: machine.id,
        ...(machine === primary && damage),
      },
    ]);
  await cluster.run(50);
  rest(false);
  await cluster.run(8_000);
  const intact = await cluster.settle(lagging!.within((node) => dropBallast(node.store('latest'))));
  if (intact < latestKeys) throw new Error(`${latestKeys - intact} of the last keys before the outage are lost`);
}

/** A node loses a checkpoint together with the inventory that would show it, so it must get its store from the others. */
export async function loseCheckpointUnnoticed(
  cluster: Cluster<Ledger>,
  random: Random,
  rest: (isResting: boolean) => void,
): Promise<void> {
  const machine = random.pick(cluster.nodes);
  await cluster.run(1_500);
  // Without new batches, even those that expire keys, a follower must notice by itself.
  rest(random.chance(0.7));
  await cluster.run(7_000);
  machine.kill();
  const checkpoints = (await machine.disk.list('/data/checkpoints')).filter((name) => /^\d+$/.test(name));
  for (const path of ['inventory', ...checkpoints.slice(1).map((name) => `checkpoints/${name}`)])
    machine.disk.overwrite(`/data/${path}`, undefined);
  machine.restart();
  await cluster.run(3_000);
  rest(false);
  await cluster.run(1_000);
}
