import { olderDisk, randomFaults, type ClusterFault, type FaultKind } from '@engram/cluster/internal/simulation';
import type { Random } from '@engram/kernel';
import type { ClusterScenario } from '../clusters/scenario.js';
import { allHabits, type Habit } from '../model/habits.js';
import { calmMs as membershipCalmMs, type Scenario } from '../scenario.js';
import { asymmetric } from '../scenarios/asymmetric.js';
import { cascading } from '../scenarios/cascading.js';
import { cleanSplit } from '../scenarios/clean-split.js';
import { congestion } from '../scenarios/congestion.js';
import { flapping } from '../scenarios/flapping.js';
import { badDisk, brokenLink, firewall, zoneLoss } from './partial-faults.js';

/** A lease expires within two seconds, so a fifth of the time that membership needs is enough. */
const pace = 5;
/** The time of the first fault. If the cluster forms later, all faults move by the difference. */
export const faultsFromMs = membershipCalmMs / pace;

export const yearMs = 365 * 86_400_000;

/** Each of these dominates a storm, so fewer seeds have them. */
const partialFaults: readonly Habit[] = [
  'zones',
  'broken-link',
  'firewall',
  'bad-disk',
  'surge',
  'haste',
  'long-texts',
];
const someHabits = (random: Random): readonly Habit[] =>
  allHabits.filter(
    (habit) => !['takeovers', 'keys', 'chats'].includes(habit) && !partialFaults.includes(habit) && random.chance(0.5),
  );
/** These need faults of their own, or would change the nodes that a fixed schedule names. */
const ofSchedules: readonly Habit[] = ['upgrade', 'joiner', 'removals', 'full-disks', 'lost-disk', 'clocks'];

/** The faults of a scenario of membership, for whole nodes. */
function withMemories(scenario: Scenario, summary: string): ClusterScenario {
  return {
    name: `memories-${scenario.name}`,
    summary,
    afterwardsMs: 5_000,
    nodesLeast: scenario.nodesLeast,
    memories: (random) => ({
      nodes: 5,
      partitions: 5,
      clients: 24,
      pauseMsMax: 800,
      habits: someHabits(random).filter((habit) => !ofSchedules.includes(habit)),
    }),
    schedule(names, random) {
      const actions = scenario.schedule(names, random) as readonly ClusterFault[];
      const firstLoss = actions.find((action) => action.kind === 'restart' && action.storage === 'lost');
      const named = (nodes: readonly string[], other: readonly string[]) =>
        nodes.includes('*') ? names.filter((name) => !other.includes(name)) : nodes;
      return actions.map((action) => ({
        ...action,
        atMs: Math.round(action.atMs / pace),
        ...(action.kind === 'block' && { from: named(action.from, action.to), to: named(action.to, action.from) }),
        // Two lost disks may take an acknowledged write with them.
        ...(action.kind === 'restart' && action !== firstLoss && { storage: 'kept' }),
      })) as ClusterFault[];
    },
  };
}

const stormMs = 10_000;
export const stormKinds = [
  'power-cut',
  'kill',
  'stop',
  'blackout',
  'partition',
  'one-way',
  'ring',
  'pause',
  'slow-disk',
  'disturb',
  'drift',
] as const;

/** One clock jumps by a year, in either direction, and is set right again. */
function wrongClock(random: Random, names: readonly string[], untilMs: number): readonly ClusterFault[] {
  const jump = { kind: 'jump-wall-clock', node: random.pick(names) } as const;
  const byMs = random.pick([-yearMs, yearMs]);
  return [
    { ...jump, atMs: faultsFromMs + random.below(stormMs / 2), byMs },
    { ...jump, atMs: untilMs - random.below(stormMs / 4), byMs: -byMs },
  ];
}

/** The outdated node is stopped, and starts as the present release. */
function upgrade(random: Random, node: string): readonly ClusterFault[] {
  const atMs = faultsFromMs + random.below(stormMs / 2);
  return [
    { atMs, kind: 'stop', node },
    { atMs: atMs + 500, kind: 'restart', node },
  ];
}

/** One node misses writes, and returns just when two others are cut off. */
function takeover(random: Random, names: readonly string[]): readonly ClusterFault[] {
  const order = random.shuffle(names);
  const cutOff = (atMs: number, away: readonly string[]): readonly ClusterFault[] => [
    { atMs, kind: 'heal' },
    { atMs, kind: 'partition', groups: [away, names.filter((name) => !away.includes(name))], of: 'partition' },
  ];
  const fromMs = faultsFromMs + random.below(stormMs / 5);
  const swapMs = fromMs + 500 + random.below(2_000);
  const healMs = swapMs + 4_000 + random.below(1_500);
  return [...cutOff(fromMs, order.slice(0, 1)), ...cutOff(swapMs, order.slice(1, 3)), { atMs: healMs, kind: 'heal' }];
}

/** Each run has a few habits and kinds of faults, because all of them together would hide each other. */
export const memoriesStorm: ClusterScenario = {
  name: 'memories-storm',
  summary: 'The seed chooses the size of the cluster, what its clients do, and a few kinds of faults for ten seconds.',
  afterwardsMs: 0,
  memories(random) {
    const [nodes, partitions, habits] = [random.pick([3, 3, 4, 5]), 1 + random.below(8), someHabits(random)];
    // With fewer nodes, the voters lose their majority together with the replicas.
    const takesOver = nodes === 5 && random.fork('takeovers').chance(0.5);
    const rare: readonly Habit[] = takesOver
      ? ['takeovers']
      : partialFaults.filter((habit) => random.fork(habit).chance(0.2));
    return { nodes, partitions, clients: 16, pauseMsMax: 500, habits: [...habits, ...rare, 'keys', 'chats'] };
  },
  schedule(names, random, { habits = [], faults } = {}) {
    const kinds: FaultKind[] = random.shuffle(stormKinds).slice(0, 2 + random.below(3));
    if (habits.includes('full-disks')) kinds.push('full-disk');
    const everyMs = random.pick([500, 1_000, 2_000]);
    const untilMs = faultsFromMs + stormMs;
    const join = {
      atMs: faultsFromMs + random.below(stormMs / 2),
      kind: 'join',
      node: `n${names.length + 1}`,
    } as const;
    const storm = { fromMs: faultsFromMs, untilMs };
    // These go on for a while after the other faults.
    const longer = { ...storm, untilMs: untilMs + stormMs / 2 };
    const schedule = [
      ...randomFaults(random, {
        nodes: names,
        kinds: faults ?? kinds,
        fromMs: faultsFromMs,
        untilMs,
        everyMs,
        lastsMsMax: 4 * everyMs,
        losesDisk: habits.includes('lost-disk'),
        damageChance: 0.5,
      }),
      ...(habits.includes('joiner') ? [join] : []),
      ...(habits.includes('upgrade') ? upgrade(random, names[0]!) : []),
      ...(habits.includes('clocks') ? wrongClock(random, names, untilMs) : []),
      ...(habits.includes('takeovers') ? takeover(random.fork('takeovers'), names) : []),
      ...(habits.includes('zones') ? zoneLoss(random.fork('zones'), names, storm) : []),
      ...(habits.includes('firewall') ? firewall(random.fork('firewall'), names, longer) : []),
      ...(habits.includes('bad-disk') ? badDisk(random.fork('bad-disk'), names, longer) : []),
    ];
    const link = habits.includes('broken-link') ? brokenLink(random.fork('broken-link'), names, longer, schedule) : [];
    return [...schedule, ...link];
  },
};

const otherKinds = stormKinds.filter((kind) => kind !== 'ring' && kind !== 'disturb');

/** Only operations that leave each id a plain record, so that the check of linearizability judges all of them. */
export const memoriesLinearizable: ClusterScenario = {
  name: 'memories-linearizable',
  summary: 'Clients store, forget and get the same ids through cuts, crashes, pauses and clock drift.',
  afterwardsMs: 300,
  // Each node leads a partition, so that every fault hits a primary.
  memories: () => ({
    nodes: 3,
    partitions: 3,
    clients: 24,
    pauseMsMax: 300,
    habits: ['repeats', 'contests', 'forgets', 'reads'],
  }),
  schedule(nodes, random, { faults } = {}) {
    const [victim, ...others] = random.shuffle(nodes) as [string, ...string[]];
    const atMs = faultsFromMs + random.below(400);
    const healAtMs = atMs + 3_000 + random.below(1_200);
    const kinds = faults ?? random.shuffle(otherKinds).slice(0, 3);
    // Half of the runs leave the first failover undisturbed.
    const fromMs = random.chance(0.5) ? atMs : healAtMs - 500;
    const untilMs = faultsFromMs + 5_000;
    return [
      { atMs, kind: 'partition', groups: [[victim], others.sort()], of: 'partition' },
      { atMs: healAtMs, kind: 'heal' },
      ...randomFaults(random, { nodes, kinds, fromMs, untilMs, everyMs: 600, lastsMsMax: 3_000 }),
    ];
  },
};

const memoriesOlderDisk: ClusterScenario = {
  name: 'memories-older-disk',
  summary: 'One node returns with an older copy of its disk, mostly after an outage of all nodes.',
  afterwardsMs: 4_000,
  memories: (random) => ({
    nodes: random.pick([3, 3, 5]),
    partitions: 5,
    clients: 16,
    pauseMsMax: 300,
    habits: ['repeats', 'contests', 'forgets', 'reads'],
  }),
  schedule: (nodes, random) => olderDisk(random, nodes, faultsFromMs),
};

/** All scenarios that run whole nodes. */
export const memoryScenarios: readonly ClusterScenario[] = [
  withMemories(cleanSplit, 'The cluster splits in two and heals; twice, with random halves.'),
  withMemories(asymmetric, 'Links fail in one direction: between two nodes, then to one node, then from one.'),
  withMemories(flapping, 'One node is killed and restarted eight times, and then cut off eight times.'),
  withMemories(cascading, 'Nodes die one after the other until two are left, and return; one may lose its disk.'),
  withMemories(congestion, 'The network becomes slow, narrow and lossy in three steps, and one node dies meanwhile.'),
  memoriesStorm,
  memoriesLinearizable,
  memoriesOlderDisk,
];
