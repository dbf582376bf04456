import type { Random } from '@engram/kernel';
import type { Store } from '../../../src/index.js';
import { fileDamages } from '../../../src/testing/file-damage.js';
import type { Nemesis } from '../../../src/testing/nemesis.js';
import { dropBallast, storeBallast } from './ballast.js';
import { recoverFrom, type StoreMachine, type StoreWorld } from './world.js';

const latestKeys = 8;

/**
 * All nodes are killed, and the primary loses a file or a part of one. The only other node with its latest writes returns last,
 * so the primary must notice the loss by itself.
 *
 * @param rest Keeps the clients from writing.
 */
export async function damageFileInOutage(
  cluster: StoreWorld,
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
  await cluster.run(random.pick([0, 0, 400]));
  const atMs = Math.ceil(cluster.nowMs) + 1;
  const damage = { storage: 'lost', damage: random.pick(fileDamages) } as const;
  for (const machine of cluster.nodes)
    nemesis.schedule([
      { atMs, kind: 'kill', node: machine.id, how: machine === primary && random.chance(0.5) ? 'power' : 'process' },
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

/**
 * All three nodes die as a write is acknowledged, and that write is then cut or corrupted in the log of one of its two holders. The
 * other returns last, so the first must tell the damage from a torn write.
 */
export async function damageLastBatch(cluster: StoreWorld, random: Random): Promise<void> {
  const primary = cluster.primaryOf('last')!;
  const [lagging, follower] = cluster.nodes.filter((each) => each !== primary) as [StoreMachine, StoreMachine];
  const [damaged, witness] = random.chance(0.5) ? [primary, follower] : [follower, primary];
  const value = 'the last write'.padEnd(random.below(2_000), '!');
  lagging.kill();
  let isAcknowledged = false;
  const writes = primary.within(async (node) => {
    for (const each of ['an earlier write', value]) await node.store('latest').set('last', each);
    isAcknowledged = true;
  });
  writes.catch(() => undefined);
  await cluster.run(30_000, () => isAcknowledged, 0);
  if (!isAcknowledged) await cluster.settle(writes);
  const how = random.pick(['process', 'power'] as const);
  for (const machine of cluster.nodes) machine.kill(how);
  for (const [path, bytes] of filesOf(damaged, '/data/wal/')) {
    const from = Buffer.from(bytes).indexOf(value);
    const at = from + random.below(value.length);
    if (from >= 0) damaged.disk.overwrite(path, random.chance(0.5) ? bytes.slice(0, at) : bytes.with(at, 1));
  }
  replaceIfRefused(cluster, damaged);
  for (const machine of [damaged, lagging]) machine.restart();
  await cluster.run(20_000, () => lagging.node !== undefined);
  await cluster.run(4_000);
  const read = lagging.within((node) => node.store('latest').get('last', { timeoutMs: 30_000 }));
  void cluster.sleep(500).then(() => witness.restart());
  if ((await cluster.settle(read, 31_000)) !== value) throw new Error('the last write before the outage is lost');
  await cluster.settle(lagging.within((node) => node.store('latest').delete('last')));
}

/** A node loses its inventory. It must refuse to start if checkpoints are gone too, and refill itself if they are older copies. */
export async function loseCheckpointUnnoticed(
  cluster: StoreWorld,
  random: Random,
  rest: (isResting: boolean) => void,
): Promise<void> {
  const machine = random.pick(cluster.nodes);
  await cluster.run(800);
  const older = new Map(random.chance(0.7) ? filesOf(machine, '/data/checkpoints/') : []);
  await cluster.run(1_500);
  // Without new batches, even those that expire keys, a follower must notice by itself.
  rest(random.chance(0.7));
  await cluster.run(7_000);
  machine.kill();
  const checkpoints = (await machine.disk.list('/data/checkpoints')).filter((name) => /^\d+$/.test(name));
  for (const path of ['inventory', ...checkpoints.slice(1).map((name) => `checkpoints/${name}`)])
    machine.disk.overwrite(`/data/${path}`, older.get(`/data/${path}`));
  replaceIfRefused(cluster, machine);
  machine.restart();
  await cluster.run(3_000);
  rest(false);
  await cluster.run(1_000);
}

/**
 * The primary of three nodes gets an older copy of its log and its marker, which nothing on its disk can show. If the only other node with
 * those writes returns at once, they must be there. If the others have gone on without them, it must stop, and have them for a recovery.
 */
export async function loseEndOfLog(
  cluster: StoreWorld,
  returns: 'at once' | 'to entries' | 'to a snapshot',
): Promise<'refilled' | 'recovered'> {
  const primary = cluster.primaryOf('')!;
  const [lagging, witness] = cluster.nodes.filter((each) => each !== primary) as [StoreMachine, StoreMachine];
  const on = <Result>(machine: StoreMachine, name: string, work: (store: Store) => Promise<Result>) =>
    cluster.settle(machine.within((node) => work(node.store(name))));
  lagging.kill();
  const older = new Map(filesOf(primary, '/data/wal/'));
  await on(primary, 'latest', (store) => storeBallast(store, 2));
  for (const machine of cluster.nodes) machine.kill();
  for (const [path] of filesOf(primary, '/data/wal/')) primary.disk.overwrite(path, older.get(path));
  replaceIfRefused(cluster, primary);
  for (const machine of [primary, lagging]) machine.restart();
  if (returns !== 'at once' && (await cluster.run(8_000, () => cluster.primaryOf('') !== undefined))) {
    await on(primary, 'later', (store) => storeBallast(store, returns === 'to entries' ? 1 : 20));
    await on(primary, 'later', dropBallast);
    if (returns === 'to a snapshot') await cluster.run(3_000);
  }
  witness.restart();
  const hasStopped = await cluster.run(7_000, () => /replicas have lost/.test(witness.node?.failure ?? ''));
  if (hasStopped) {
    if (returns === 'at once') throw new Error('a primary has gone on without the writes of a running replica');
    for (const machine of [primary, lagging]) machine.kill();
    witness.restart();
    await cluster.run(10_000, () => witness.node !== undefined);
    await cluster.settle(witness.within(recoverFrom), 190_000);
    for (const machine of [primary, lagging]) machine.restart('empty');
  }
  if ((await on(witness, 'latest', dropBallast)) < 2) throw new Error('a sound replica has given up acknowledged keys');
  return hasStopped ? 'recovered' : 'refilled';
}

function filesOf({ disk }: StoreMachine, folder: string): (readonly [string, Uint8Array])[] {
  const files = [...disk.contents()].reverse();
  return files.filter(([path]) => path.startsWith(folder)).map(([path, bytes]) => [path, bytes.slice()]);
}

function replaceIfRefused(cluster: StoreWorld, machine: StoreMachine): void {
  machine.onRefusedDisk = async () => {
    await cluster.sleep(300);
    if (!machine.onRefusedDisk) return;
    machine.onRefusedDisk = undefined;
    machine.restart('empty');
  };
}
