import { EngramError } from '@engram/kernel';
import { canonicalJson, describeValue } from '@engram/kernel/internal/core';

/** JSON values of keys that were never deleted, and `null` for the first delete. */
export const plainTree = 'records';
/** `[life, value]` for values with bytes, and for keys that were set after a delete. */
export const extendedTree = 'extended';
/** `[createdAt, expiresAt, value]` for keys that leave no marker. */
export const creationsTree = 'creations';
/** Ranges of the serial numbers of deleted or moved creations, and under `_ <key>` the last life of a key that has moved. */
export const collectedTree = 'collected';
/** The sets of records of a map with a merge. A comparison begins with the deletes, which may settle the rest. */
export const mapTrees = [collectedTree, plainTree, extendedTree, creationsTree] as const;

/** The heartbeats of the processes that have tied keys. */
export const ownersTree = 'owners';
/** The latest set or delete of each key. */
export const writesTree = 'writes';
/** Each owner's latest set or delete of a tied key. */
export const tiedTree = 'tied';
/** Which sets a later write has replaced, and up to when tombstones are dropped. */
export const replacedTree = 'replaced';
/** The sets of records of a map without a merge. */
export const lastWriteTrees = [ownersTree, writesTree, tiedTree, replacedTree] as const;

export type MapTree = (typeof mapTrees)[number] | (typeof lastWriteTrees)[number];

const allTrees: readonly unknown[] = [...mapTrees, ...lastWriteTrees];

export const isMapTree = (tree: unknown): tree is MapTree => allTrees.includes(tree);

/** Deltas travel as the records of a tree of their own, and only to peers that are known to take them. */
export const deltaTreeOf = (tree: MapTree): string => `${tree}+`;

/** Undefined for a tree that this release does not know. */
export function readTree(name: string): { readonly tree: MapTree; readonly isDelta: boolean } | undefined {
  const isDelta = name.endsWith('+');
  const tree = isDelta ? name.slice(0, -1) : name;
  return isMapTree(tree) ? { tree, isDelta } : undefined;
}

export interface RecordId {
  readonly tree: MapTree;
  readonly key: string;
}

export const nameOf = ({ tree, key }: RecordId): string => `${tree} ${key}`;

/** A record that has changed. */
export interface Change extends RecordId {
  /** The JSON of the record with a delta in the place of its value. Only large values have one. */
  readonly delta?: string | undefined;
  /** The record is gone. Each process concludes that by itself, so it is neither sent nor saved. */
  readonly isDropped?: boolean;
  /** Peers usually derive this change by themselves, so it is saved and compared, but not pushed. */
  readonly isQuiet?: boolean;
}

/** The key under which the user sees a record, if any. */
export function userKeyOf({ tree, key }: RecordId): string | undefined {
  if (tree === collectedTree) return undefined;
  return tree === creationsTree ? key.slice(key.indexOf(' ') + 1) : key;
}

/** Canonical JSON, without its cost for a value that has no keys to sort. */
export const textOf = (json: unknown): string =>
  typeof json === 'object' ? canonicalJson(json) : JSON.stringify(json);

export const notARecord = (record: unknown): EngramError =>
  new EngramError('invalid_argument', `${describeValue(record)} is not a record of a shared map.`);
