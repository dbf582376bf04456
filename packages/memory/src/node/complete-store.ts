/** The store as our own packages know it. This may change in any release. */
import { OptionsError } from '@engram/kernel';
import type { DeprecatedStoreMethods } from './deprecated.js';
import type { MemoryStore } from './store-contract.js';

/** A store with the members that `MemoryStore` gained after its release, and therefore cannot require. */
export type CompleteStore = Required<Omit<MemoryStore, keyof DeprecatedStoreMethods>>;

type Gained = {
  [Name in keyof CompleteStore]: undefined extends MemoryStore[Name] ? Name : never;
}[keyof CompleteStore];

const gained: Readonly<Record<Gained, true>> = {
  deletedSpaces: true,
  generationOf: true,
  held: true,
  indexes: true,
  integrity: true,
  patternBasis: true,
  purge: true,
  recallConcurrently: true,
  spaceDirectory: true,
  versionTombstones: true,
  withDimension: true,
};

/** @throws OptionsError if the store lacks a member, without which a node would skip a deletion or a purge */
export function checkComplete(store: MemoryStore): asserts store is MemoryStore & CompleteStore {
  const missing = (Object.keys(gained) as Gained[]).filter((name) => store[name] === undefined);
  if (missing.length > 0)
    throw new OptionsError('store', `lacks ${missing.join(', ')}; pass one that openMemoryStore has returned`);
}
