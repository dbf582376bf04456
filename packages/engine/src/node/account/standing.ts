/** How a node stands, from the state of its engine and its role in the cluster. */
import { incompatibleReason } from '@engram/cluster/internal/incompatible-release';
import { formationBlocker, isAliveIn, type Membership } from '@engram/cluster/internal/membership';
import {
  fillingReason,
  lostMajorityReason,
  minorityModeReason,
  partitionsShortOf,
  probationReason,
  underReplicatedReason,
  type PlacementView,
} from '@engram/cluster/internal/node';
import { replicasOf } from '@engram/placement/internal/core';
import type { Standing } from '../../core/account/facts.js';
import type { Engine } from '../engine/index.js';

export interface StandingParts {
  readonly engine: Pick<Engine, 'health' | 'ready' | 'withoutPrimary'>;
  readonly membership: Membership;
  readonly placement: PlacementView;
}

const noQuorumReason =
  'the node does not reach a majority of the voters of its cluster, so it takes no writes; recalls go on, and gets and lists with the consistency any';
const noMapReason =
  'the node waits for a majority of the voters of its cluster, from which it gets the cluster map; start the other nodes';
const lostVoteReason =
  'the node cannot vote on the map of the cluster, because its disk failed while it wrote a vote; restart it once the disk is healthy';
const cannotConnectReason =
  'the node can open no connection to any other node, so it cannot forward requests; check its limit of open files and its firewall';
const removedReason =
  'the node was decommissioned: it only forwards requests and can be stopped; with an empty data directory it joins as a new node';

/** Such a node serves every call, and warns. A rollout that waits for health must not stop at it. */
const ramIsLow = 'its RAM is low';

/** One cause, such as a firewall, may show on every node. */
const announcedMax = 8;
/** Each node may have a problem with the same cause, such as the certificate of this one. */
const uncalledMax = 3;

/** @param isStopping Whether the server is about to stop, although the node still serves. */
export function standingOf({ engine, membership, placement }: StandingParts, isStopping = false): Standing {
  const health = engine.health();
  const readiness = engine.ready();
  const ofEngine = isStopping ? ['the node is stopping'] : readiness.ready ? [] : readiness.reasons;
  const isWithoutQuorum = lacksQuorum(membership, placement);
  const ofCluster = reasonsUnready(membership, placement, isWithoutQuorum);
  const causes = ofCluster.length > 0 ? reasonsIncompatible(membership) : [];
  const unready = [...ofEngine, ...causes, ...ofCluster];
  return {
    hasFailed: health.status === 'failed',
    isForming: membership.formation()?.state === 'forming',
    lacksQuorum: isWithoutQuorum,
    unready,
    // The missing majority is no obstacle to those writes.
    unreadyForAvailable: isWithoutQuorum ? [...ofEngine, ...given(engine.withoutPrimary?.obstacle)] : unready,
    ownFaults: [...health.reasons, ...given(membership.failure()), ...(placement.hasLostVote ? [lostVoteReason] : [])],
    // Readiness does not read these, and they take a walk over the partitions.
    get clusterFaults() {
      const lost = placement.majority?.lost;
      return [
        ...reasonsIncompatible(membership),
        ...announced(membership, 'problems'),
        ...reasonsUncalled(membership, placement),
        ...(ofCluster.length === 0 ? reasonsUncoordinated(placement) : []),
        ...(lost?.voters === false ? [lostMajorityReason(lost)] : []),
        ...reasonsUnderReplicated(membership, placement),
        ...reasonsWithoutRoom(membership, placement),
        ...reasonsOnProbation(placement),
      ];
    },
  };
}

/** What the live nodes say is wrong with them. `problems` make the cluster degraded. Those of this node come first. */
export function announced(membership: Membership, kind: 'problems' | 'warnings'): string[] {
  const removed = membership.removed();
  return membership
    .nodes()
    .filter(({ id, state }) => (state === 'alive' || state === 'suspect') && !removed.has(id))
    .flatMap((node) => (node[kind] ?? []).map((text) => `node ${node.id}: ${text}`))
    .slice(0, announcedMax);
}

/** Whether a majority answers this node. After a pause, what it heard before does not count. */
export function hasQuorumNow(placement: PlacementView): boolean {
  return placement.hasQuorum() && placement.hasMissedTime?.() !== true;
}

/** Why a member has no map. */
export function whyNoMap(membership: Membership, placement: PlacementView): string {
  return membership.failure() ?? placement.coordinator?.problem ?? noMapReason;
}

/**
 * Only true for a node that is an active member of its cluster. Before it joins and after its removal, other reasons
 * apply. The map comes from a majority of the voters, so a node without a map since its start has not reached them
 * either.
 */
function lacksQuorum(membership: Membership, placement: PlacementView): boolean {
  return (
    membership.formation()?.state === 'joined' &&
    !placement.isRemoved &&
    placement.failure === undefined &&
    (placement.map() === undefined || !hasQuorumNow(placement))
  );
}

/** Reasons in the cluster why this node cannot serve all requests, not yet or not any more. */
function reasonsUnready(membership: Membership, placement: PlacementView, isWithoutQuorum: boolean): readonly string[] {
  const lacksMap = membership.formation()?.state === 'joined' && placement.map() === undefined;
  return [
    ...given(formationBlocker(membership)),
    ...(lacksMap ? [whyNoMap(membership, placement)] : []),
    ...(!lacksMap && isWithoutQuorum ? [noQuorumReasonOf(placement)] : []),
    ...(placement.filling?.isRestoring === true ? [fillingReason(placement.filling)] : []),
    ...(!isWithoutQuorum && placement.cannotConnect === true ? [cannotConnectReason] : []),
    ...(placement.isInMinorityMode ? [minorityModeReason] : []),
    ...given(placement.failure),
    ...(placement.isRemoved ? [removedReason] : []),
  ];
}

/** An external coordinator is named, because that is what an operator has to look at. */
function noQuorumReasonOf({ coordinator }: PlacementView): string {
  if (coordinator === undefined || coordinator.name === 'builtin') return noQuorumReason;
  const why =
    coordinator.problem ?? `${coordinator.name}, which coordinates the cluster, grants this node no lease yet`;
  return `${why}; until then the node takes no writes, and what it holds can be read with the consistency any`;
}

/** A node is called gone only if membership misses it too. The copies of one that has just started count a moment later. */
function reasonsUnderReplicated(membership: Membership, placement: PlacementView): readonly string[] {
  const map = placement.map();
  if (map === undefined || partitionsShortOf(map, (node) => placement.isAlive(node)).length === 0) return [];
  const awaited = [...new Set(map.table.flatMap(replicasOf))]
    .filter((node) => !placement.isAlive(node) && (membership.stateOf(node) ?? 'alive') === 'alive')
    .sort();
  const short = underReplicatedReason(map, (node) => placement.isAlive(node) || awaited.includes(node));
  return [
    ...(short === undefined ? [] : [short]),
    ...(awaited.length === 0
      ? []
      : [`the copies on ${awaited.join(', ')} do not count until this node hears from them`]),
  ];
}

function reasonsWithoutRoom(membership: Membership, placement: PlacementView): readonly string[] {
  const holders = new Set(placement.map()?.table.flatMap(replicasOf));
  const unwritable = [...holders].sort().filter((node) => placement.whyCannotWrite?.(node) !== undefined);
  const isAlive = isAliveIn(membership);
  const removed = membership.removed();
  const others = membership.nodes().filter(({ id }) => isAlive(id) && !removed.has(id) && !unwritable.includes(id));
  return [
    ...unwritable.map((node) => `the copies on ${node} do not count, because ${placement.whyCannotWrite!(node)}`),
    ...others.flatMap(({ id, lackOfRoom }) =>
      lackOfRoom && lackOfRoom.reason !== ramIsLow
        ? [`node ${id} takes no further replicas, because ${lackOfRoom.reason}`]
        : [],
    ),
  ];
}

function reasonsOnProbation(placement: PlacementView): readonly string[] {
  const reason = probationReason(placement.map(), (node) => placement.isAlive(node));
  return reason === undefined ? [] : [`${reason}, or after \`engram cluster rebalance\``];
}

function reasonsIncompatible(membership: Membership): readonly string[] {
  const nodes = membership
    .nodes()
    .flatMap(({ id, isIncompatible, services }) =>
      isIncompatible && services ? [{ id, release: services.version }] : [],
    );
  return nodes.length === 0 ? [] : [incompatibleReason(nodes)];
}

/** A coordinator that only answers reads lets the primaries go on, and nothing else. */
function reasonsUncoordinated({ coordinator }: PlacementView): readonly string[] {
  const problem = coordinator?.problem;
  return problem === undefined ? [] : [`${problem}; until then failover is unavailable`];
}

/** Nodes that run, as membership sees it, and that this node cannot call. Replication takes them for gone. */
function reasonsUncalled(membership: Membership, placement: PlacementView): readonly string[] {
  return membership
    .nodes()
    .flatMap(({ id, state, self, isIncompatible }) => {
      const problem = self || state === 'left' || isIncompatible ? undefined : placement.problemWith(id);
      // Otherwise this node would be healthy again for the seconds between the first doubt and the verdict.
      if (state === 'suspect' && problem?.isRefusal === false) return [`${id} does not respond: ${problem.reason}`];
      // A node with other keys runs, although membership takes it for dead.
      return problem === undefined || (state !== 'alive' && !problem.isRefusal)
        ? []
        : [`${id} runs, but this node cannot talk to it: ${problem.reason}`];
    })
    .slice(0, uncalledMax);
}

function given(reason: string | undefined): readonly string[] {
  return reason === undefined ? [] : [reason];
}
