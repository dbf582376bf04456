/** The store as our own packages know it. This may change in any release. */
import type { SpaceId } from '@engram/kernel';
import type { DeprecatedStoreMethods } from './deprecated.js';
import { substitutesFor } from './substitute-members.js';
import type { MemoryStore } from './store-contract.js';

export { lacksMember } from './substitute-members.js';

/** A store with the members that `MemoryStore` gained after its release, and therefore cannot require. */
export type CompleteStore = Required<Omit<MemoryStore, keyof DeprecatedStoreMethods>>;

/** Adapts a store that was written against an earlier release. A store of this package is returned as it is. */
export function completeStore(store: MemoryStore, partitionOf: (space: SpaceId) => number): CompleteStore {
  const missing = new Map<PropertyKey, unknown>(
    Object.entries(substitutesFor(store, partitionOf)).filter(([name]) => Reflect.get(store, name) === undefined),
  );
  if (missing.size === 0) return store as CompleteStore;
  return new Proxy({} as CompleteStore, {
    get(_, name) {
      const member: unknown = missing.get(name) ?? Reflect.get(store, name);
      // The methods of the store may use private fields.
      return typeof member === 'function' ? member.bind(store) : member;
    },
  });
}
