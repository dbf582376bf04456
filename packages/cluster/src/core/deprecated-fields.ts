/** The fields of a map under their names in release af5a3e8, for the deprecated entry points. */
import type { ClusterMap, MapContent } from '@engram/placement/core';

const policyNames = { factor: 'followersWanted', partition: 'partitionPolicy' };
const placementNames = { replicas: 'followers', deposed: 'previousPrimaries' };

/** Adds the old names in place. They are not enumerable. Only maps that were decoded have them already. */
export function addOldFields({ policies, table }: MapContent): void {
  addNames(policies, policyNames);
  for (const placement of table) addNames(placement, placementNames);
}

/** Copies a map that may have been written with the old names. */
export function withCurrentFields(map: ClusterMap): ClusterMap {
  const table = map.table.map((placement) => renamed(placement, placementNames));
  return { ...map, policies: renamed(map.policies, policyNames), table };
}

function addNames(target: object, names: Readonly<Record<string, string>>): void {
  for (const [old, name] of Object.entries(names))
    if (!(old in target)) Object.defineProperty(target, old, { value: Reflect.get(target, name) });
}

function renamed<T extends object>(source: T, names: Readonly<Record<string, string>>): T {
  const copy = { ...source } as Record<string, unknown>;
  for (const [old, name] of Object.entries(names)) {
    const value = Reflect.get(source, old) ?? Reflect.get(source, name);
    if (value !== undefined) copy[name] = value;
    delete copy[old];
  }
  return copy as T;
}
