/** Deploys that replace all nodes at once. The old disks go with their processes. */
import { swimAddressOf } from '../../../src/testing/simulated-machine.js';
import type { Ledger } from '../../../src/testing/ledger.js';
import type { Cluster } from '../../../src/testing/simulate-cluster.js';
import { Deployment } from './deployment.js';
import { list, retire } from './member-changes.js';
import type { Replacement } from './plan.js';
import { ServiceWatch } from './service-watch.js';
import type { Trial } from './trial.js';

/** What Kubernetes grants between SIGTERM and SIGKILL. */
const graceMs = 30_000;

export async function replaceAll(trial: Trial, event: Replacement): Promise<void> {
  const { cluster } = trial;
  const { phase } = trial;
  trial.phase = 'silent';
  await cluster.run(event.afterMs);
  trial.phase = phase;
  if (cluster instanceof Deployment) await replaceMembers(trial as Trial<Deployment>);
  else await replaceNodes(trial as Trial<Cluster<Ledger>>, event);
  await new ServiceWatch(trial, 'replacement', () => true).watch();
}

/** The new nodes get ready, and then all old ones leave. */
async function replaceNodes(trial: Trial<Cluster<Ledger>>, { permanent, apartMs }: Replacement): Promise<void> {
  const { cluster, random } = trial;
  const old = random.shuffle(trial.nodes);
  for (const _ of old) trial.onAdded(cluster.addNode());
  await trial.awaitReady();
  cluster.program.stop = (node) =>
    node.leave({ permanent }).catch(({ message }: Error) => trial.violate(`leave rejected: ${node.id}: ${message}`));
  const leaves = old.map(async (machine, at) => {
    await cluster.sleep(at * apartMs);
    const fromMs = cluster.nowMs;
    trial.retired.add(machine);
    machine.stop();
    while (machine.isAlive && cluster.nowMs < fromMs + graceMs) await cluster.sleep(50);
    trial.noteTime('a leave', Math.round(cluster.nowMs - fromMs));
    if (machine.isAlive) trial.violate(`slow leave: ${machine.id} has used up its grace period`);
    machine.kill();
  });
  await cluster.settle(Promise.all(leaves), old.length * (apartMs + graceMs));
}

/** The operator lists new members, removes the old ones in one command, and stops them. */
async function replaceMembers(trial: Trial<Deployment>): Promise<void> {
  const { cluster } = trial;
  const old = [...cluster.nodes];
  list(cluster, [...cluster.listed, ...old.map((_, at) => swimAddressOf(cluster.all.length + 1 + at))]);
  for (const _ of old) cluster.nodes.push(cluster.add({ directory: cluster.newDirectory() }));
  await trial.awaitReady();
  await cluster.command(`remove ${old.map(({ node }) => node!.id).join(' ')}`);
  await retire(cluster, old, 0);
}
