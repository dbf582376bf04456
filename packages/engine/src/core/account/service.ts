/** What the calls to one space meet. The rules follow those of routing, acknowledgement and failover. */
import type { NodeId } from '@engram/kernel';
import type { SpacePolicy } from '@engram/memory';
import type { Facts, Layout, NodeReport, Placement } from './facts.js';

/** From best to worst. `waiting`: another replica is about to take over, and a call is held for it. */
export const writeOutcomes = ['served', 'waiting', 'provisional', 'refused'] as const;
export const readOutcomes = ['served', 'waiting', 'partial', 'refused'] as const;

/** What stores, gets and recalls meet that name no level of their own. */
export interface Outcomes {
  readonly writes: (typeof writeOutcomes)[number];
  readonly gets: (typeof readOutcomes)[number];
  readonly recalls: (typeof readOutcomes)[number];
}

export interface Service extends Outcomes {
  /** The nodes that it is due to. */
  readonly nodes: readonly NodeId[];
  /** Empty if all is served. */
  readonly cause: string;
}

/** The spaces that a question is about. */
export interface Subject {
  readonly partition: number;
  readonly policy: SpacePolicy;
  /** The nodes that lack their recall index. */
  readonly unindexedOn?: readonly NodeId[];
}

/** The cluster as it is, or as it would be once it has settled after a loss. */
export interface Scene {
  readonly facts: Facts;
  /** The node through which calls are sent. */
  readonly entry: NodeId | undefined;
  /** The nodes that can be called. */
  readonly reports: ReadonlyMap<NodeId, NodeReport>;
  /** The nodes that cannot be called and keep their lease over older connections. They vote, and no failover replaces them. */
  readonly entrenched: ReadonlySet<NodeId>;
  readonly lost?: NodeId;
  /** Whether failovers that can happen count as done. */
  readonly isSettled: boolean;
  /** Why a node does not count. Undefined if it has no fault. */
  faultOf(node: NodeId): string | undefined;
}

export const served: Service = { writes: 'served', gets: 'served', recalls: 'served', nodes: [], cause: '' };
const refused: Service = { ...served, writes: 'refused' };
/** Reads of a space are marked as soon as one of its provisional writes waits. */
const provisional: Service = { ...served, writes: 'provisional', gets: 'partial', recalls: 'partial' };

export function serviceOf(scene: Scene, subject: Subject): Service {
  const { layout, self } = scene.facts;
  if (layout.table === undefined) return withoutPrimary(scene, subject, [self], { nodes: [self], cause: layout.cause });
  const placement = layout.table[subject.partition]!;
  const { primary } = placement;
  const replicas = [primary, ...placement.followers];
  const report = scene.reports.get(primary);
  const leads = report !== undefined && mayLead(report) && !report.unled.includes(subject.partition);
  const mustHandOver = !leads || report.disk?.cannotWrite === true;
  const successor = mustHandOver ? successorOf(scene, layout, placement) : undefined;
  if (successor !== undefined && scene.isSettled) return ledBy(scene, layout, subject, successor, replicas);
  if (successor !== undefined) {
    const cause = `${whyNotLed(scene, primary)}, and no other replica has taken over yet`;
    const reads = leads ? served : ({ gets: 'waiting', recalls: 'partial' } as const);
    return { ...reads, writes: 'waiting', nodes: [primary], cause };
  }
  if (leads) return ledBy(scene, layout, subject, primary, replicas);
  return withoutPrimary(scene, subject, replicas, whyNoSuccessor(scene, layout, replicas));
}

function mayLead(report: NodeReport | undefined): boolean {
  return report?.hasQuorum === true && !report.isInMinorityMode;
}

/** A failover needs a change of the map, and promises of a majority of the replicas, unless the cluster is `available`. */
function successorOf(scene: Scene, layout: Layout, { primary, followers }: Placement): NodeId | undefined {
  if (scene.entrenched.has(primary)) return undefined;
  const canPromise = (node: NodeId): boolean => {
    const report = scene.reports.get(node);
    return report === undefined ? scene.entrenched.has(node) : report.disk?.cannotWrite !== true;
  };
  const voting = layout.voters.filter((node) => canPromise(node) && scene.reports.get(node)?.hasLostVote !== true);
  if (!layout.mayChange || (layout.voters.length > 0 && !isMajority(voting, layout.voters))) return undefined;
  const entry = scene.entry && scene.reports.get(scene.entry);
  // A node without a majority does not learn the next map.
  if (!entry?.hasQuorum) return undefined;
  const replicas = [primary, ...followers];
  const mayTakeOverAlone = layout.policy.partitionPolicy === 'available' && !scene.reports.has(primary);
  if (!mayTakeOverAlone && !isMajority(replicas.filter(canPromise), replicas)) return undefined;
  return followers.find((node) => canPromise(node) && mayLead(scene.reports.get(node)));
}

function ledBy(scene: Scene, layout: Layout, subject: Subject, primary: NodeId, replicas: readonly NodeId[]): Service {
  const writing = writesLedBy(scene, layout, subject, primary, replicas);
  const { unindexedOn = [] } = subject;
  if (!unindexedOn.includes(primary)) return writing;
  const lack = `node ${primary} has too little RAM for the recall index`;
  return {
    ...writing,
    writes: 'refused',
    recalls: recallsOfReplicas(scene, subject, replicas),
    nodes: [...new Set([...writing.nodes, primary])],
    cause: writing.cause === '' ? lack : `${writing.cause}; ${lack}`,
  };
}

function writesLedBy(
  scene: Scene,
  layout: Layout,
  subject: Subject,
  primary: NodeId,
  replicas: readonly NodeId[],
): Service {
  const { disk, ram, unheard, takesProvisional } = scene.reports.get(primary)!;
  const lack = disk?.reason ?? ram;
  if (lack !== undefined)
    return { ...refused, nodes: [primary], cause: `node ${primary} takes no stores, because ${lack}` };

  const { ack = layout.policy.ack } = subject.policy;
  const mayBeProvisional = isAvailable(scene, subject);
  const afterFailure = mayBeProvisional && isTakenProvisionally(scene, replicas) ? provisional : refused;
  // Only the level of the cluster settles for the replicas that exist.
  const isNamed = subject.policy.ack !== undefined;
  const named = layout.runsAlone && ack !== 'local' ? Infinity : copiesFor(ack, layout.copiesWanted);
  if (isNamed && named > replicas.length)
    return { ...afterFailure, cause: `ack=${ack} needs more copies than the ${replicas.length} so far` };

  const needed = Math.min(replicas.length, copiesFor(ack, replicas.length));
  const heard = replicas.filter((node) => node !== scene.lost && !unheard.includes(node));
  const writing = heard.filter((node) => scene.reports.get(node)?.disk === undefined);
  if (writing.length >= needed) return served;
  const nodes = replicas.filter((node) => !writing.includes(node)).sort();
  const faults = nodes.map((node) => scene.faultOf(node) ?? `node ${primary} does not hear node ${node}`);
  const full = heard.filter((node) => scene.reports.get(node)?.disk?.isStalled === false);
  // A primary that hears too few replicas takes the write provisionally itself. One that full disks would stop refuses it at once.
  const isInVain = heard.length < needed && mayBeProvisional && takesProvisional;
  const isRefusedAtOnce = replicas.length - full.length < needed;
  return {
    ...(isInVain ? provisional : isRefusedAtOnce ? refused : afterFailure),
    nodes,
    cause: `ack=${ack} needs ${needed} of ${replicas.length} copies, but ${faults.join(', and ')}`,
  };
}

function withoutPrimary(
  scene: Scene,
  subject: Subject,
  replicas: readonly NodeId[],
  why: Pick<Service, 'nodes' | 'cause'>,
): Service {
  const recalls = recallsOfReplicas(scene, subject, replicas);
  if (scene.entry === undefined || !isAvailable(scene, subject))
    return { writes: 'refused', gets: 'refused', recalls, ...why };
  return {
    writes: isTakenProvisionally(scene, replicas) ? 'provisional' : 'refused',
    gets: replicas.some((node) => scene.reports.has(node)) ? 'partial' : 'refused',
    // Without a replica, the recall finds nothing and says so.
    recalls: replicas.some((node) => scene.reports.has(node)) ? recalls : 'partial',
    ...why,
  };
}

/** A node that has a replica takes the write itself. Any other one tries a replica first. */
function isTakenProvisionally({ entry, reports }: Scene, replicas: readonly NodeId[]): boolean {
  if (entry === undefined) return false;
  return (replicas.includes(entry) ? [entry] : [entry, ...replicas]).some((node) => {
    const report = reports.get(node);
    return report?.takesProvisional === true && report.disk === undefined && report.ram === undefined;
  });
}

function recallsOfReplicas(scene: Scene, { unindexedOn }: Subject, replicas: readonly NodeId[]): Outcomes['recalls'] {
  return replicas.some((node) => scene.reports.has(node) && !unindexedOn?.includes(node)) ? 'partial' : 'refused';
}

function whyNotLed(scene: Scene, primary: NodeId): string {
  return scene.faultOf(primary) ?? `node ${primary} may not act as the primary yet`;
}

/** Names the voters that are missing if a majority of them is, and otherwise the replicas. */
function whyNoSuccessor(scene: Scene, layout: Layout, replicas: readonly NodeId[]): Pick<Service, 'nodes' | 'cause'> {
  const { entry } = scene;
  if (entry !== undefined && scene.reports.get(entry)?.hasQuorum === false) {
    const missing = layout.voters.filter((node) => !scene.reports.has(node));
    return { nodes: [...new Set([entry, ...missing])], cause: scene.faultOf(entry)! };
  }
  const nodes = replicas.filter((node, place) => place === 0 || scene.faultOf(node) !== undefined).sort();
  const faults = nodes.map((node) => whyNotLed(scene, node));
  return { nodes, cause: `no replica can take over: ${faults.join(', and ')}` };
}

function isAvailable({ facts }: Scene, { policy }: Subject): boolean {
  return (policy.partitionPolicy ?? facts.layout.policy.partitionPolicy) === 'available';
}

function copiesFor(ack: Layout['policy']['ack'], copies: number): number {
  return { local: 1, replica: 2, quorum: Math.floor(copies / 2) + 1, all: copies }[ack];
}

export function isMajority(some: readonly NodeId[], all: readonly NodeId[]): boolean {
  return 2 * some.length > all.length;
}

/** The worse outcome of each call. */
export function worstOf(one: Outcomes, other: Outcomes): Outcomes {
  const worse = <Outcome>(order: readonly Outcome[], a: Outcome, b: Outcome): Outcome =>
    order.indexOf(a) >= order.indexOf(b) ? a : b;
  return {
    writes: worse(writeOutcomes, one.writes, other.writes),
    gets: worse(readOutcomes, one.gets, other.gets),
    recalls: worse(readOutcomes, one.recalls, other.recalls),
  };
}

export function areSame(one: Outcomes, other: Outcomes): boolean {
  return one.writes === other.writes && one.gets === other.gets && one.recalls === other.recalls;
}
