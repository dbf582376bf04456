/** One node is half broken and stays so. Calls must succeed, and nodes must tell the truth, while that lasts. */
import type { Random, SpaceId } from '@engram/kernel';
import {
  randomNetworkCondition,
  rulesOf,
  setFirewall,
  type FirewallRule,
  type NetworkCondition,
} from '@engram/kernel/internal/lasting-conditions';
import { keysOf } from '../../clusters/clients.js';
import { MemoryCluster } from '../cluster.js';
import type { Machine } from '../machine.js';
import { nodePorts } from '../partial-faults.js';
import { Probes, type Probe } from './probes.js';
import { reach } from './reach.js';
import type { WriteCounts } from './steady-writes.js';

/** The times that docs/guarantees.md states. A disk counts as slow only after it has been compared for a while. */
const servesWithinMs = 15_000;
const servesBesideSlowDiskMs = 30_000;
/** How long the rules are checked after that. Every node probes every space twice. */
const watchMs = 12_000;
const partitions = 6;
const spaces = keysOf(partitions) as readonly SpaceId[];

interface Condition {
  readonly name: string;
  readonly victim: Machine;
  readonly withinMs: number;
  set(isOn: boolean): void;
}

const machineConditions = ['a full disk', 'a slow disk', 'no descriptors'] as const;
type MachineCondition = (typeof machineConditions)[number];

/** What else happens while the condition lasts. Connections that were open hide some conditions until then. */
const disturbances = ['nothing', 'a lull', 'its restart', 'the restart of another node', 'a deploy of all'] as const;
type Disturbance = (typeof disturbances)[number];

/** What a test fixes instead of leaving it to the seed. */
interface Staging {
  readonly nodes?: number;
  readonly condition?: Partial<NetworkCondition> | MachineCondition;
  readonly disturbance?: Disturbance;
}

/** `refused` has the breaches of the two rules, and `longestMs` the longest time until they held. */
export async function lastingCondition(seed: number, staging: Staging = {}): Promise<WriteCounts> {
  const cluster = await unevenCluster(seed, staging.nodes);
  const random = cluster.world.random('condition');
  const condition = conditionIn(cluster, random, staging.condition);
  const disturbance = staging.disturbance ?? random.pick(disturbances);
  const probes = new Probes(cluster, spaces);
  await probes.send(random.pick([0, 3_000]));
  condition.set(true);
  await disturb(cluster, condition.victim, disturbance, random);
  const sinceMs = cluster.nowMs;
  await probes.send(condition.withinMs + watchMs);
  await probes.drain();

  const mustServe = ({ node, claim }: Probe): boolean => node !== condition.victim.id || claim !== 'not ready';
  const failed = probes.all.filter((probe) => probe.problem !== undefined && mustServe(probe));
  const story = `${condition.name} of ${condition.victim.id} among ${cluster.machines.length}, with ${disturbance}`;
  const inWords = ({ node, space, atMs, claim, problem }: Probe): string =>
    `${story}: after ${Math.round(atMs - sinceMs)} ms, ${space} through ${node} (${claim}): ${problem}`;
  const refused = failed.filter(({ atMs }) => atMs >= sinceMs + condition.withinMs).map(inWords);

  condition.set(false);
  for (const machine of cluster.machines) if (!machine.isAlive) machine.restart();
  await reach(cluster, `the cluster heals after ${story}`, () => cluster.isSettled);
  const isLost = ({ space, id, isStored }: Probe): boolean =>
    isStored && cluster.holders(space).some((holder) => holder.copyOf(space, id).kind !== 'content');
  await cluster.run(30_000, () => !probes.all.some(isLost), 1_000);
  return {
    sent: probes.all.length,
    provisional: 0,
    refused,
    lost: probes.all.filter(isLost).length,
    doubled: 0,
    longestMs: Math.max(0, ...failed.map(({ atMs }) => atMs - sinceMs)),
  };
}

/** Nodes differ in the speed and the size of their disks. Of four nodes one has no vote, and the last may have just joined. */
async function unevenCluster(seed: number, nodes = [3, 3, 4, 5][seed % 4]!): Promise<MemoryCluster> {
  const joiner = nodes < 5 && seed % 3 === 0;
  const cluster = new MemoryCluster({ seed, nodes, partitions, joiner });
  const random = cluster.world.random('machines');
  for (const machine of cluster.allMachines) {
    machine.diskSyncMs = random.pick([0.3, 1, 5, 15]);
    machine.diskBytes = random.pick([Infinity, 48 * 2 ** 20, 256 * 2 ** 20]);
    machine.diskCopiesOnWrite = random.chance(0.5);
  }
  await reach(cluster, 'the cluster forms', () => cluster.isReady);
  if (joiner) cluster.join();
  await reach(cluster, 'all nodes are ready', () => cluster.machines.every(({ process }) => process?.saysReady()));
  await cluster.run(random.pick([0, 10_000]));
  return cluster;
}

function conditionIn({ machines, world }: MemoryCluster, random: Random, staged: Staging['condition']): Condition {
  const names = machines.map(({ id }) => id);
  const chosen = staged ?? (random.chance(0.65) ? {} : random.pick(machineConditions));
  const drawn = randomNetworkCondition(random, names, nodePorts);
  const network = typeof chosen === 'string' ? drawn : { ...drawn, ...chosen };
  const victim = machines.find(({ id }) => id === network.node)!;
  const usual = { victim, withinMs: servesWithinMs };
  switch (chosen) {
    case 'a full disk':
      return { ...usual, name: chosen, set: (isOn) => (victim.diskIsFull = isOn) };
    case 'a slow disk': {
      const usualMs = victim.diskSyncMs;
      const slowMs = random.pick([400, 1_500]);
      const set = (isOn: boolean): void => void (victim.diskSyncMs = isOn ? slowMs : usualMs);
      return { victim, withinMs: servesBesideSlowDiskMs, name: `syncs of ${slowMs} ms`, set };
    }
    case 'no descriptors': {
      // A socket needs a descriptor too.
      const noSockets: readonly FirewallRule[] = [
        { from: '*', to: victim.id, stops: ['connect'], refuses: true },
        { from: victim.id, to: '*', stops: ['connect'], refuses: true },
      ];
      const set = (isOn: boolean): void => {
        victim.disk.isOutOfDescriptors = isOn;
        setFirewall(world, isOn ? noSockets : []);
      };
      return { ...usual, name: chosen, set };
    }
    default: {
      const name = `${network.kind} (port ${network.port ?? 'any'}, peer ${network.peer})`;
      return { ...usual, name, set: (isOn) => setFirewall(world, isOn ? rulesOf(network) : []) };
    }
  }
}

/** Returns once the nodes that were stopped run again, except the victim, which may be unable to. */
async function disturb(cluster: MemoryCluster, victim: Machine, kind: Disturbance, random: Random): Promise<void> {
  const others = cluster.machines.filter((machine) => machine !== victim);
  const restarted: Record<Disturbance, readonly Machine[]> = {
    nothing: [],
    'a lull': [],
    'its restart': [victim],
    'the restart of another node': [random.pick(others)],
    'a deploy of all': cluster.machines,
  };
  // Streams for forwarded requests close after a minute without use.
  if (kind === 'a lull') await cluster.run(65_000);
  const machines = restarted[kind];
  if (machines.length === 0) return;
  await cluster.run(random.below(20_000));
  if (random.chance(0.5)) {
    for (const machine of machines) machine.stop();
    await cluster.run(12_000, () => machines.every(({ isAlive }) => !isAlive));
  }
  for (const machine of machines) machine.restart();
  await reach(cluster, 'the sound nodes start', () => others.every(({ process }) => process?.node !== undefined));
}
