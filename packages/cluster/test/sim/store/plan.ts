/** What happens in one run of the store's trial, as data. A seed draws it, and a test may write it down. */
import { Random } from '@engram/kernel';
import { networkConditionKinds } from '@engram/kernel/internal/lasting-conditions';

export const ailments = ['hangs', 'crawls', 'fails', 'stalls moves'] as const;
export const conditions = [...networkConditionKinds, 'no descriptors', 'slow disk', 'full disk'] as const;
export const moments = ['before a response', 'after a write', 'before a read', 'during a write'] as const;

/** What befalls the machines. */
export type Fault =
  | { readonly kind: 'random faults'; readonly disk: 'kept' | 'lost' | 'older' }
  | { readonly kind: 'deposed primaries' | 'damaged file' | 'lost inventory' | 'damaged last batch' }
  | { readonly kind: 'lost majority and primary'; readonly isMidSnapshot: boolean; readonly primaryLastsMs: number }
  | { readonly kind: 'two slow disks' | 'failover after a snapshot' }
  | { readonly kind: 'long sleep' | 'paused lock holder' | 'steady load' }
  | { readonly kind: 'lost end of a log'; readonly returns: 'at once' | 'to entries' | 'to a snapshot' }
  | { readonly kind: 'ailing disk'; readonly ailment: (typeof ailments)[number] }
  | { readonly kind: 'failover'; readonly moment: (typeof moments)[number] }
  | { readonly kind: 'outage'; readonly of: 'all nodes' | 'a majority' | 'the network'; readonly forMs: number };

/** What the operator of `openCluster` does, on purpose or by a slip. */
export type Operation =
  | { readonly kind: 'new disks'; readonly script: 'none' | 'closes' | 'exits'; readonly downMs: number }
  | { readonly kind: 'growth'; readonly underFaults: boolean }
  | { readonly kind: 'remove'; readonly underFaults: boolean }
  | { readonly kind: 'scale-down'; readonly apartMs: number }
  | { readonly kind: 'recovery'; readonly lostNodesReturn: boolean }
  | { readonly kind: 'job without peers' | 'new disk without peers' | 'start without a directory' }
  | { readonly kind: 'clients with a directory' | 'removed directory' | 'commands in a split' | 'rollout' };

/** What befalls one node, and lasts until the rules of `ServiceWatch` are checked. */
export interface LastingCondition {
  readonly kind: 'lasting condition';
  readonly condition: (typeof conditions)[number];
  readonly hits: 'a primary' | 'any node';
  /** Limits a condition of incoming traffic to one port. */
  readonly port?: number | undefined;
  /** Which process starts again under the condition. */
  readonly restarts: 'none' | 'the node' | 'another';
  /** Whether a member has joined a moment before. */
  readonly hasNewMember: boolean;
}

/** A deploy that replaces all nodes at once. */
export interface Replacement {
  readonly kind: 'replacement';
  /** How long the old nodes run before it, which decides whether they are on probation. */
  readonly afterMs: number;
  /** For `startClusterNode`: how the old nodes leave, and the time from one SIGTERM to the next. */
  readonly permanent: boolean;
  readonly apartMs: number;
}

export type TrialEvent = Fault | Operation | LastingCondition | Replacement | { readonly kind: 'upgrade' };

/** Calls that are checked once, before the events. */
export type Prelude = 'counter burst' | 'key burst' | 'greedy name' | 'schedule in a full store';

export interface Plan {
  /** Determines the timing, the calls and the victims. */
  readonly seed: number;
  readonly api: 'openCluster' | 'startClusterNode';
  /** A single node has no peers. */
  readonly nodes: number;
  readonly processesPerNode: number;
  /** Processes without a directory. The second reaches only one node. */
  readonly clients: number;
  readonly peers: 'list' | 'source';
  /** How many of the nodes have run without peers before. */
  readonly startedAlone: 'none' | 'one' | 'all';
  readonly partitions: number;
  /** Of every link, from the start. 0 stands for a local network. */
  readonly roundTripMs: number;
  /** Whether a node that was away needs a snapshot. */
  readonly hasSmallLog: boolean;
  /** Keys that are written once, before the events. */
  readonly ballast: number;
  readonly hasFullCache: boolean;
  /** Whether the first node has a far lower bound for the store than the others. */
  readonly hasUnevenLimits: boolean;
  readonly hasOtherCalls: boolean;
  readonly hasBrokenSenders: boolean;
  /** Which commands go to the nodes' drivers during the events. */
  readonly commands: 'none' | 'promotions' | 'all';
  /** Of `startClusterNode`. Every second start has one in a deploy that adds it. */
  readonly stateMachine: 'never' | 'always' | 'every second start';
  /** Whether an engine outside of the cluster keeps the map. */
  readonly isExternal: boolean;
  readonly preludes: readonly Prelude[];
  /** The cluster must heal after each. */
  readonly events: readonly TrialEvent[];
}

export const plainPlan: Plan = {
  seed: 1,
  api: 'openCluster',
  nodes: 3,
  processesPerNode: 1,
  clients: 1,
  peers: 'list',
  startedAlone: 'none',
  partitions: 1,
  roundTripMs: 0,
  hasSmallLog: false,
  ballast: 20,
  hasFullCache: false,
  hasUnevenLimits: false,
  hasOtherCalls: false,
  hasBrokenSenders: false,
  commands: 'none',
  stateMachine: 'never',
  isExternal: false,
  preludes: [],
  events: [],
};

/** Events, with the settings that they need. All other settings are drawn independently. */
type Story = Partial<Plan> & Pick<Plan, 'events'>;
type Weighted<Item> = readonly (readonly [weight: number, item: Item])[];

export function drawPlan(seed: number, only?: Plan['api']): Plan {
  const random = Random.fromSeed(seed).fork('plan');
  const drawnApi = random.chance(0.8) ? 'openCluster' : 'startClusterNode';
  const api = only ?? drawnApi;
  const isOpen = api === 'openCluster';
  const local = pickWeighted(random, [...commonStories(random), ...(isOpen ? openStories : libraryStories)(random)]);
  const links = Random.fromSeed(seed).fork('links');
  const story = links.chance(1 / 8) ? slowStory(links, isOpen) : local;
  const plan: Plan = {
    ...plainPlan,
    seed,
    api,
    nodes: random.pick([3, 3, 3, 3, 3, 3, 4, 5]),
    clients: isOpen ? random.pick([1, 1, 2]) : 0,
    peers: isOpen && (story.nodes ?? 3) > 1 && random.chance(0.25) ? 'source' : 'list',
    partitions: random.pick([1, 1, 1, 1, 2, 2, 2, 2, 3, 3, 4, 16]),
    hasSmallLog: random.chance(0.6),
    ballast: random.chance(0.12) ? 120 : 20,
    hasFullCache: random.chance(0.3),
    hasOtherCalls: random.chance(0.3),
    hasBrokenSenders: random.chance(0.05),
    stateMachine: isOpen ? 'never' : random.pick(['always', 'always', 'every second start', 'never'] as const),
    ...story,
  };
  // The bound of a full store has room for the small ballast, and for nothing else.
  const hasFullCache = plan.hasFullCache && plan.ballast === 20 && plan.partitions <= 3;
  const ofFullStore: Prelude[] = ['greedy name', 'schedule in a full store'];
  const bursts: Prelude[] = plan.hasSmallLog ? [] : ['counter burst', 'key burst'];
  return {
    ...plan,
    hasFullCache,
    hasOtherCalls: plan.hasOtherCalls && !hasFullCache,
    hasBrokenSenders: plan.hasBrokenSenders && plan.nodes > 1,
    preludes: (hasFullCache ? ofFullStore : bursts).filter(() => random.chance(0.12)),
  };
}

/** A plan with a lasting condition, or with deploys that replace all nodes. */
export function drawLastingPlan(seed: number): Plan {
  const random = Random.fromSeed(seed).fork('lasting plan');
  const isOpen = random.chance(0.5);
  return {
    ...plainPlan,
    seed,
    api: isOpen ? 'openCluster' : 'startClusterNode',
    nodes: random.pick([3, 3, 3, 3, 3, 3, 3, 3, 4, 5]),
    clients: isOpen ? random.pick([1, 1, 2]) : 0,
    partitions: random.pick([1, 2, 2, 3]),
    ballast: 5,
    hasSmallLog: random.chance(0.6),
    hasUnevenLimits: random.chance(0.25),
    stateMachine: isOpen ? 'never' : random.pick(['always', 'never'] as const),
    ...(random.chance(isOpen ? 0.08 : 0.35) ? replacementStory(random, isOpen) : { events: [anyCondition(random)] }),
  };
}

function anyCondition(random: Random): LastingCondition {
  return {
    kind: 'lasting condition',
    condition: random.pick(conditions),
    hits: random.pick(['a primary', 'a primary', 'any node'] as const),
    port: random.pick([undefined, undefined, 7946, 50051]),
    restarts: random.pick(['none', 'none', 'the node', 'another'] as const),
    hasNewMember: random.chance(0.25),
  };
}

function replacementStory(random: Random, isOpen: boolean): Story {
  const replacement = (): Replacement => ({
    kind: 'replacement',
    afterMs: random.pick([0, 0, 30_000, 65_000]),
    permanent: random.chance(0.2),
    apartMs: random.pick([0, 0, 300, 3_000]),
  });
  if (isOpen) return { events: [{ ...replacement(), afterMs: 0 }], nodes: 3, clients: 1, peers: 'source' };
  const events = Array.from({ length: random.pick([1, 1, 2]) }, replacement);
  return { events, nodes: random.pick([1, 2, 3, 3, 3, 4, 5]) };
}

/** The settings that differ from `plainPlan`. */
export function planInWords(plan: Plan): string {
  const isPlain = (name: string, value: unknown): boolean =>
    JSON.stringify(value) === JSON.stringify(plainPlan[name as keyof Plan]);
  return JSON.stringify(Object.fromEntries(Object.entries(plan).filter((entry) => !isPlain(...entry))));
}

const threeReplicasOnly = { nodes: 3, hasSmallLog: true, hasFullCache: false };
const losesAllKeys = { ballast: 0, hasOtherCalls: false };
const faultsWithoutLoss = { kind: 'random faults', disk: 'kept' } as const;

function commonStories(random: Random): Weighted<Story> {
  const returns = random.pick(['at once', 'to entries', 'to a snapshot'] as const);
  const timing = { isMidSnapshot: random.chance(0.8), primaryLastsMs: random.below(random.pick([100, 1_000])) };
  return [
    [16, { events: [anyFaults(random)], commands: random.chance(0.25) ? 'promotions' : 'none' }],
    [8, { events: [{ kind: 'deposed primaries' }] }],
    [7, { events: [{ kind: 'damaged file' }] }],
    [3, { events: [{ kind: 'lost inventory' }], stateMachine: 'never' }],
    [2, { events: [{ kind: 'damaged last batch' }], ...threeReplicasOnly }],
    // A replica defends only what it knows to be committed, which it learns from the next write to that partition.
    [3, { events: [{ kind: 'lost end of a log', returns }], ...threeReplicasOnly, partitions: 1 }],
    [6, { events: [{ kind: 'lost majority and primary', ...timing }], ...losesAllKeys, hasSmallLog: true }],
    [2, { events: [{ kind: 'ailing disk', ailment: random.pick(ailments.slice(0, 3)) }] }],
    [1, { events: [{ kind: 'two slow disks' }], partitions: 10 }],
    [2, { events: [anyFaults(random), { kind: 'long sleep' }] }],
    [2, { events: [{ kind: 'failover', moment: random.pick(moments) }], partitions: 1 }],
  ];
}

function libraryStories(random: Random): Weighted<Story> {
  const events = [anyFaults(random)];
  const busy = { hasOtherCalls: true, hasFullCache: false };
  return [
    [10, { events: random.pick([events, [{ kind: 'deposed primaries' }]]), ...busy, isExternal: true }],
    [10, { events, ...busy, commands: 'all', nodes: random.pick([3, 4, 4, 4]) }],
    [10, { events: [random.pick([...events, { kind: 'damaged file' }]), { kind: 'upgrade' }], ...busy }],
    [
      6,
      { events: [{ kind: 'failover after a snapshot' }], ...threeReplicasOnly, stateMachine: 'always', partitions: 1 },
    ],
    [2, { events: [{ kind: 'ailing disk', ailment: 'stalls moves' }] }],
  ];
}

function openStories(random: Random): Weighted<Story> {
  const oneDirectory = { nodes: 1, processesPerNode: 3, clients: 0 };
  const forMs = 12_000 + random.below(10_000);
  const outage = {
    kind: 'outage',
    of: random.pick(['all nodes', 'a majority', 'the network'] as const),
    forMs,
  } as const;
  const growth = { kind: 'growth', underFaults: random.chance(0.4) } as const;
  const shrinking = random.pick<Operation>([
    { kind: 'remove', underFaults: random.chance(0.4) },
    { kind: 'scale-down', apartMs: random.pick([0, 2_000, 15_000]) },
  ]);
  const newDisks = (): Operation => ({
    kind: 'new disks',
    script: random.pick(['none', 'closes', 'closes', 'exits'] as const),
    downMs: random.pick([0, 2_000, 12_000]),
  });
  const slip = (): Operation => ({
    kind: random.pick([
      ...(['job without peers', 'new disk without peers', 'start without a directory'] as const),
      ...(['removed directory', 'commands in a split'] as const),
    ]),
  });
  const recovery = { kind: 'recovery', lostNodesReturn: random.chance(0.6) } as const;
  /** What an operation leaves behind shows in the next event. */
  const next = random.chance(0.4) ? [random.pick([anyFaults(random), anyFaults(random), newDisks(), slip()])] : [];
  return [
    [14, { events: [faultsWithoutLoss], ...oneDirectory }],
    [2, { events: [{ kind: 'removed directory' }], ...oneDirectory, ...losesAllKeys }],
    [1, { events: [{ kind: 'outage', of: 'all nodes', forMs }], ...oneDirectory }],
    [6, { events: [faultsWithoutLoss], nodes: 3, processesPerNode: 2, clients: 0, peers: 'source' }],
    [1, { events: [{ kind: 'paused lock holder' }] }],
    [8, { events: [outage] }],
    [6, { events: [newDisks(), ...next] }],
    [12, { events: [slip(), ...next] }],
    [2, { events: [{ kind: 'clients with a directory' }, ...next], peers: 'list' }],
    [5, { events: [growth, ...(random.chance(0.5) ? [shrinking] : next)], nodes: 3 }],
    [5, { events: [shrinking, ...next], nodes: 5 }],
    [5, { events: [recovery, ...next], nodes: 3, hasOtherCalls: false, hasFullCache: false }],
    [4, { events: [anyFaults(random)], nodes: 3, startedAlone: random.pick(['one', 'all'] as const) }],
  ];
}

function slowStory(random: Random, isOpen: boolean): Story {
  const load = { kind: 'steady load' } as const;
  const common: Story[] = [{ events: [load] }, { events: [load, faultsWithoutLoss] }];
  const open: Story[] = [
    { events: [load, { kind: 'rollout' }] },
    { events: [load, { kind: 'scale-down', apartMs: 2_000 }], nodes: 5 },
  ];
  const story = random.pick(isOpen ? [...common, ...open] : common);
  return { ...story, roundTripMs: 50 + random.below(251), hasFullCache: false };
}

/** A disk may be lost or go back in time, but not both. */
function anyFaults(random: Random): Fault {
  return { kind: 'random faults', disk: random.pick(['kept', 'kept', 'kept', 'lost', 'lost', 'older'] as const) };
}

function pickWeighted<Item>(random: Random, items: Weighted<Item>): Item {
  return random.pick(items.flatMap(([weight, item]) => Array.from({ length: weight }, () => item)));
}
