/** An operator's slips. Each may cost the calls of the process that it hits, and nothing else. */
import assert from 'node:assert/strict';
import type { Deployment } from './deployment.js';
import { cutOff } from './failovers.js';
import { checkServes, unlessRefused } from './member-changes.js';
import type { Trial } from './trial.js';
import { runCommand } from './world.js';

/** A job lacks `peers`, and begins while the service of its machine restarts. */
export async function runJobWithoutPeers(trial: Trial<Deployment>): Promise<void> {
  const { cluster, random } = trial;
  const machine = random.pick(cluster.nodes);
  machine.kill();
  const job = cluster.add({ directory: machine.role.directory!, options: { peers: undefined } }, false);
  job.within((client) => client.store('ballast').get('0')).catch(unlessRefused);
  await cluster.run(500 + random.below(2_000));
  assert.ok(!job.node, "a job without peers has taken a member's directory");
  machine.restart();
  await trial.awaitReady();
  job.kill();
}

/** A script without `peers` founds a cluster on a new disk, and the service starts on it. Nobody may be served from there. */
export async function foundSecondCluster(trial: Trial<Deployment>): Promise<void> {
  const { cluster, random } = trial;
  const machine = random.pick(cluster.nodes);
  await trial.on(machine, (handle) => handle.store('story').set('cluster', 'first'));
  machine.configure({ peers: undefined });
  // A node without peers listens on loopback, which a simulated machine lacks.
  cutOff(trial, machine);
  Object.assign(machine, { isService: false }).restart('empty');
  await trial.on(machine, (handle) => handle.store('story').set('cluster', 'second'));
  const stranded = [machine, ...cluster.clients.filter(({ role }) => role.reachesOnly === machine.swimAddress)];
  for (const process of stranded) process.mayRefuse = true;
  machine.configure({ peers: cluster.peers });
  Object.assign(machine, { isService: true }).restart();
  cluster.heal();
  const read = trial.on(machine, (handle) => handle.store('story').get('cluster', { timeoutMs: 8_000 }));
  assert.notEqual(await read.catch(unlessRefused), 'second', 'two clusters serve one list of peers');
  for (let round = 0; round < 4; round++) assert.equal(await cluster.command('get story cluster'), '"first"');
  machine.restart('empty');
  await trial.awaitReady();
  await cluster.run(1_000);
  for (const process of stranded) process.mayRefuse = false;
}

/** A member is a client for one start. */
export async function startWithoutDirectory(trial: Trial<Deployment>): Promise<void> {
  const machine = trial.random.pick(trial.cluster.nodes);
  const { role } = machine;
  machine.kill();
  machine.role = { options: { ...role.options, directory: undefined } };
  machine.restart();
  await trial.awaitReady([machine]);
  await trial.cluster.run(trial.random.pick([1_000, 15_000]));
  machine.kill();
  machine.role = role;
  machine.restart();
}

/** Pods that `peers` does not name have a directory, and end without notice. */
export async function giveClientsDirectories(trial: Trial<Deployment>): Promise<void> {
  const { cluster } = trial;
  const pods = [1, 2].map(() => cluster.add({ directory: cluster.newDirectory() }));
  await trial.awaitReady(pods);
  await cluster.run(3_000);
  const { roster } = cluster.nodes[0]!.node!.driver.map()!;
  assert.equal(roster.length, cluster.nodes.length, 'a process that peers does not name has become a member');
  for (const pod of pods) pod.kill('power');
  await checkServes(trial, 'after the end of some clients');
}

/** A directory is removed under its node. Whatever is acknowledged afterwards must last. */
export async function removeDirectory(trial: Trial<Deployment>): Promise<void> {
  const { cluster, random, plan } = trial;
  await cluster.run(random.below(2_000));
  const holder = random.pick(cluster.nodes.filter(({ node }) => node));
  const users = cluster.nodes.filter(({ role }) => role.directory === holder.role.directory);
  for (const process of users) process.mayRefuse = true;
  holder.role.directory!.remove();
  const write = trial.on(holder, (handle) => handle.store('story').set('removed', 1, { timeoutMs: 3_000 }));
  const isAcknowledged = await write.catch(unlessRefused);
  await cluster.run(500);
  if (plan.nodes === 1) trial.giveUpWrites();
  for (const process of random.shuffle(users)) {
    process.stop();
    assert.ok(await cluster.run(30_000, () => !process.isAlive), 'a process does not stop');
    Object.assign(process, { mayRefuse: false }).restart();
    await cluster.run(random.below(1_000));
  }
  await trial.awaitReady();
  const isStored = await trial.on(holder, (handle) => handle.store('story').delete('removed'));
  assert.ok(isStored || !isAcknowledged, 'a write to a removed directory was acknowledged');
}

/** One node is cut off. No command may give up the others: neither on its machine, nor on one that reaches all nodes. */
export async function commandInSplit(trial: Trial<Deployment>): Promise<void> {
  const { cluster, random } = trial;
  const [lonely, other] = random.shuffle(cluster.nodes);
  cutOff(trial, lonely!, cluster.nodes);
  const stranded = cluster.add({ directory: lonely!.role.directory! }, false);
  cluster.partition(
    [stranded],
    cluster.nodes.filter((machine) => machine !== lonely),
  );
  await cluster.run(random.below(2_000));
  stranded
    .within((client) => runCommand(client, `remove ${other!.node!.id} --yes`))
    .then(() => trial.violate('members: a minority has removed a node'), unlessRefused);
  await cluster.run(1_000);
  stranded.kill();
  // The removal is in doubt until the node has given up on it.
  await cluster.run(11_000);
  // The node that is cut off responds first.
  for (const machine of cluster.nodes) if (machine !== lonely) machine.pause(100);
  const printed = await cluster.command('recover --yes').catch(unlessRefused);
  assert.doesNotMatch(printed ?? '', /Given up/, 'a recovery has given up a majority that it could reach');
  cluster.heal();
}
