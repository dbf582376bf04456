/** Converts the state of admin commands to JSON. */
import { isAliveIn, type Membership } from '@engram/cluster/internal/membership';
import { balanceOf, countsIn, type ClusterAdmin, type PlacementView } from '@engram/cluster/internal/node';
import type { NodeId } from '@engram/kernel';
import { systemClock } from '@engram/kernel/node';
import type { ClusterMap } from '@engram/placement';
import type { Static } from 'typebox';
import {
  decommissionBlockers,
  drainBlockers,
  mapBlockers,
  moveBlockers,
  movesLeft,
  nodeRolesOf,
  type MovesLeft,
} from '../../health/cluster-admin.js';
import { canWriteIn, fullPrimaryBlockers } from '../../health/room.js';
import { filterInTurns } from '../long-lists.js';
import type * as schemas from '@engram/contract/schemas/operations';

/** Moves that make no progress for this long are reported as stuck. */
const stuckMs = 60_000;
/** Maximum number of moves of each kind in a plan. */
const printedMax = 1_000;
/** How many moves the controller starts per second. */
const movesPerSecondMax = 16;

/** The sources of the fields. */
export interface AdminViews {
  readonly membership: Membership;
  readonly placement: PlacementView;
  readonly operator: ClusterAdmin;
}

export function dutyFields(
  { membership, placement, operator }: AdminViews,
  map: ClusterMap,
  node: NodeId,
  self: NodeId,
): Static<typeof schemas.NodeDuties> | undefined {
  const { state, primaries, copies, votes } = nodeRolesOf(map, node);
  if (state === undefined) return undefined;
  const { moved, perSecond } = operator.moves.burst(systemClock.now());
  const isLeaving = state === 'decommissioning';
  const left = isLeaving ? copies : state === 'draining' ? primaries : 0;
  const blocked = isLeaving
    ? [
        ...moveBlockers(map, movesLeft(map, operator.strategy, membership), placement, isAliveIn(membership)),
        ...decommissionBlockers(map),
      ]
    : state === 'draining'
      ? [
          ...(primaries > 0 ? mapBlockers(placement) : []),
          ...drainBlockers(map, node, canWriteIn(membership)),
          ...fullPrimaryBlockers(map, node, membership),
        ]
      : [];
  const status =
    state === 'removed' ? 'done' : state === 'active' ? 'active' : isLeaving || primaries > 0 ? 'draining' : 'drained';
  return {
    node,
    status,
    state,
    primaries,
    copies,
    votes,
    ...(node === self && {
      in_flight_operations: operator.writesInFlight(),
      entries_set_aside: (placement.replication()?.partitions ?? []).reduce(
        (sum, { entriesSetAside }) => sum + entriesSetAside,
        0,
      ),
    }),
    moved,
    ...(left > 0 && perSecond !== undefined && blocked.length === 0 && { eta_seconds: rounded(left / perSecond) }),
    blocked_by: blocked,
  };
}

export function rebalanceStatusFields(
  { membership, placement, operator }: AdminViews,
  map: ClusterMap | undefined,
): Static<typeof schemas.RebalanceStatus> {
  if (!map)
    return {
      state: 'complete',
      partitions_moved: 0,
      partitions_remaining: 0,
      under_way: 0,
      recent_failures: 0,
      imbalance: 0,
      imbalance_planned: 0,
      imbalance_floor: 0,
      blocked_by: [],
    };
  const moves = movesLeft(map, operator.strategy, membership);
  const { moved, failed, perSecond, idleMs } = operator.moves.burst(systemClock.now());
  const blocked = moveBlockers(map, moves, placement, isAliveIn(membership));
  const isCutOff = !placement.hasQuorum();
  const state = isCutOff
    ? 'stuck'
    : map.movesPaused
      ? 'paused'
      : moves.left === 0
        ? 'complete'
        : blocked.length > 0 || (moves.underWay > 0 && (idleMs ?? 0) > stuckMs)
          ? 'stuck'
          : 'in_progress';
  return {
    state,
    partitions_moved: moved,
    partitions_remaining: moves.left,
    under_way: moves.underWay,
    recent_failures: failed,
    ...(perSecond !== undefined && { moves_per_second: rounded(perSecond) }),
    ...(perSecond !== undefined &&
      moves.left > 0 &&
      blocked.length === 0 && { eta_seconds: rounded(moves.left / perSecond) }),
    ...imbalanceFields(map, moves),
    blocked_by: state === 'complete' ? [] : blocked,
  };
}

export function rebalancePlanFields(
  { membership, operator }: AdminViews,
  map: ClusterMap,
): Static<typeof schemas.RebalancePlan> {
  const moves = movesLeft(map, operator.strategy, membership);
  const { replicas: copies, primaries } = moves.preview;
  return {
    status: 'dry_run',
    copies: copies
      .slice(0, printedMax)
      .map(({ partition, from, to }) => ({ partition, ...(from !== undefined && { from }), to })),
    primaries: primaries.slice(0, printedMax).map(({ partition, from, to }) => ({ partition, from, to })),
    copies_total: copies.length,
    primaries_total: primaries.length,
    ...imbalanceFields(map, moves),
    under_replicated: moves.plan.underReplicated.length,
  };
}

export function rebalanceStartedFields(
  { membership, operator }: AdminViews,
  map: ClusterMap,
): Static<typeof schemas.RebalanceStarted> {
  const { left, underWay } = movesLeft(map, operator.strategy, membership);
  return {
    status: left === 0 ? 'complete' : 'rebalancing',
    already_running: underWay > 0,
    moves: left,
    estimated_duration_seconds: Math.ceil(left / movesPerSecondMax),
  };
}

export async function repairFields(
  { membership, placement, operator }: AdminViews,
  map: ClusterMap,
  spaces: readonly { readonly space: Parameters<PlacementView['partitionOf']>[0] }[],
): Promise<Static<typeof schemas.RepairStarted>> {
  // A node that came back with another disk is alive, and its copies are gone.
  const short = new Set(balanceOf(map, countsIn(placement)).underReplicated);
  return {
    status: short.size === 0 ? 'nothing_to_repair' : 'repairing',
    partitions_affected: short.size,
    spaces_affected: (await filterInTurns(spaces, ({ space }) => short.has(placement.partitionOf(space)))).length,
    blocked_by:
      short.size === 0
        ? []
        : moveBlockers(map, movesLeft(map, operator.strategy, membership), placement, isAliveIn(membership)),
  };
}

export function replicationConfigFields(
  { policies: { followersWanted: factor, ack, partitionPolicy: partition } }: ClusterMap,
  { batchEntries, strategy }: ClusterAdmin,
): Static<typeof schemas.ReplicationConfig> {
  return { factor, copies: factor + 1, ack, partition_policy: partition, strategy, batch_size: batchEntries };
}

function imbalanceFields(
  map: ClusterMap,
  { plan }: MovesLeft,
): { readonly imbalance: number; readonly imbalance_planned: number; readonly imbalance_floor: number } {
  return {
    imbalance: balanceOf(map, () => true).imbalance,
    imbalance_planned: plan.imbalance,
    imbalance_floor: plan.floor,
  };
}

function rounded(value: number): number {
  return Math.round(value * 100) / 100;
}
