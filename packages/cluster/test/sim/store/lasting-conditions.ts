/** One node half fails and stays so, while the others work. */
import { rulesOf, setFirewall, type FirewallRule } from '@engram/kernel/internal/lasting-conditions';
import type { Ledger } from '../../../src/testing/ledger.js';
import type { Cluster } from '../../../src/testing/simulate-cluster.js';
import { Deployment, Instance } from './deployment.js';
import type { LastingCondition } from './plan.js';
import { ServiceWatch } from './service-watch.js';
import type { Trial } from './trial.js';
import type { StoreMachine } from './world.js';

export async function endureCondition(trial: Trial, event: LastingCondition): Promise<void> {
  const { cluster, random } = trial;
  if (event.hasNewMember) await addMember(trial);
  const victim = (event.hits === 'a primary' && cluster.primaryOf('')) || random.pick(trial.nodes);
  const peer = random.pick(trial.processes.filter((each) => each !== victim));
  const dependsOnVictim = (machine: StoreMachine): boolean =>
    machine === victim || (machine instanceof Instance && machine.role.reachesOnly === victim.swimAddress);
  const watch = new ServiceWatch(trial, event.condition, (machine) => !dependsOnVictim(machine));
  const lift = impose(trial, event, victim, peer);
  // Open connections and files outlast some conditions, and a restart ends them.
  if (event.restarts !== 'none') {
    await cluster.run(random.below(3_000));
    (event.restarts === 'the node' ? victim : peer).restart();
  }
  await watch.watch();
  lift();
}

/** Returns the function that lifts the condition. */
function impose(
  { cluster, random }: Trial,
  { condition, port }: LastingCondition,
  victim: StoreMachine,
  peer: StoreMachine,
): () => void {
  const { world } = cluster;
  const { diskSyncMs } = victim;
  if (condition === 'slow disk') victim.diskSyncMs = random.pick([300, 1_000, 4_000]);
  else if (condition === 'full disk') victim.diskIsFull = true;
  else if (condition === 'no descriptors') {
    victim.disk.isOutOfDescriptors = true;
    setFirewall(world, withoutNewSockets(victim.id));
  } else setFirewall(world, rulesOf({ kind: condition, node: victim.id, peer: peer.id, port }));
  return () => {
    victim.diskSyncMs = diskSyncMs;
    victim.diskIsFull = false;
    victim.disk.isOutOfDescriptors = false;
    setFirewall(world, []);
  };
}

/** A socket takes a descriptor too. */
function withoutNewSockets(node: string): FirewallRule[] {
  const directions = [
    { from: node, to: '*' },
    { from: '*', to: node },
  ];
  return directions.map((direction) => ({ ...direction, stops: ['connect'], refuses: true }));
}

/** A newcomer joins the nodes of `startClusterNode`. Among those of `openCluster`, a member gets a new disk. */
async function addMember(trial: Trial): Promise<void> {
  const { cluster, random } = trial;
  if (cluster instanceof Deployment) random.pick(cluster.nodes).restart('empty');
  else trial.onAdded((cluster as Cluster<Ledger>).addNode());
  await cluster.run(400);
  await trial.awaitReady();
}
