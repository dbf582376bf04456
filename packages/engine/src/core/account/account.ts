/**
 * The one account of what works: which spaces are served through this node now, and what one more loss would do. Readiness, health,
 * `engram status`, the metrics behind the alerts and the page only show its result.
 */
import type { NodeId, SpaceId } from '@engram/kernel';
import type { SpacePolicy } from '@engram/memory';
import type { Facts, Standing } from './facts.js';
import { isSound, presentScene, sceneWithout } from './scenes.js';
import { areSame, served, serviceOf, worstOf, type Outcomes, type Scene, type Service } from './service.js';
import { subjectsOf, unindexedIn, type CountedSubject } from './subjects.js';
import { limitInWords, lossesInWords, outcomesInWords } from './words.js';

/** Spaces whose calls meet the same, for the same cause. */
export interface Limit extends Service {
  /** The partitions in which this holds for every space without a policy of its own, new ones included. */
  readonly partitions: readonly number[];
  /** How many existing spaces it holds for, as far as their replicas have reported them. */
  readonly spaces: number;
  /** Some of those that have a policy of their own or lack their index. */
  readonly names: readonly SpaceId[];
}

/** Spaces whose calls would meet the same after the loss of a node, and something worse than now. */
export interface Loss extends Outcomes {
  readonly node: NodeId;
  /** In how many partitions it would do so to the spaces without a policy of their own. */
  readonly partitions: number;
  readonly spaces: number;
}

export interface Readiness {
  readonly ready: boolean;
  readonly reasons: readonly string[];
}

/** The outcomes are the worst that a call through this node meets in any space. */
export interface Account extends Outcomes {
  /** `no_quorum`: the node reaches no majority of the voters. */
  readonly status: 'healthy' | 'degraded' | 'no_quorum' | 'failed';
  /** Why the status is not `healthy`. */
  readonly reasons: readonly string[];
  /** `critical` without a majority, and if calls are refused to spaces that have no policy of their own. */
  readonly clusterStatus: 'healthy' | 'degraded' | 'critical';
  readonly hasQuorum: boolean;
  readonly readiness: Readiness;
  readonly partitions: number;
  /** What is not served, the worst first. */
  readonly limits: readonly Limit[];
  /** The nodes that do not count in full, each with a clause that names it and the cause. */
  readonly faults: ReadonlyMap<NodeId, string>;
  /** A node whose loss would change nothing has no entry. */
  readonly losses: readonly Loss[];
  /** The outcomes and the losses as sentences. They name no space. */
  readonly summary: string;
  readonly lossSummary: string;
  /** What the calls to a space with this policy meet at worst: now, or once the cluster has settled after the loss of a node. */
  serviceOf(partition: number, policy?: SpacePolicy, lost?: NodeId): Service;
}

const namesMax = 64;
/** One cause may show in many combinations of nodes. */
const reasonsOfLimitsMax = 3;

export function accountOf(facts: Facts): Account {
  const { standing, layout } = facts;
  const present = presentScene(facts);
  const subjects = subjectsOf(present);
  const partitions = layout.table === undefined ? layout.partitions : layout.table.length;
  const spaces = subjects.reduce((sum, subject) => sum + subject.spaces, 0);
  const limits = limitsOf(present, subjects);
  const outcomes = limits.reduce(worstOf, worstOf(served, served));
  const losses = lossesOf(presentScene(facts, true), subjects);
  const faults = faultsOf(present);

  const known = [...new Set([...standing.ownFaults, ...standing.unready, ...standing.clusterFaults])];
  const found = foundFaults(present, limits, partitions);
  // The faults that this node knows by itself come with their remedies, and nearly always explain what was found.
  const reasons = known.length > 0 ? known : found;
  const isCritical = limits.some((limit) => limit.partitions.length > 0 && isRefused(limit));
  const isDegraded = standing.isForming || standing.clusterFaults.length > 0 || found.length > 0;
  return {
    ...outcomes,
    status: statusOf(standing, reasons),
    reasons,
    clusterStatus: clusterStatusOf(standing, isCritical, isDegraded),
    hasQuorum: !standing.isForming && !standing.lacksQuorum,
    readiness: readinessOf(standing),
    partitions,
    limits,
    faults,
    losses,
    summary: outcomesInWords(limits, { partitions, spaces }),
    lossSummary: lossesInWords(losses, present.reports.size, partitions, areSame(outcomes, served)),
    serviceOf(partition, policy = {}, lost = undefined) {
      const unindexedOn = unindexedIn(present, partition);
      return serviceOf(lost === undefined ? present : sceneWithout(present, lost), { partition, policy, unindexedOn });
    },
  };
}

/**
 * The part of the account that a load balancer asks for. A node is ready unless it has a fault that another node may not have. So it
 * depends on no space and on no report of another node: a fault that all nodes share would take all of them out of service.
 */
export function readinessOf(standing: Standing, policy: SpacePolicy['partitionPolicy'] = 'majority'): Readiness {
  const unready = policy === 'available' ? standing.unreadyForAvailable : standing.unready;
  return { ready: unready.length === 0, reasons: [...new Set([...standing.ownFaults, ...unready])] };
}

function statusOf({ hasFailed, lacksQuorum }: Standing, reasons: readonly string[]): Account['status'] {
  if (hasFailed) return 'failed';
  if (lacksQuorum) return 'no_quorum';
  return reasons.length > 0 ? 'degraded' : 'healthy';
}

function clusterStatusOf(standing: Standing, isCritical: boolean, isDegraded: boolean): Account['clusterStatus'] {
  if (standing.lacksQuorum || (isCritical && !standing.isForming)) return 'critical';
  return isDegraded ? 'degraded' : 'healthy';
}

function isRefused({ writes, gets, recalls }: Outcomes): boolean {
  return [writes, gets, recalls].includes('refused');
}

function keyOf({ writes, gets, recalls }: Outcomes): string {
  return `${writes} ${gets} ${recalls}`;
}

function limitsOf(scene: Scene, subjects: readonly CountedSubject[]): Limit[] {
  const limits = new Map<string, Service & { partitions: number[]; spaces: number; names: SpaceId[] }>();
  for (const subject of subjects) {
    const service = serviceOf(scene, subject);
    if (areSame(service, served)) continue;
    const key = `${keyOf(service)} ${service.cause}`;
    const limit = limits.getOrInsertComputed(key, () => ({ ...service, partitions: [], spaces: 0, names: [] }));
    limit.partitions.push(...subject.partitions);
    limit.spaces += subject.spaces;
    limit.names.push(...subject.names.slice(0, namesMax - limit.names.length));
  }
  return [...limits.values()].sort(
    (a, b) => Number(isRefused(b)) - Number(isRefused(a)) || b.partitions.length - a.partitions.length,
  );
}

/** @param settled The present without the failovers that are under way, which no further loss is to be blamed for. */
function lossesOf(settled: Scene, subjects: readonly CountedSubject[]): Loss[] {
  const { layout, self } = settled.facts;
  const voters = layout.table === undefined ? [] : layout.voters;
  const before = subjects.map((subject) => serviceOf(settled, subject));
  return [...settled.reports.keys()].sort().flatMap((node) => {
    const scene = sceneWithout(settled, node);
    const concernsAll = node === self || voters.includes(node);
    const losses = new Map<string, Outcomes & { node: NodeId; partitions: number; spaces: number }>();
    for (const [index, subject] of subjects.entries()) {
      if (!concernsAll && !subject.replicas.includes(node)) continue;
      const after = worstOf(before[index]!, serviceOf(scene, subject));
      if (areSame(after, before[index]!)) continue;
      const loss = losses.getOrInsertComputed(keyOf(after), () => ({ ...after, node, partitions: 0, spaces: 0 }));
      loss.partitions += subject.partitions.length;
      loss.spaces += subject.spaces;
    }
    return [...losses.values()].sort((a, b) => b.partitions - a.partitions);
  });
}

function faultsOf(scene: Scene): ReadonlyMap<NodeId, string> {
  const faults = new Map<NodeId, string>();
  for (const node of [...scene.facts.nodes.keys()].sort()) {
    const fault = scene.faultOf(node);
    if (fault !== undefined) faults.set(node, fault);
  }
  return faults;
}

/** What is not served, and the voters, replicas and running members that do not count. A node in minority mode counts. */
function foundFaults(scene: Scene, limits: readonly Limit[], partitions: number): string[] {
  const { layout } = scene.facts;
  if (limits.length > 0) return limits.slice(0, reasonsOfLimitsMax).map((limit) => limitInWords(limit, partitions));
  if (layout.table === undefined) return [];
  const holders = layout.table.flatMap(({ primary, followers }) => [primary, ...followers]);
  const running = [...scene.facts.nodes].flatMap(([node, { kind }]) => (kind === 'absent' ? [] : [node]));
  const members = [...new Set([...layout.voters, ...holders, ...running])].sort();
  return members.filter((node) => !isSound(scene, node)).flatMap((node) => scene.faultOf(node) ?? []);
}
