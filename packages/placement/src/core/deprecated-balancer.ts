/** The balancer as it is exported: it also accepts and returns the deprecated names of fields. */
import type { NodeId } from '@engram/kernel';
import * as balancer from './balancer.js';
import type { BalanceOptions, MovePreview, PlacementPlan, TargetPlacement } from './balancer.js';
import type { ClusterPolicies, PartitionPlacement, RosterNode } from './cluster-map.js';
import {
  aliasedPlacement,
  aliasedPreview,
  followersOf,
  legacyPlacement,
  type LegacyTarget,
} from './deprecated-fields.js';

/** @deprecated Write `followersWanted` in place of `factor`. The plan then has `followers` in place of `replicas`. */
export function planPlacement(
  current: {
    readonly roster: readonly RosterNode[];
    readonly policies: { readonly factor: number };
    readonly table: readonly (TargetPlacement | LegacyTarget | undefined)[];
  },
  loads?: readonly number[],
  options?: BalanceOptions,
): Omit<PlacementPlan, 'table'> & { readonly table: readonly (TargetPlacement & LegacyTarget)[] };
/**
 * Plans a table for the nodes of a roster and moves as few replicas as possible. Replicas on removed or
 * decommissioning nodes move elsewhere, and missing replicas are added where the load is lowest. Other replicas move
 * only if a node deviates from its fair share by more than the tolerance. Draining nodes keep their replicas and are
 * primary of none, unless only they have the data of a lost primary. After a loss, the new primary has the data.
 *
 * The same input gives the same plan, in any order of the roster. The current table is part of the input, so all plans
 * must start from one shared table, one after another. Nodes that plan from separate tables end up with different tables.
 *
 * @param current the current state; its table may consist of placements or come from an earlier plan
 * @param loads load of each partition, in any unit; without it, all partitions have the same weight
 */
export function planPlacement(
  current: {
    readonly roster: readonly RosterNode[];
    readonly policies: Pick<ClusterPolicies, 'followersWanted'>;
    readonly table: readonly (TargetPlacement | undefined)[];
  },
  loads?: readonly number[],
  options?: BalanceOptions,
): PlacementPlan;
export function planPlacement(
  current: {
    readonly roster: readonly RosterNode[];
    readonly policies: Partial<ClusterPolicies>;
    readonly table: readonly (TargetPlacement | LegacyTarget | undefined)[];
  },
  loads?: readonly number[],
  options?: BalanceOptions,
): PlacementPlan {
  const followersWanted = (current?.policies?.factor ?? current?.policies?.followersWanted) as number;
  const table = currentTable(current?.table);
  const plan = balancer.planPlacement(
    { roster: current?.roster, policies: { followersWanted }, table },
    loads,
    options,
  );
  const isLegacy = current.policies.factor !== undefined && !Object.keys(current.policies).includes('followersWanted');
  return { ...plan, table: plan.table.map(isLegacy ? legacyPlacement : aliasedPlacement) };
}

/**
 * Creates the table of a new cluster, with every partition in epoch 1. The order of the nodes does not matter.
 * Compute it once, store it where all nodes can read it, and change it only with `planPlacement`. An initial table
 * for one more node differs in far more partitions than `planPlacement` would move.
 */
export function initialTable(
  roster: readonly RosterNode[],
  partitions: number,
  policies: Pick<ClusterPolicies, 'followersWanted'>,
  options: BalanceOptions = {},
): PartitionPlacement[] {
  return balancer.initialTable(roster, partitions, policies, options).map(aliasedPlacement);
}

/** Returns the moves from `current` to `target`, ordered by partition. */
export function previewMoves(
  current: readonly (TargetPlacement | LegacyTarget)[],
  target: readonly (TargetPlacement | LegacyTarget)[],
  loads?: readonly number[],
): MovePreview & Required<Pick<MovePreview, 'copies'>> {
  return aliasedPreview(balancer.previewMoves(currentTable(current), currentTable(target), loads));
}

/** Returns the nodes that hold a replica in only one of two placements. */
export function difference(
  from: TargetPlacement | LegacyTarget,
  to: TargetPlacement | LegacyTarget,
): { readonly added: readonly NodeId[]; readonly removed: readonly NodeId[] } {
  return balancer.difference(currentTarget(from), currentTarget(to));
}

function currentTarget(target: TargetPlacement | LegacyTarget): TargetPlacement {
  return { primary: target.primary, followers: followersOf(target) };
}

/** Gaps stay gaps, and what is no list is passed on for the balancer to refuse. */
function currentTable(table: readonly (TargetPlacement | LegacyTarget | undefined)[]): readonly TargetPlacement[] {
  const current = Array.isArray(table as unknown) ? table.map((target) => target && currentTarget(target)) : table;
  return current as readonly TargetPlacement[];
}
