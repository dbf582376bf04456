/** Converts placement and replication to JSON. */
import { isKeptOutside } from '@engram/cluster/internal/core';
import { balanceOf, countsIn, placementOf, type PlacementView } from '@engram/cluster/internal/node';
import type { SpaceSummary } from '@engram/memory';
import type { PartitionPlacement } from '@engram/placement';
import type { Static } from 'typebox';
import type * as schemas from '@engram/contract/schemas/placement';

export function placedSpaceFields(
  view: PlacementView,
  self: string,
  { space, memories }: SpaceSummary,
): Static<typeof schemas.PlacedSpace> {
  const placement = placementOf(view, space);
  return {
    space_id: space,
    memories,
    partition: view.partitionOf(space),
    epoch: placement?.epoch ?? 1,
    primary_node: placement?.primary ?? self,
    replica_nodes: [...(placement?.followers ?? [])],
  };
}

export function partitionFields(
  { epoch, primary, followers: replicas, provisional, moving }: PartitionPlacement,
  id: number,
): Static<typeof schemas.Partition> {
  return {
    id,
    epoch,
    primary,
    replicas: [...replicas],
    provisional: provisional === true,
    rebalancing: moving !== undefined,
    ...(moving?.from !== undefined && { source_node: moving.from }),
    ...(moving !== undefined && { target_node: moving.to }),
  };
}

export function balanceFields(view: PlacementView, self: string): Static<typeof schemas.Balance> {
  const map = view.map();
  if (!map)
    return {
      max_imbalance: 0,
      imbalance: 0,
      primary_imbalance: 0,
      under_replicated: 0,
      nodes: [{ node: self, copies: 0, primaries: 0 }],
    };
  const { imbalance, primaryImbalance, nodes, underReplicated } = balanceOf(map, countsIn(view));
  return {
    max_imbalance: imbalance,
    imbalance,
    primary_imbalance: primaryImbalance,
    under_replicated: underReplicated.length,
    nodes: nodes.map((load) => ({ ...load })),
  };
}

export function lagFields(view: PlacementView): Static<typeof schemas.ReplicationLag> {
  return (view.replication()?.peers ?? []).map(({ peer, connected, entries, seconds }) => ({
    replica_node: peer,
    connected,
    lag_entries: entries,
    lag_seconds: seconds,
  }));
}

export function replicationFields(view: PlacementView, runsAlone: boolean): Static<typeof schemas.ReplicationStatus> {
  const map = view.map();
  const status = view.replication();
  const factor = map?.policies.followersWanted ?? 0;
  const roles = status?.partitions ?? [];
  const steward = view.steward();
  return {
    state: runsAlone ? 'alone' : map ? 'replicating' : 'waiting',
    epoch: map?.version ?? 0,
    voters: map === undefined || isKeptOutside(map) ? [] : map.voters.map(({ id }) => id),
    ...(steward !== undefined && { steward }),
    factor,
    copies: factor + 1,
    partitions: map?.partitions ?? 0,
    leading: roles.filter(({ role }) => role === 'primary').length,
    following: roles.filter(({ role }) => role === 'replica').length,
    under_replicated: map ? [...balanceOf(map, countsIn(view)).underReplicated] : [],
    unshipped_entries: status?.unshippedEntries ?? 0,
    entries_set_aside: roles.reduce((sum, { entriesSetAside }) => sum + entriesSetAside, 0),
    replicas: lagFields(view),
  };
}
