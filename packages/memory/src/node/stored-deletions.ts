import type { MemoryId, SpaceId } from '@engram/kernel';
import type { Database as Table, RootDatabase } from 'lmdb';
import type { Overlay } from './overlay.js';
import { deletionRecord, type DeletionRecord } from './record-codec.js';

type Key = [SpaceId, MemoryId];

/** The tables that a deletion changes. */
export interface DeletionTables {
  readonly root: RootDatabase;
  /** Has the deletions, beside other keys. */
  readonly state: Table<Uint8Array, string>;
  /** Those that are keyed by space and id. */
  readonly records: readonly Table<Uint8Array, Key>[];
}

/** A record of a deleted space that is still in the file. */
export type StaleRecord = readonly [table: Table<Uint8Array, Key>, key: Key];

const prefix = 'deleted/';
/** Records that one transaction removes. Finding them holds the event loop. */
const removedAtOnce = 4_096;

export function* allDeletions({ state }: DeletionTables): Iterable<readonly [SpaceId, DeletionRecord]> {
  for (const { key, value } of state.getRange({ start: prefix, end: `${prefix}\x7f` }))
    yield [key.slice(prefix.length) as SpaceId, deletionRecord.decode(value, key)];
}

/**
 * Removes the records of the spaces that an overlay deletes, until the rest fits into the transaction of the overlay, and returns
 * that rest. Meanwhile the deletions are stored as unfinished, so the next start goes on with them. The overlay comes last: until
 * then, all that the file has of such a space is of an earlier generation.
 */
export async function removeMostRecords(tables: DeletionTables, overlay: Overlay): Promise<readonly StaleRecord[]> {
  const { root, state } = tables;
  // This also waits for the writes that a rewrite has queued, whose records the search below must find.
  await root.batch(() => {
    for (const space of overlay.cleared) {
      const deletion = overlay.deletions.get(space);
      if (deletion === undefined) void state.remove(prefix + space);
      else void state.put(prefix + space, deletionRecord.encode({ ...deletion, isFinished: false }));
    }
  });
  for (const left = new Set(overlay.cleared); ; ) {
    root.resetReadTxn();
    const stale = nextStale(tables, left);
    if (stale.length < removedAtOnce) return stale;
    await root.batch(() => {
      for (const [table, key] of stale) void table.remove(key);
    });
  }
}

/** Must come first in the transaction of the overlay, which may use the same keys again. */
export function writeDeletions({ state }: DeletionTables, overlay: Overlay, stale: readonly StaleRecord[]): void {
  for (const [table, key] of stale) void table.remove(key);
  for (const [space, deletion] of overlay.deletions) {
    if (deletion === undefined) void state.remove(prefix + space);
    else void state.put(prefix + space, deletionRecord.encode({ ...deletion, isFinished: true }));
  }
}

/** Takes the spaces whose last records it returns out of `left`. */
function nextStale({ records }: DeletionTables, left: Set<SpaceId>): readonly StaleRecord[] {
  const stale: StaleRecord[] = [];
  for (const space of left) {
    const range = { start: [space, '!'] as Key, end: [space, '\x7f'] as Key };
    for (const table of records) {
      for (const key of table.getKeys({ ...range, limit: removedAtOnce - stale.length })) stale.push([table, key]);
      if (stale.length === removedAtOnce) return stale;
    }
    left.delete(space);
  }
  return stale;
}
