import type { ClusterId, NodeId } from '@engram/kernel';
import type {
  Accepted,
  ClusterMap,
  MapChange,
  MapContent,
  PlacementStrategy,
  RegisterState,
  RosterNode,
} from '@engram/placement';
import type { ReplicationEffect } from '@engram/replication/core';
import type { ReplicationInput } from '@engram/replication/internal/core';
import type { AdminCommand, AdminAnswer } from './admin-commands.js';
import type { ExternalAnswer, ExternalRequest } from './external-messages.js';
import type { LeavePlan } from './leaving/departure.js';

/** What a node publishes about itself through membership. The roster stores the same information. */
export type NodeInfo = Omit<RosterNode, 'state'>;

/** Why a node has no room for more data. Such a node gets no new replicas. */
export interface LackOfRoom {
  /** A clause about the node, such as `its disk is full`. */
  readonly reason: string;
  /** Whether its disk refuses writes, so that it can neither be primary nor acknowledge anything. */
  readonly cannotWrite: boolean;
}

/** Another node, as membership describes it. */
export interface SeenNode {
  readonly id: NodeId;
  readonly alive: boolean;
  /** Whether the node has not answered recently. It can still refute its failure. @default false */
  readonly suspect?: boolean;
  /** Whether the node has announced that it leaves. @default false */
  readonly hasLeft?: boolean;
  /** Absent until membership has received it. */
  readonly card?: NodeInfo;
  /** The newest format of a cluster that it reads. Absent until membership has received it. */
  readonly newestFormat?: number;
  /** Why this node has no connection with it. It does not count as alive then. @internal */
  readonly refusal?: string;
  /** About how long a sync of its log takes, in milliseconds. Absent while that is short. @internal */
  readonly syncMs?: number;
  /** Whether it says that its disk is far slower than those of the other nodes. @internal */
  readonly hasSlowDisk?: boolean;
  /** Whether it says that it has begun a permanent leave, which the map may not record yet. @internal */
  readonly isRetiring?: boolean;
  /** Rises with each start of its process. */
  readonly generation?: number;
  /** Absent while it has room. */
  readonly lackOfRoom?: LackOfRoom;
}

/** Inputs of a cluster node. */
export type ClusterEvent =
  /** The node belongs to the cluster. `bootstraps`: it creates the register. */
  | { readonly kind: 'cluster-joined'; readonly clusterId: ClusterId; readonly bootstraps: boolean }
  /** All other members that membership knows. */
  | { readonly kind: 'members-changed'; readonly nodes: readonly SeenNode[] }
  /** The published addresses of this node have changed. */
  | { readonly kind: 'addresses-changed'; readonly addresses: NodeInfo['addresses'] }
  /** This node has run out of room, or has room again. */
  | { readonly kind: 'room-changed'; readonly lack: LackOfRoom | undefined }
  /** All nodes that run and take no new connection from this one. */
  | { readonly kind: 'ports-closed'; readonly nodes: readonly NodeId[] }
  /** Comes from a node of this cluster, undamaged: the transport has checked the cluster id and a checksum. */
  | { readonly kind: 'control-received'; readonly from: NodeId; readonly bytes: Uint8Array }
  | { readonly kind: 'vote-persisted' }
  /** The vote on the disk is unknown. A write that certainly changed nothing is retried instead, until it succeeds. */
  | { readonly kind: 'vote-persist-failed'; readonly reason: string }
  /** Answers `ask-external` with the same number. Without an answer, what was asked for may still be done. */
  | { readonly kind: 'external-answered'; readonly request: number; readonly answer: ExternalAnswer | undefined }
  /** Events for replication, except those about leases and assignments: this core sends them itself. */
  | { readonly kind: 'replication'; readonly event: ReplicationInput }
  /** An operator sends an admin command. Answered by `admin-answered` with the same number. */
  | { readonly kind: 'admin-command'; readonly request: number; readonly verb: AdminCommand }
  /** The machine was suspended. Leases may have expired on other nodes during that time. */
  | { readonly kind: 'slept' }
  /**
   * An operator turns the minority mode of this node on or off. With the mode on, the node hands over its partitions, then
   * holds no lease until the mode is off.
   */
  | { readonly kind: 'minority-mode-set'; readonly isOn: boolean }
  /** The node wants to leave, and goes on working until it is its turn. */
  | { readonly kind: 'leave-planned'; readonly plan: LeavePlan }
  /** The node must stop. It hands over its partitions, then requests no more leases. */
  | { readonly kind: 'leave' }
  /** This node wants a turn with a name, or no longer. `generation` is that of this process in membership. */
  | {
      readonly kind: 'turn-wanted';
      readonly name: string;
      readonly isWanted: boolean;
      readonly generation: number;
      readonly leaseMs?: number | undefined;
    }
  /** The work of a turn is over, so the next node may begin. Must follow each `turn-began`. */
  | { readonly kind: 'turn-finished'; readonly name: string; readonly token: number }
  /** A recovery proposes this state to the voters, as the successor of the version before it. */
  | { readonly kind: 'recovery-planned'; readonly state: RegisterState<MapContent> }
  /** A recovery has begun a new register. Messages of nodes outside of it must not arrive any more. */
  | { readonly kind: 'register-replaced'; readonly firstVersion: number; readonly vote: Accepted<MapContent> };

/** Outputs of a cluster node. */
export type ClusterEffect =
  /** The message may be lost. `isReply`: it answers the message of this event. */
  | { readonly kind: 'send-control'; readonly to: NodeId; readonly bytes: Uint8Array; readonly isReply?: boolean }
  /** Replaces the stored vote durably. Answered by `vote-persisted` or `vote-persist-failed`. One at a time. */
  | { readonly kind: 'persist-vote'; readonly bytes: Uint8Array }
  /** Asks the engine outside of the cluster that keeps the map. */
  | { readonly kind: 'ask-external'; readonly request: number; readonly what: ExternalRequest }
  | { readonly kind: 'replication'; readonly effect: ReplicationEffect }
  | { readonly kind: 'map-changed'; readonly map: ClusterMap; readonly changes: readonly MapChange[] }
  /** `isReleased`: the node has given the lease up for good, as it does when it stops. */
  | { readonly kind: 'lease-changed'; readonly held: boolean; readonly isReleased?: true }
  | { readonly kind: 'admin-answered'; readonly request: number; readonly answer: AdminAnswer }
  /** Follows `leave` and `minority-mode-set`: all partitions that could be handed over have been. */
  | { readonly kind: 'handed-over' }
  /** No other node has this name until the turn has ended or is finished. Follows `turn-wanted`. */
  | { readonly kind: 'turn-began'; readonly name: string; readonly token: number }
  /** The turn is lost. Its work must be told before any later effect is performed. */
  | { readonly kind: 'turn-ended'; readonly name: string; readonly token: number }
  /** A message for the operator. */
  | {
      readonly kind: 'report';
      readonly level: 'info' | 'warn';
      readonly what: string;
      readonly details: Readonly<Record<string, string | number>>;
    };

/** Policies of a new cluster. */
export interface BootstrapPolicies {
  readonly partitions: number;
  readonly factor: number;
  readonly ack: 'local' | 'replica' | 'quorum' | 'all';
  readonly partition: 'majority' | 'available';
  readonly strategy: PlacementStrategy;
  /** How many nodes the bootstrapping node waits for before it places partitions, for at most `bootstrapWaitMs`. */
  readonly expect: number;
  /** The versions of the map, and so the tokens of turns, begin above this number. @default 0 */
  readonly tokensAbove?: number | undefined;
}
