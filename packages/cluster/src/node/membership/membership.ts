/** What the APIs of a node know about the cluster: its nodes, their state, and what changes. */
import type { DiscoveryHealth, DiscoveryMetrics } from '@engram/discovery';
import { EngramError, type NodeId } from '@engram/kernel';
import { wallClockMs } from '@engram/kernel/internal/node';
import type { ClusterMap } from '@engram/placement';
import type { MemberState, SwimMetrics } from '@engram/swim';
import { countNodes, countStates, type NodeCounts } from './node-counts.js';
import type { MemberView } from './member-view.js';
import type { EventLog } from './event-log.js';
import { lostAfterMs } from '../../core/controller.js';
import type { FormationStatus } from '../../core/formation.js';
import type { Initialized } from './formation-driver.js';
import type { NodeServices } from './member-metadata.js';

/**
 * What happened to a node, or to the connection of the local node to the cluster:
 * - `isolated`: no other node is alive as far as this node knows; `rejoined`: one is alive again.
 * - `formed`: the node now belongs to a cluster.
 * - `foreign-cluster`: the node met a node of another cluster with the same name.
 * - `assignment-changed`: the node learned of a new map.
 * - `lease-held`, `lease-lost`: the node may act as primary, or no longer.
 * - `minority-mode-on`, `minority-mode-off`: an operator has turned the mode of the node on or off.
 * - `replica-lagging`, `replica-caught-up`: a follower of a partition that this node is primary of fell far behind,
 *   or has recovered.
 */
export interface ClusterEvent {
  readonly type: ClusterEventType;
  /** The node that the event is about: the local node for events about its own connection or role. */
  readonly node: MemberView;
  readonly atMs: number;
  /** For people. */
  readonly detail?: string;
}

export const clusterEventTypes = [
  'joined',
  'restarted',
  'suspect',
  'recovered',
  'dead',
  'left',
  'updated',
  'forgotten',
  'isolated',
  'rejoined',
  'formed',
  'foreign-cluster',
  'assignment-changed',
  'lease-held',
  'lease-lost',
  'minority-mode-on',
  'minority-mode-off',
  'replica-lagging',
  'replica-caught-up',
] as const;
export type ClusterEventType = (typeof clusterEventTypes)[number];

/** The cluster as the local node sees it at this moment. */
export interface Membership {
  /** `single`: this node runs alone. Only another configuration changes that. */
  readonly mode: 'single' | 'distributed';
  /** Name of the cluster. Undefined for a node that runs alone. */
  readonly cluster: string | undefined;
  /**
   * All nodes: the local node first, the others sorted by id. Nodes of the roster that have not been seen since this
   * node started are included as dead, after a short time in which they may still appear.
   */
  nodes(): readonly MemberView[];
  node(id: NodeId): MemberView | undefined;
  /** The state of a node, without its view: every request that goes to another node asks for it. */
  stateOf(id: NodeId): MemberView['state'] | undefined;
  /**
   * Nodes that were permanently removed from the cluster. They are never counted, even if their processes still run.
   */
  removed(): ReadonlySet<NodeId>;
  /** Absent for a node that runs alone, because no events happen there. */
  readonly events: EventLog<ClusterEvent> | undefined;
  metrics(): SwimMetrics | undefined;
  /** Why this node takes no part in the cluster although it is configured to. An operator has to solve the problem. */
  failure(): string | undefined;
  /** Whether a restart can mend that failure, and nothing else. */
  readonly needsRestart?: boolean;
  /** The cluster that the node belongs to, or what it waits for. Undefined for a node that runs alone. */
  formation(): FormationStatus | undefined;
  /**
   * Forms a cluster with this node as its first member, unless the node belongs to one already.
   *
   * @throws EngramError `not_ready` while nodes are agreeing on one, `runs_alone`.
   */
  initialize(): Promise<Initialized>;
  /** Undefined without sources of discovery, and for a node that runs alone. */
  discoveryHealth(): DiscoveryHealth | undefined;
  discoveryMetrics(): DiscoveryMetrics | undefined;
}

/** Number of other nodes by state, without the local node. */
export function peersOf(membership: Membership): Record<MemberState, number> {
  return countStates(
    counted(membership)
      .filter(({ self }) => !self)
      .map(({ state }) => state),
  );
}

/** Returns a test whether a node is alive or suspect, as the local node sees it. */
export function isAliveIn(membership: Membership): (node: NodeId) => boolean {
  return (node) => ['alive', 'suspect'].includes(membership.stateOf(node) ?? 'dead');
}

/** Returns a test whether a node has been dead for so long that its replicas are placed on other nodes. */
export function isLostIn(membership: Membership): (node: NodeId) => boolean {
  const nowMs = wallClockMs();
  return (id) => {
    const node = membership.node(id);
    return node?.state === 'dead' && nowMs - node.changedAtMs > lostAfterMs;
  };
}

/** Why the node accepts no writes yet. Undefined once it belongs to a cluster, and for a node that runs alone. */
export function formationBlocker(membership: Membership): string | undefined {
  const formation = membership.formation();
  return formation?.state === 'forming' ? `the node belongs to no cluster yet: ${formation.reason}` : undefined;
}

/** Counts all nodes of the roster and all members, including the local node. Removed nodes are not counted. */
export function countsOfCluster(membership: Membership): NodeCounts {
  return countNodes(counted(membership).map(({ state }) => state));
}

function counted(membership: Membership): readonly MemberView[] {
  const removed = membership.removed();
  return membership.nodes().filter(({ id }) => !removed.has(id));
}

/** Membership with the operations that start and stop it. */
export interface MembershipLifecycle extends Membership {
  /** Address at which other nodes reach SWIM. Absent for a node that runs alone. */
  readonly address: string | undefined;
  /**
   * Asks the reachable nodes whether another process runs under the id of this node. This node does not join yet.
   *
   * @throws EngramError with the address of that process.
   */
  checkIdIsUnique(): Promise<void>;
  /** Publishes the addresses of this node and joins the cluster. Never rejects. */
  join(services: NodeServices): Promise<void>;
  /** Announces that this node leaves, for at most `limitMs`, and frees the port. Never rejects. */
  leave(limitMs: number): Promise<void>;
  /** Frees the port without announcing that this node leaves. */
  close(): Promise<void>;
  /** Appends an event about this node to the event log. */
  recordEvent(type: ClusterEventType, detail: string): void;
}

/** Nodes that were permanently removed from the roster and have not rejoined with another disk. */
export function removedFrom(map: ClusterMap | undefined): ReadonlySet<NodeId> {
  const removed = new Set(map?.removed?.map(({ id }) => id));
  for (const { id } of map?.roster ?? []) removed.delete(id);
  return removed;
}

/** The removed nodes of a cluster that has removed none. */
export const noNodes: ReadonlySet<NodeId> = new Set();

/** Membership of a node that runs alone. It opens no socket. */
export class SingleNodeMembership implements MembershipLifecycle {
  readonly mode = 'single';
  readonly cluster = undefined;
  readonly address = undefined;
  readonly events = undefined;
  #self: MemberView;

  constructor(id: NodeId, startedAtMs: number) {
    this.#self = { id, state: 'alive', epoch: 1, incarnation: 0, changedAtMs: startedAtMs, self: true };
  }

  nodes(): readonly MemberView[] {
    return [this.#self];
  }

  node(id: NodeId): MemberView | undefined {
    return id === this.#self.id ? this.#self : undefined;
  }

  stateOf(id: NodeId): MemberView['state'] | undefined {
    return this.node(id)?.state;
  }

  removed(): ReadonlySet<NodeId> {
    return noNodes;
  }

  metrics(): undefined {
    return undefined;
  }

  failure(): undefined {
    return undefined;
  }

  formation(): undefined {
    return undefined;
  }

  async initialize(): Promise<never> {
    throw new EngramError('runs_alone', 'this node runs alone, so there is no cluster to form', {
      hint: 'Start it with --cluster-mode distributed or cluster.enabled = true.',
    });
  }

  discoveryHealth(): undefined {
    return undefined;
  }

  discoveryMetrics(): undefined {
    return undefined;
  }

  /** The lock on the data directory is sufficient for a node that runs alone. */
  async checkIdIsUnique(): Promise<void> {}

  async join(services: NodeServices): Promise<void> {
    this.#self = { ...this.#self, services };
  }

  async leave(): Promise<void> {}

  async close(): Promise<void> {}

  recordEvent(): void {}
}
