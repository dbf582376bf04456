/** Placement of the partitions as this node knows it, for the routes of placement and replication. */
import type { NodeId, SpaceId } from '@engram/kernel';
import type { ClusterMap, PartitionPlacement } from '@engram/placement';
import { DEFAULT_PARTITIONS, partitionOf } from '@engram/placement/internal/core';
import { imbalanceOf, nodeShares } from '@engram/placement/internal/node-shares';
import type { ReplicationStatus } from '@engram/replication/core';
import type { FormatStatus } from '../../core/cluster-formats.js';
import type { LackOfRoom } from '../../core/cluster-messages.js';
import type { SplitFacts, SplitStatus } from '../../core/split-status.js';
import type { StalledTarget } from '../../core/move-targets.js';
import type { CoordinatorStatus } from '../etcd/external-engine.js';
import type { FillingStatus } from '../replicas/filling.js';
import type { ComparisonReport } from '../replicas/replica-comparer.js';
import { copiesWantedOf, partitionsShortOf } from '../replicas/replica-count.js';
import type { CallProblem } from '../transport/control-link.js';
import type { LostMajority } from '../watch/majority-watch.js';

/** Requests of other nodes that were refused since the start. */
export interface PeerRefusals {
  /** Calls from nodes outside this cluster, or from nodes that cannot authenticate. */
  readonly calls: number;
  /** Messages whose claims cannot be true. */
  readonly claims: number;
}

/** The cluster as this node sees it: the map, the controller, and which nodes are alive. */
export interface PlacementView {
  /** Undefined on a node that runs alone, and until the map is known. */
  map(): ClusterMap | undefined;
  /** State of replication on this node. Undefined on a node that runs alone, and before it joins a cluster. */
  replication(): ReplicationStatus | undefined;
  /** The partition that a space belongs to. It never changes, and is the same on all nodes. */
  partitionOf(space: SpaceId): number;
  /** The node that is the controller at the moment, as this node sees it. */
  steward(): NodeId | undefined;
  /** Whether a node is alive, has its disk, and replicates. It can then respond to reads. */
  isAlive(node: NodeId): boolean;
  /** Why a node says that it cannot write, such as a full disk. Undefined if it says nothing of the kind. */
  whyCannotWrite?(node: NodeId): string | undefined;
  /** Why this node cannot call another one, for example because of a certificate. Undefined while it can. */
  problemWith(node: NodeId): CallProblem | undefined;
  /**
   * True if a majority of the voters answers this node, or did a moment ago. Always true for a node that runs alone.
   */
  hasQuorum(): boolean;
  /** Whether `hasQuorum` rests on answers from before a pause of this process. @default false */
  hasMissedTime?(): boolean;
  /** Whether this node can open no connection to any other. Those that are open may go on. @default false */
  readonly cannotConnect?: boolean;
  /** Which majorities are lost. Absent on a node that runs alone. */
  readonly majority?: { readonly lost: LostMajority | undefined };
  /** Who keeps the map of the cluster. Undefined on a node that runs alone. */
  readonly coordinator: CoordinatorStatus | undefined;
  /** The replicas that this node is still getting. Undefined if there are none. */
  readonly filling?: FillingStatus | undefined;
  /** Whether an operator has turned the minority mode of this node on. */
  readonly isInMinorityMode: boolean;
  /** Why this node has no room for more data. Undefined while it has, and on a node that runs alone. */
  readonly lackOfRoom?: LackOfRoom | undefined;
  /** The nodes to which moves were given up, and none has succeeded since. @default none */
  stalledTargets?(): ReadonlyMap<NodeId, StalledTarget>;
  /** Whether the network is split, as this node sees it. It asks no other node. */
  split(known: Pick<SplitFacts, 'hasLeft' | 'mayBeProvisional'>): SplitStatus;
  /** Why replication has stopped on this node. Undefined while it works, and on a node that runs alone. */
  readonly failure: string | undefined;
  /** Whether replication has stopped for a reason that a restart can mend. */
  readonly needsRestart?: boolean;
  /** Whether this node cannot use its vote until it is restarted. */
  readonly hasLostVote: boolean;
  /** Counts the requests of other nodes that this node has refused since its start. */
  refusals(): PeerRefusals;
  /** What comparing replicas has found. Undefined on a node that runs alone. */
  comparisons(): ComparisonReport | undefined;
  /** The format that the cluster writes, and what could be finalized. Undefined where there is no map. */
  readonly formats: FormatStatus | undefined;
  /** Whether this node was decommissioned. It then forwards requests to other nodes, and its own data is not used. */
  readonly isRemoved: boolean;
}

/** Returns the test of whether the replicas and the vote of a node count: it is alive, and can make a write durable. */
export function countsIn(view: Pick<PlacementView, 'isAlive' | 'whyCannotWrite'>): (node: NodeId) => boolean {
  return (node) => view.isAlive(node) && view.whyCannotWrite?.(node) === undefined;
}

/** The split status of a node that reaches everything, as one that runs alone does. */
export const unsplit: SplitStatus = {
  isPartitioned: false,
  isMajority: true,
  mode: 'read_write',
  writableShare: 1,
  isInMinorityMode: false,
  unheard: [],
  exceptions: [],
};

/** The placement of a node that runs alone: it has every partition. */
export const unplaced: PlacementView = {
  map: () => undefined,
  replication: () => undefined,
  partitionOf: (space) => partitionOf(space, DEFAULT_PARTITIONS),
  steward: () => undefined,
  hasQuorum: () => true,
  coordinator: undefined,
  isAlive: () => true,
  problemWith: () => undefined,
  isInMinorityMode: false,
  formats: undefined,
  split: () => unsplit,
  failure: undefined,
  isRemoved: false,
  hasLostVote: false,
  refusals: () => ({ calls: 0, claims: 0 }),
  comparisons: () => undefined,
};

/** Replicas that the map assigns to a node. `copies` includes those of which it is the primary. */
export interface NodeLoad {
  readonly node: NodeId;
  readonly copies: number;
  readonly primaries: number;
}

/** How evenly replicas and primaries are spread over the nodes. An imbalance of 0 is an even spread. */
export interface Balance {
  /** Largest share of replicas on one node, divided by the fair share, minus 1. */
  readonly imbalance: number;
  readonly primaryImbalance: number;
  readonly nodes: readonly NodeLoad[];
  /** Partitions with fewer live replicas than the cluster wants. */
  readonly underReplicated: readonly number[];
}

/** How close the active nodes are to the fair shares that the balancer aims at, and which partitions lack replicas. */
export function balanceOf(map: ClusterMap, isAlive: (node: NodeId) => boolean): Balance {
  const { roster, table } = map;
  const loads = new Map<NodeId, { copies: number; primaries: number }>(
    roster.map(({ id }) => [id, { copies: 0, primaries: 0 }]),
  );
  const count = (node: NodeId, what: 'copies' | 'primaries'): void => {
    const load = loads.get(node);
    if (load) load[what] += 1;
  };
  for (const { primary, followers: replicas } of table) {
    count(primary, 'primaries');
    for (const node of [primary, ...replicas]) count(node, 'copies');
  }
  const imbalance = (what: 'copies' | 'primaries', copies: number): number => {
    const held = roster.map(({ id }) => loads.get(id)![what]);
    return imbalanceOf(held, nodeShares(roster, map.policies.strategy ?? 'random', table.length, copies, held));
  };
  return {
    imbalance: imbalance('copies', copiesWantedOf(map)),
    primaryImbalance: imbalance('primaries', 1),
    nodes: roster.map(({ id }) => ({ node: id, copies: 0, primaries: 0, ...loads.get(id) })),
    underReplicated: partitionsShortOf(map, isAlive),
  };
}

/** Returns the partition of a space, with its primary and followers. Undefined while the map is not known. */
export function placementOf(
  view: PlacementView,
  space: SpaceId,
): (PartitionPlacement & { readonly partition: number }) | undefined {
  const partition = view.partitionOf(space);
  const placement = view.map()?.table[partition];
  return placement && { ...placement, partition };
}
