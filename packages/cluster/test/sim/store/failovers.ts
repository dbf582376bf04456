/** Primaries that lose their place. */
import { EngramError } from '@engram/kernel';
import type { Store } from '../../../src/index.js';
import type { moments } from './plan.js';
import type { Trial } from './trial.js';
import type { StoreMachine } from './world.js';

/**
 * A former primary keeps batches that no other has, and may become the primary again. In every other round it gets only
 * reads, so that no failed write tells it of the cut.
 */
export async function deposePrimaries(trial: Trial): Promise<void> {
  const { cluster, random, history, processes } = trial;
  for (let round = 0; round < 4; round++) {
    await cluster.run(300 + random.below(700));
    const isQuiet = round % 2 === 0;
    trial.readers = isQuiet ? processes : [];
    if (isQuiet) await cluster.run(400);
    const primary = cluster.primaryOf('') ?? random.pick(cluster.nodes);
    trial.readers = isQuiet ? [primary] : [];
    cutOff(trial, primary, isQuiet ? processes : cluster.nodes);
    await cluster.run(2_000 + random.below(1_000));
    for (const machine of processes) machine.within((handle) => history.scan(handle.store())).catch(() => undefined);
    await cluster.run(100);
    cluster.heal();
    // It is read from before writes cover what it has kept.
    trial.readers = processes;
    if (!isQuiet) await reinstate(trial, primary);
    trial.readers = [];
  }
}

/** The primary of the only partition fails at a moment at which one rule of the store keeps a key linearizable. */
export async function failOver(trial: Trial, moment: (typeof moments)[number]): Promise<void> {
  const { cluster, history } = trial;
  const [primary, key] = [cluster.primaryOf('')!, history.newKey()];
  // The first client, which reaches every node, or else another node.
  const caller = trial.processes[cluster.nodes.length] ?? cluster.nodes.find((each) => each !== primary)!;
  const on = (machine: StoreMachine, work: (store: Store<number>) => Promise<void>): Promise<void> =>
    machine.within((handle) => work(handle.store()));
  const add = () => on(caller, (store) => history.write(store, 'add', key, 30_000));
  const read = () => cluster.settle(on(caller, (store) => history.read(store, key, 30_000)));
  await cluster.settle(add());
  // No other batch is on its way by then.
  if (moment !== 'after a write') await cluster.run(2_500);
  if (moment === 'before a response') {
    cluster.world.network.block([primary.id], [caller.id]);
    const added = add();
    await cluster.run(400);
    primary.kill();
    cluster.heal();
    await cluster.settle(added);
  } else if (moment === 'before a read') {
    cutOff(trial, primary);
    await cluster.settle(add());
    await cluster.settle(on(primary, (store) => history.scan(store, key, 300).then())).catch(() => undefined);
  } else if (moment === 'during a write') {
    cutOff(trial, primary);
    await cluster.settle(on(primary, (store) => history.write(store, 'add', key, 300))).catch(() => undefined);
    await cluster.settle(on(caller, (store) => history.write(store, 'set', key, 30_000)));
    cluster.heal();
    await cluster.run(3_000);
    await read();
    await reinstate(trial, primary);
    await read();
  }
  primary.kill();
  cluster.heal();
  await read();
  primary.restart();
}

export function cutOff(trial: Trial, machine: StoreMachine, from = trial.processes): void {
  const others = from.filter((each) => each !== machine);
  trial.cluster.partition([machine], others);
}

async function reinstate(trial: Trial, former: StoreMachine): Promise<void> {
  await trial.cluster.run(1_500);
  for (let partition = 0; partition < trial.plan.partitions; partition++)
    former
      .within(async () => former.node?.driver.execute({ kind: 'promote', partition, to: former.node.id }))
      .catch((error: Error) => error instanceof EngramError || trial.violate(`error: ${error.stack}`));
  await trial.cluster.run(1_000);
}
