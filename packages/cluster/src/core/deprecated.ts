/** Names of release af5a3e8. */
import type { NodeId } from '@engram/kernel';
import type { ClusterMap } from '@engram/placement/core';
import type { ReplicaHolder } from '@engram/replication/core';
import type { AdminAnswer, AdminRefusal, MapCommand } from './admin-commands.js';
import { assignmentOf } from './assignments.js';
import type { BootstrapPolicies, NodeInfo } from './cluster-messages.js';
import { controllerOf, voterCount, type PlannedHandover } from './controller.js';
import type { Verb } from './deprecated-events.js';
import { startupGraceMs } from './node-directory.js';

export type { Verb };
export { ClusterNode, type ClusterNodeOptions, type ClusterNodeStart } from './deprecated-cluster-node.js';

/** @deprecated Use `BootstrapPolicies`. */
export type FoundingPolicies = BootstrapPolicies;

/** @deprecated Use `PlannedHandover`. */
export type HandOver = PlannedHandover;

/** @deprecated Use `NodeInfo`. */
export type NodeCard = NodeInfo;

/** @deprecated Use `MapCommand`. */
export type MapVerb = Extract<Verb, { kind: MapCommand['kind'] }>;

/** @deprecated Use `AdminAnswer`. */
export type VerbAnswer = AdminAnswer;

/** @deprecated Use `AdminRefusal`. */
export type VerbRefusal = AdminRefusal;

/** @deprecated Use `controllerOf`. */
export const stewardOf = controllerOf;

/** @deprecated Use `startupGraceMs`. */
export const unseenMs = startupGraceMs;

/** @deprecated Use `voterCount`. */
export const votersWanted = voterCount;

type Holders = readonly { readonly node: NodeId; readonly storage: string }[];

/** @deprecated Use `assignmentOf`. */
export function entryOf(
  map: ClusterMap,
  partition: number,
  storageOf: ReadonlyMap<NodeId, string>,
): {
  readonly partition: number;
  readonly epoch: number;
  readonly primary: NodeId;
  readonly copies: Holders;
  readonly next?: Holders;
  readonly learners?: Holders;
} {
  const { epoch, primary, replicas, learners } = assignmentOf(map, partition, storageOf);
  const holder = ({ node, storageId }: ReplicaHolder) => ({ node, storage: storageId });
  return {
    partition,
    epoch,
    primary,
    copies: replicas.map(holder),
    ...(learners && { learners: learners.map(holder) }),
  };
}
