/**
 * The fields of maps and placements under their deprecated names. Today's modules import this file, so it imports
 * only types. The deprecated exports are in `deprecated.ts`.
 *
 * - `current…` accepts either spelling and returns today's. If both are set, the deprecated name wins: it comes
 *   from `{ ...policies, factor: 2 }`.
 * - `aliased…` adds the deprecated names as non-enumerable getters, which equality and JSON do not see.
 * - `legacy…` does the reverse, for deprecated entry points: their callers copy objects with `...`, which keeps only
 *   enumerable fields.
 */
import type { NodeId } from '@engram/kernel';
import type { MovePreview, TargetPlacement } from './balancer.js';
import type { ClusterMap, ClusterPolicies, MapContent, PartitionPlacement } from './cluster-map.js';
import type { RegisterState } from './register-messages.js';

/** @deprecated A `TargetPlacement` with `replicas` in place of `followers`. */
export interface LegacyTarget {
  readonly primary: NodeId;
  readonly replicas: readonly NodeId[];
}

class Renames {
  readonly #pairs: readonly (readonly [string, string])[];
  /** One getter for each name, so that objects of one shape keep sharing their hidden class. */
  readonly #getters = new Map<string, PropertyDescriptor>();

  /** @param names today's name for each deprecated one */
  constructor(names: Readonly<Record<string, string>>) {
    this.#pairs = Object.entries(names);
    for (const [old, name] of this.#pairs) this.#getters.set(old, getterOf(name)).set(name, getterOf(old));
  }

  aliased<T extends object>(value: T): T {
    for (const [old, name] of this.#pairs) if (name in value) this.#hide(value, old);
    return value;
  }

  legacy<T extends object>(value: T): T {
    const copy = { ...value } as Record<string, unknown>;
    for (const [old, name] of this.#pairs) {
      if (!(name in value)) continue;
      copy[old] = (value as Record<string, unknown>)[name];
      delete copy[name];
      this.#hide(copy, name);
    }
    return copy as T;
  }

  #hide(value: object, name: string): void {
    if (!Object.hasOwn(value, name)) Object.defineProperty(value, name, this.#getters.get(name)!);
  }
}

function getterOf(name: string): PropertyDescriptor {
  return {
    configurable: true,
    get(this: Record<string, unknown>) {
      return this[name];
    },
  };
}

const placements = new Renames({ replicas: 'followers', deposed: 'previousPrimaries' });
const policies = new Renames({ factor: 'followersWanted', partition: 'partitionPolicy' });
const maps = new Renames({ epoch: 'version' });
const states = new Renames({ change: 'changeId' });
const previews = new Renames({ copies: 'replicas' });

export const aliasedPlacement = <T extends TargetPlacement>(value: T): T => placements.aliased(value);
export const aliasedPolicies = (value: ClusterPolicies): ClusterPolicies => policies.aliased(value);
export const aliasedMap = (value: ClusterMap): ClusterMap => maps.aliased(value);
export const aliasedState = <V>(value: RegisterState<V>): RegisterState<V> => states.aliased(value);
export const aliasedPreview = (value: MovePreview) =>
  previews.aliased(value) as MovePreview & Required<Pick<MovePreview, 'copies'>>;

/** The followers in either spelling. A `replicas` that includes the primary, or is no list, is the caller's own field. */
export function followersOf(placement: TargetPlacement | LegacyTarget): readonly NodeId[] {
  const { primary, followers, replicas } = placement as TargetPlacement;
  if (replicas === undefined || replicas === followers) return followers;
  return followers === undefined || (Array.isArray(replicas) && !replicas.includes(primary)) ? replicas : followers;
}

export function currentPlacement(value: PartitionPlacement): PartitionPlacement {
  const followers = followersOf(value);
  const previousPrimaries = value.deposed ?? value.previousPrimaries;
  const isCurrent = followers === value.followers && previousPrimaries === value.previousPrimaries;
  if (isCurrent && !isLegacy(value)) return value;
  const { replicas: _replicas, deposed: _deposed, ...rest } = value;
  return aliasedPlacement({ ...rest, followers, ...(previousPrimaries && { previousPrimaries }) });
}

export function currentPolicies(value: ClusterPolicies): ClusterPolicies {
  const { factor = value.followersWanted, partition = value.partitionPolicy, ...rest } = value;
  return aliasedPolicies({ ...rest, followersWanted: factor, partitionPolicy: partition });
}

export function currentMap(map: ClusterMap): ClusterMap {
  return {
    ...map,
    version: map.epoch ?? map.version,
    policies: currentPolicies(map.policies),
    table: map.table.map(currentPlacement),
  };
}

export const legacyPlacement = <T extends TargetPlacement>(value: T) => placements.legacy(value) as T & LegacyTarget;

/** Returns `value` in the spelling of the placement that the caller gave. */
export function spelledLike(given: PartitionPlacement, value: PartitionPlacement): PartitionPlacement {
  return isLegacy(given) ? legacyPlacement(value) : aliasedPlacement(value);
}

function isLegacy(value: PartitionPlacement): boolean {
  const isEnumerable = (name: string): boolean => Object.prototype.propertyIsEnumerable.call(value, name);
  return !isEnumerable('followers') && isEnumerable('replicas');
}

export function legacyContent(content: MapContent): MapContent {
  return { ...content, policies: policies.legacy(content.policies), table: content.table.map(legacyPlacement) };
}
