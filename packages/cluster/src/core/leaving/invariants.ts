/** What every step of a leave must keep, whatever a node has inferred about the others. */
import type { NodeId } from '@engram/kernel';
import { assert } from '@engram/kernel/internal/core';
import type { ClusterMap, MapContent } from '@engram/placement';
import { hasDeparted, holdersIn, isVacating, markOf } from './leave-marks.js';
import { hasOnlyGrown, isNewcomer } from './newcomers.js';

/** How many nodes it takes to keep as many replicas as there are or will be again, and up to three voters. */
export function nodesNeeded({ roster, table, policies, voters, copiesReached = 1 }: ClusterMap): number {
  const members = roster.filter((node) => node.state === 'active' && !isVacating(node)).length;
  // A node with a new disk has no replica for a while, and cannot take another's place besides its own.
  const regained = Math.min(copiesReached, members) - 1;
  const followers = table.reduce((most, each) => Math.max(most, each.followers.length), regained);
  // Two nodes both vote only while the one vote passes between them.
  const votes = roster.length < 3 ? 1 : Math.min(3, voters.length);
  return Math.max(1 + Math.min(followers, policies.followersWanted), votes);
}

/** @param mayShrink Whether `self` is leaving for good, or passes on the only copy. */
export function assertLeaveStep(map: ClusterMap, next: MapContent, self: NodeId, mayShrink: boolean): void {
  assert(next.table === map.table, 'a leave only marks nodes, and primaries change the replicas');
  const before = new Map(map.roster.map((node) => [node.id, node]));
  const kept = new Set(next.roster.map(({ id }) => id));
  for (const id of holdersIn(map))
    assert(kept.has(id) || !before.has(id), 'a node with a vote or a replica stays in the roster', { id });
  const marked = next.roster.filter((node) => markOf(node) !== markOf(before.get(node.id)));
  for (const node of marked)
    assert(node.id === self || hasDeparted(node), 'only a node itself begins or ends its leave', { id: node.id });
  if (mayShrink || !marked.some((node) => isVacating(node) && !isVacating(before.get(node.id)))) return;
  if (marked.every(isNewcomer) && hasOnlyGrown(map)) return;
  const left = next.roster.filter((node) => !isVacating(node)).length;
  assert(left >= nodesNeeded(map), 'neither a failure nor a restart lowers the number of copies', { left });
}
