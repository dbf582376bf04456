/** An operator founds, replaces, adds, removes and recovers the nodes of `openCluster`. */
import assert from 'node:assert/strict';
import { EngramError } from '@engram/kernel';
import { replicasOf } from '@engram/placement/internal/core';
import { swimAddressOf } from '../../../src/testing/simulated-machine.js';
import type { Deployment, Instance } from './deployment.js';
import { beginFaults } from './outages.js';
import type { Operation } from './plan.js';
import type { Trial } from './trial.js';

/** Starts the processes of the plan. */
export async function deploy(trial: Trial<Deployment>): Promise<void> {
  const { cluster, plan } = trial;
  const count = plan.nodes * plan.processesPerNode;
  if (plan.nodes > 1) cluster.listed = Array.from({ length: count }, (_, at) => swimAddressOf(at + 1));
  cluster.hasSource = plan.peers === 'source';
  for (let at = 0; at < count; at++) {
    const directory = cluster.nodes[at - plan.nodes]?.role.directory ?? cluster.newDirectory();
    cluster.nodes.push(cluster.add({ directory }, plan.startedAlone === 'none'));
  }
  if (plan.startedAlone !== 'none') await startAlone(trial);
  const [first] = cluster.listed as [string];
  for (let at = 0; at < plan.clients; at++)
    cluster.clients.push(cluster.add(at === 1 ? { options: { peers: first }, reachesOnly: first } : {}));
}

/** One machine grows into a cluster. If all have run without peers, at most one may serve, and the operator empties the others. */
async function startAlone(trial: Trial<Deployment>): Promise<void> {
  const { cluster, plan } = trial;
  const alone = cluster.nodes.slice(0, plan.startedAlone === 'one' ? 1 : undefined);
  for (const machine of alone) machine.configure({ peers: undefined });
  await cluster.run(400);
  for (const machine of alone) await trial.on(machine, (handle) => handle.store('story').set('founder', machine.id));
  for (const machine of alone) {
    machine.configure({ peers: cluster.peers });
    machine.restart();
  }
  const reads = alone.map((machine) =>
    machine.within((handle) => handle.store('story').get('founder', { timeoutMs: 8_000 })),
  );
  const served = (await cluster.settle(Promise.allSettled(reads))).filter(({ status }) => status === 'fulfilled');
  assert.ok(served.length <= 1, `${served.length} clusters serve one list of peers`);
  for (const [at, machine] of cluster.nodes.entries()) {
    machine.isService = true;
    machine.restart(at === 0 ? 'kept' : 'empty');
  }
  await trial.awaitReady();
  assert.equal(await trial.on(cluster.nodes.at(-1)!, (handle) => handle.store('story').get('founder')), 'n1');
}

/** Three machines get a new disk, each as soon as the one before is ready. A migration may run before the service. */
export async function replaceDisks(
  trial: Trial<Deployment>,
  { script, downMs }: Extract<Operation, { kind: 'new disks' }>,
): Promise<void> {
  const { cluster, random } = trial;
  for (const machine of random.shuffle(cluster.nodes).slice(0, 3)) {
    machine.kill('power');
    await cluster.run(downMs);
    machine.isService = script === 'none';
    machine.restart('empty');
    if (script !== 'none') {
      await trial.on(machine, (handle) => handle.store('ballast').get('0'));
      await cluster.run(random.below(300));
      if (script === 'closes') await trial.on(machine, (handle) => handle.close());
      machine.kill();
      await cluster.run(700);
      machine.isService = true;
      machine.restart();
    }
    await trial.awaitReady([machine]);
    checkAnyMayFail(cluster, machine);
  }
}

function checkAnyMayFail({ nodes }: Deployment, { id, node }: Instance): void {
  const { voters, table } = node!.driver.map()!;
  for (const group of [voters.map((voter) => voter.id), ...table.map(replicasOf)]) {
    const running = group.filter((member) => nodes.some((machine) => machine.node?.id === member));
    assert.ok(2 * (running.length - 1) > group.length, `${id} is ready, but of ${group} only ${running} run`);
  }
}

/** Three nodes become five, of which any two may then fail. */
export async function grow(trial: Trial<Deployment>, underFaults: boolean): Promise<void> {
  const { cluster, random } = trial;
  list(cluster, [...cluster.listed, ...[1, 2].map((at) => swimAddressOf(cluster.all.length + at))]);
  for (let added = 0; added < 2; added++) cluster.nodes.push(cluster.add({ directory: cluster.newDirectory() }));
  if (underFaults) await beginFaults(trial)();
  await trial.awaitReady();
  await cluster.run(30_000, () => cluster.nodes.every(hasFiveOfAll), 100);
  const victims = random.shuffle(cluster.nodes).slice(0, 2);
  for (const machine of victims) machine.kill('power');
  await checkServes(trial, 'without two of five nodes');
  for (const machine of victims) machine.restart();
}

function hasFiveOfAll({ node }: Instance): boolean {
  const map = node?.driver.map();
  return map?.voters.length === 5 && map.table.every((placement) => replicasOf(placement).length === 5);
}

/** Two of five nodes are removed, and then stopped. Without faults, no call may fail. */
export async function remove(trial: Trial<Deployment>, underFaults: boolean): Promise<void> {
  const { cluster } = trial;
  const leaving = twoOf(trial);
  const line = `remove ${leaving.map(({ node }) => node!.id).join(' ')}`;
  let isOver = underFaults;
  const calls = cluster.clients[0]!.within(async (client) => {
    for (; !isOver; await client.host.sleep(100)) await client.store('story').increment(`${trial.random.below(8)}`);
  }).catch((error: Error) => trial.violate(`remove: a call has failed: ${error.message}`));
  if (underFaults) {
    const endFaults = beginFaults(trial);
    await cluster.run(trial.random.below(3_000));
    const printed = await cluster.command(line).catch(unlessRefused);
    await endFaults();
    await trial.awaitReady();
    if (printed === undefined) await cluster.run(5_000).then(() => cluster.command(line));
  } else await cluster.command(line);
  await retire(cluster, leaving, 0);
  isOver = true;
  await cluster.settle(calls);
}

/** Two of five nodes are stopped for good, and only then removed. */
export async function scaleDown(trial: Trial<Deployment>, apartMs: number): Promise<void> {
  const leaving = twoOf(trial);
  const ids = leaving.map(({ node }) => node!.id);
  await retire(trial.cluster, leaving, apartMs);
  await checkServes(trial, 'after a scale-down');
  await trial.cluster.command(`remove ${ids.join(' ')}`);
}

/** The first stays, because a client may reach no other. */
const twoOf = ({ cluster, random }: Trial<Deployment>): Instance[] =>
  random.shuffle(cluster.nodes.slice(1)).slice(0, 2);

export async function retire(cluster: Deployment, leaving: readonly Instance[], apartMs: number): Promise<void> {
  for (const [at, machine] of leaving.entries()) {
    await cluster.run(at * apartMs);
    machine.stop();
  }
  assert.ok(await cluster.run(30_000, () => leaving.every(({ isAlive }) => !isAlive)), 'a process does not stop');
  cluster.nodes = cluster.nodes.filter((machine) => !leaving.includes(machine));
  list(
    cluster,
    cluster.nodes.map(({ swimAddress }) => swimAddress),
  );
}

/** Each process gets the new list at its next start. */
export function list(cluster: Deployment, addresses: readonly string[]): void {
  cluster.listed = addresses;
  for (const process of [...cluster.nodes, ...cluster.clients])
    if (!process.role.reachesOnly) process.configure({ peers: cluster.peers });
}

/** Two of three nodes are given up. If they return with their disks and learn of that, they must still know it while the survivor restarts. */
export async function recover(trial: Trial<Deployment>, lostNodesReturn: boolean): Promise<void> {
  const { cluster } = trial;
  const [survivor, ...lost] = cluster.nodes as [Instance, ...Instance[]];
  await cluster.run(1_000 + trial.random.below(1_000));
  for (const machine of lost) machine.kill('power');
  await cluster.run(1_000);
  trial.giveUpWrites();
  assert.match(await cluster.command('recover --yes'), /Given up/);
  await checkServes(trial, 'after a recovery');
  if (lostNodesReturn) {
    // Until they have met the survivor, nothing can tell them or their own processes. The other processes know better.
    for (const machine of lost) {
      Object.assign(machine, { isService: false, mayRefuse: true }).restart();
      machine.within((client) => client.ready()).catch(unlessRefused);
    }
    await cluster.run(10_000);
    survivor.kill();
    for (const machine of lost) Object.assign(machine, { isService: true }).restart();
    const write = trial.on(lost[0]!, (handle) => handle.store('story').set('excluded', 1, { timeoutMs: 10_000 }));
    assert.ok(!(await write.catch(unlessRefused)), 'nodes that a recovery has excluded acknowledge a write');
    await cluster.run(2_000);
    survivor.restart();
    await trial.awaitReady([survivor]);
  }
  for (const machine of lost) Object.assign(machine, { mayRefuse: false }).restart('empty');
}

/** A scan needs a majority of each partition. */
export async function checkServes(trial: Trial<Deployment>, when: string): Promise<void> {
  await trial
    .on(trial.cluster.clients[0]!, (handle) => trial.history.scan(handle.store(), '', 20_000))
    .catch((error: Error) => assert.fail(`keys cannot be read ${when}: ${error.message}`));
}

export function unlessRefused(error: unknown): undefined {
  if (!(error instanceof EngramError)) throw error;
}
