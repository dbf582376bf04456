/**
 * The optional members of `MemoryStore`, made of its required ones. With them a store does what it did in release 0.1.0: readers see
 * a write once it is applied, and its indexes stay in RAM. A purge fails, because nothing can stand in for it.
 */
import { EngramError, type SpaceId } from '@engram/kernel';
import { passes } from '../core/filters.js';
import type { DeprecatedStoreMethods } from './deprecated.js';
import { allAsStoredUntil } from './lists/pages.js';
import { withDimension } from './spaces/dimension-mark.js';
import type { MemoryStore } from './store-contract.js';
import { versionTombstoneOf } from './erasure/version-tombstones.js';

type Substitutes = {
  [Name in Exclude<keyof MemoryStore, keyof DeprecatedStoreMethods> as undefined extends MemoryStore[Name]
    ? Name
    : never]: NonNullable<MemoryStore[Name]>;
};

/** The refusal of an operation that needs an optional member. */
export function lacksMember(operation: string, member: keyof Substitutes): EngramError {
  return new EngramError('precondition_failed', `${operation} needs a store that has the member ${member}.`, {
    hint: 'Pass a store of openMemoryStore, or forward that member to one.',
  });
}

export function substitutesFor(store: MemoryStore, partitionOf: (space: SpaceId) => number): Substitutes {
  const nothing = (): undefined => undefined;
  return {
    deletedSpaces: { get: nothing, spacesOf: () => [] },
    generationOf: (space) => store.deletedSpaces?.get(space)?.generation ?? 0,
    held: {
      hold: () => false,
      hide: nothing,
      show: nothing,
      release: nothing,
      differs: () => false,
      isUnused: () => false,
      lookup: (space, id) => store.lookup(space, id),
      matching: () => [],
    },
    indexes: {
      missing: 0,
      dataBytes: 0,
      fullReason: undefined,
      has: () => true,
      ramBytes: () => 0,
      drop: () => 0,
      rebuild: async () => 0,
    },
    integrity: { damaged: () => [], wants: () => false, verify: nothing, watch: nothing },
    latestVersion() {
      throw lacksMember('A memory with a key', 'latestVersion');
    },
    patternBasis: {
      digest: (space) => store.digests.of(partitionOf(space)),
      isForgotten: (space, id) => store.lookup(space, id).kind === 'forgotten',
      recentAgeMs: () => 0,
    },
    purge: { isOwed: false, run: () => Promise.reject(lacksMember('A purge', 'purge')) },
    recallConcurrently: async (spaces, cue, options, inTime) => store.recallEach([...spaces], cue, options, inTime),
    spaceDirectory: directoryOf(store, partitionOf),
    storedUntil: (space, _untilMs, limit) => allAsStoredUntil(store, space, limit),
    versionTombstones: {
      idOf: versionTombstoneOf,
      has: (memory) => store.lookup(memory.space, versionTombstoneOf(memory)).kind === 'forgotten',
      losers: (space, { tag, after = '', ...filter }) =>
        store
          .conflicts(Infinity, 'all')
          .flatMap(({ others }) => others)
          .filter((memory) => memory.space === space && memory.id > after)
          .filter((memory) => (tag === undefined || memory.tags.includes(tag)) && passes(filter, memory)),
    },
    idempotencyMarkOf: () => undefined,
    withDimension: (operation) => withDimension(operation, store.space(operation.memory.space)?.dimension),
  };
}

function directoryOf(store: MemoryStore, partitionOf: (space: SpaceId) => number): Substitutes['spaceDirectory'] {
  const within = (partition: number) => store.spaces().filter(({ space }) => partitionOf(space) === partition);
  const totalsOf = (spaces: ReturnType<MemoryStore['spaces']>) => ({
    spaces: spaces.length,
    memories: spaces.reduce((sum, { memories }) => sum + memories, 0),
    bytes: spaces.reduce((sum, { bytes }) => sum + bytes, 0),
  });
  return {
    get totals() {
      return totalsOf(store.spaces());
    },
    totalsOf: (partition) => totalsOf(within(partition)),
    memoriesOf: (space) => store.space(space)?.memories ?? 0,
    partitionOf,
    spacesOf: (partition) => within(partition).map(({ space }) => space),
    names: (after = '', limit = Infinity) =>
      store
        .spaces()
        .map(({ space }) => space)
        .filter((space) => space > after)
        .slice(0, limit),
  };
}
