/** What the account of a cluster is worked out from. */
import type { NodeId, SpaceId } from '@engram/kernel';
import type { SpacePolicy } from '@engram/memory';
import type { ClusterMap } from '@engram/placement';

/** Spaces of one partition that have the same policy of their own, or that lack their recall index. */
export interface SpaceGroup {
  readonly partition: number;
  readonly policy: SpacePolicy;
  readonly isUnindexed: boolean;
  readonly spaces: number;
  /** Some of them, or none. */
  readonly names: readonly SpaceId[];
}

export interface DiskFault {
  readonly reason: string;
  /** Whether the node takes no part in a failover either. */
  readonly cannotWrite: boolean;
  /** Whether writes hang. Otherwise they are refused at once. */
  readonly isStalled: boolean;
}

/** What a node says about itself. Each text is a clause about it, such as `its disk is full`. */
export interface NodeReport {
  /** Whether a majority of the voters answers the node, or did a moment ago. */
  readonly hasQuorum: boolean;
  readonly isInMinorityMode: boolean;
  /** The partitions of which it is the primary, and for which it may not act. */
  readonly unled: readonly number[];
  /** The nodes whose replicas it does not hear. */
  readonly unheard: readonly NodeId[];
  /** The nodes to whose port it cannot connect. */
  readonly uncallable: readonly NodeId[];
  /** The nodes that it reaches only through a third one. */
  readonly relayed: readonly NodeId[];
  /** The nodes to which it grants a lease, as a voter. */
  readonly leased: readonly NodeId[];
  /** Why its replicas take no stores. */
  readonly disk?: DiskFault | undefined;
  /** Why it takes no stores as a primary, although it follows other primaries. */
  readonly ram?: string | undefined;
  /** Whether it takes provisional writes. */
  readonly takesProvisional: boolean;
  readonly hasLostVote: boolean;
  /** How many spaces its replicas have, by partition. Absent if it has not said so. */
  readonly spaces?: { readonly counts: readonly number[]; readonly groups: readonly SpaceGroup[] } | undefined;
}

/** A node as the node that gives the account finds it. */
export type NodeFacts =
  /** `isLate`: the node renews its lease and takes connections, but its report is overdue, and so is assumed. */
  | { readonly kind: 'reached'; readonly report: NodeReport; readonly isLate?: boolean }
  /** Membership does not have it as alive. */
  | { readonly kind: 'absent'; readonly hasLeft: boolean }
  /** Membership has it as alive, but a call to it fails. */
  | { readonly kind: 'silent' };

/** How the node that gives the account stands. It knows this without asking another node. */
export interface Standing {
  /** Whether it acknowledges nothing until a restart. */
  readonly hasFailed: boolean;
  /** Whether it belongs to no cluster yet. */
  readonly isForming: boolean;
  /** Whether it is a member that reaches no majority of the voters. */
  readonly lacksQuorum: boolean;
  /** Why requests should go to another node. */
  readonly unready: readonly string[];
  /** The same for writes to spaces with the policy `available`. */
  readonly unreadyForAvailable: readonly string[];
  /** Its other faults, which concern no other node. */
  readonly ownFaults: readonly string[];
  /** Faults and missing replicas of the cluster, which may not yet cost a call. */
  readonly clusterFaults: readonly string[];
}

export type Placement = Pick<ClusterMap['table'][number], 'primary' | 'followers'>;

/** Where the spaces are. A node that runs alone is the primary of all partitions, and has no voters. */
export interface Layout {
  readonly table: readonly Placement[];
  /** Empty if the nodes do not vote. */
  readonly voters: readonly NodeId[];
  readonly copiesWanted: number;
  /** The policy of the spaces that have none. */
  readonly policy: Required<Pick<SpacePolicy, 'ack' | 'partitionPolicy'>>;
  readonly runsAlone: boolean;
  /** False while the map cannot change, because its external coordinator takes no changes. */
  readonly mayChange: boolean;
}

/** What a node knows while it has no map. */
export interface NoLayout {
  readonly table?: undefined;
  readonly partitions: number;
  readonly policy: Layout['policy'];
  readonly cause: string;
}

export interface Facts {
  readonly self: NodeId;
  readonly standing: Standing;
  readonly layout: Layout | NoLayout;
  /** This node, and all others of the roster. */
  readonly nodes: ReadonlyMap<NodeId, NodeFacts>;
}
