import type { MemberState } from '@engram/swim';

/** Number of nodes in the cluster by state, including the local node. */
export interface NodeCounts {
  readonly totalNodes: number;
  readonly aliveNodes: number;
  readonly suspectNodes: number;
  /** Dead nodes, and nodes that left on purpose. */
  readonly deadNodes: number;
}

export function countNodes(states: Iterable<MemberState>): NodeCounts {
  const { alive, suspect, dead, left } = countStates(states);
  return {
    totalNodes: alive + suspect + dead + left,
    aliveNodes: alive,
    suspectNodes: suspect,
    deadNodes: dead + left,
  };
}

export function countStates(states: Iterable<MemberState>): Record<MemberState, number> {
  const counts = { alive: 0, suspect: 0, dead: 0, left: 0 };
  for (const state of states) counts[state] += 1;
  return counts;
}
