import type { MemberState } from '@engram/swim';

export type ClusterHealthStatus = 'healthy' | 'degraded' | 'critical';

/** Number of nodes in the cluster by state, including the local node. */
export interface ClusterHealth {
  readonly status: ClusterHealthStatus;
  readonly totalNodes: number;
  readonly aliveNodes: number;
  readonly suspectNodes: number;
  /** Dead nodes, and nodes that left on purpose. */
  readonly deadNodes: number;
}

/** Minimum share of alive nodes in a healthy cluster. */
const healthyFrom = 0.8;
/** Minimum share of alive nodes in a degraded cluster. Below it the cluster is critical. */
const degradedFrom = 0.5;

/**
 * Health of a cluster, from the states of all its members including the local node. A suspect does not count as
 * alive, because it has not answered recently. A decommissioned node is not a member any more and is not counted.
 */
export function clusterHealth(states: Iterable<MemberState>): ClusterHealth {
  const counts = countStates(states);
  const totalNodes = counts.alive + counts.suspect + counts.dead + counts.left;
  const aliveRatio = totalNodes === 0 ? 1 : counts.alive / totalNodes;
  return {
    status: aliveRatio >= healthyFrom ? 'healthy' : aliveRatio >= degradedFrom ? 'degraded' : 'critical',
    totalNodes,
    aliveNodes: counts.alive,
    suspectNodes: counts.suspect,
    deadNodes: counts.dead + counts.left,
  };
}

export function countStates(states: Iterable<MemberState>): Record<MemberState, number> {
  const counts = { alive: 0, suspect: 0, dead: 0, left: 0 };
  for (const state of states) counts[state] += 1;
  return counts;
}
