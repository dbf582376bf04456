/** Exports under the names of earlier releases. Renamed fields are in `deprecated-fields.ts`. */
import type { Core, Instant, NodeId, Wake } from '@engram/kernel';
import { initialTable, type BalanceOptions } from './balancer.js';
import {
  followersMax,
  replicasMax,
  replicasOf,
  type ClusterMap,
  type ClusterPolicies,
  type MapContent,
  type PartitionPlacement,
  type RosterNode,
} from './cluster-map.js';
import { currentMap, legacyContent, legacyPlacement, type LegacyTarget } from './deprecated-fields.js';
import type { LeaseRequest } from './lease-messages.js';
import {
  NodeFailover,
  type FailoverEffect,
  type FailoverEvent,
  type FailoverOptions,
  type FailoverPhase,
  type ReplicaPosition,
} from './node-failover.js';
import { allVoters, type Voter, type VoterConfig } from './quorum.js';
import { initialState } from './register-messages.js';

export type { LegacyTarget } from './deprecated-fields.js';
export {
  Rebalancer,
  type RebalanceProgress,
  type RebalancerEffect,
  type RebalancerEvent,
  type RebalancerOptions,
} from './deprecated-rebalancer.js';

/** @deprecated Use `replicasMax`. */
export const copiesMax = replicasMax;
/** @deprecated Use `followersMax`. */
export const factorMax = followersMax;
/** @deprecated Use `allVoters`. */
export const everyVoter = allVoters;
/** @deprecated Use `initialState`. */
export const firstState = initialState;
/** @deprecated Use `VoterConfig`. */
export type Electorate = VoterConfig;
/** @deprecated Use `ReplicaPosition`. */
export type CopyProgress = ReplicaPosition;
/** @deprecated Use `FailoverOptions`. */
export type PromotionOptions = FailoverOptions;
/** @deprecated Use `FailoverPhase`. */
export type PromotionPhase = FailoverPhase;

/** @deprecated Use `replicasOf`. */
export function copiesOf(
  placement: PartitionPlacement | (LegacyTarget & { readonly epoch: number }),
): readonly NodeId[] {
  return replicasOf(placement as PartitionPlacement);
}

/** @deprecated Use `initialTable`, with `followersWanted` in place of `factor` and `followers` in place of `replicas`. */
export function firstTable(
  roster: readonly RosterNode[],
  partitions: number,
  policies: { readonly factor: number } | Pick<ClusterPolicies, 'followersWanted'>,
  options: BalanceOptions = {},
): (PartitionPlacement & LegacyTarget)[] {
  const given = policies as ClusterPolicies;
  const followersWanted = given?.factor ?? given?.followersWanted;
  return initialTable(roster, partitions, { followersWanted }, options).map(legacyPlacement);
}

/** @deprecated Use `FailoverEvent`: `sealed` is `replica-fenced`, and `changed` is `map-changed`. */
export type PromotionEvent =
  | Exclude<FailoverEvent, { kind: 'replica-fenced' | 'map-changed' }>
  | { readonly kind: 'sealed'; readonly from: NodeId; readonly progress: readonly ReplicaPosition[] }
  | { readonly kind: 'changed'; readonly map: ClusterMap };

/**
 * @deprecated Use `FailoverEffect`: `inquire` is `query-lease`, `seal` is `fence-replica`, `change` is `propose-map`,
 *   and `given-up` is `aborted`.
 */
export type PromotionEffect =
  | { readonly kind: 'inquire'; readonly to: Voter; readonly request: LeaseRequest }
  | {
      readonly kind: 'seal';
      readonly to: NodeId;
      readonly partitions: readonly { readonly partition: number; readonly epoch: number }[];
    }
  | { readonly kind: 'change'; readonly expectedEpoch: number; readonly content: MapContent }
  | Extract<FailoverEffect, { kind: 'ended' }>
  | { readonly kind: 'given-up'; readonly reason: 'lease-still-runs' };

/** @deprecated Use `NodeFailover`. */
export class Promotion implements Core<PromotionEvent, PromotionEffect> {
  readonly #failover: NodeFailover;

  constructor(
    node: NodeId,
    map: ClusterMap,
    options?: FailoverOptions,
    isSettled?: (deposed: NonNullable<PartitionPlacement['previousPrimaries']>) => boolean,
  ) {
    this.#failover = new NodeFailover(node, currentMap(map), options, isSettled);
  }

  get phase(): FailoverPhase {
    return this.#failover.phase;
  }

  handle(event: PromotionEvent | Wake, now: Instant): readonly PromotionEffect[] {
    return this.#failover.handle(failoverEventOf(event), now).map(promotionEffectOf);
  }

  nextWake(): Instant | undefined {
    return this.#failover.nextWake();
  }
}

function failoverEventOf(event: PromotionEvent | Wake): FailoverEvent | Wake {
  switch (event.kind) {
    case 'sealed':
      return { ...event, kind: 'replica-fenced' };
    case 'changed':
      return { ...event, kind: 'map-changed' };
    case 'change-refused':
      return { ...event, map: currentMap(event.map) };
    default:
      return event;
  }
}

function promotionEffectOf(effect: FailoverEffect): PromotionEffect {
  switch (effect.kind) {
    case 'query-lease':
      return { ...effect, kind: 'inquire' };
    case 'fence-replica':
      return { ...effect, kind: 'seal' };
    case 'propose-map':
      return { ...effect, kind: 'change', content: legacyContent(effect.content) };
    case 'aborted':
      return { ...effect, kind: 'given-up' };
    case 'ended':
      return effect;
  }
}
