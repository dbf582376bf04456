import type { MemoryId, SpaceId } from '@engram/kernel';
import type { Database as Table } from 'lmdb';
import type { KeyLedger } from '../keys/key-ledger.js';
import type { Overlay } from '../database/overlay.js';
import { deletionRecord, type DeletionRecord } from '../records/record-codec.js';
import type { SpaceDeletion } from './space-deletions.js';

type Key = [SpaceId, MemoryId];

/** The tables that a deletion changes. */
export interface DeletionTables {
  /** Has the deletions, beside other keys. */
  readonly state: Table<Uint8Array, string>;
  /** Those that are keyed by space and id. */
  readonly records: readonly Table<Uint8Array, Key>[];
}

/** The deleted spaces of which the file still has records. All that it has of such a space is of an earlier generation. */
export type UnfinishedDeletions = ReadonlyMap<SpaceId, SpaceDeletion | undefined>;

/** What one transaction does for deletions. */
export interface DeletionStep {
  /** Records to remove, with the position of their table in `records`. */
  readonly stale: readonly (readonly [table: number, key: Key])[];
  /** Undefined removes one. */
  readonly marks: ReadonlyMap<SpaceId, DeletionRecord | undefined>;
  /** After the transaction. */
  readonly unfinished: UnfinishedDeletions;
  /** Whether the overlay can be written behind it. If not, it needs a transaction of its own, and another step follows. */
  readonly admitsOverlay: boolean;
}

const prefix = 'deleted/';
/** Records that one transaction removes. Finding them holds the event loop. */
export const removedAtOnce = 2_048;

export function* allDeletions({ state }: DeletionTables): Iterable<readonly [SpaceId, DeletionRecord]> {
  for (const { key, value } of state.getRange({ start: prefix, end: `${prefix}\x7f` }))
    yield [key.slice(prefix.length) as SpaceId, deletionRecord.decode(value, key)];
}

/**
 * Each commit removes some records of deleted spaces. Until the last is gone the deletion is stored as unfinished, so the next
 * start goes on with it. Keys have no generation, so only an overlay that uses such a space again waits for all of them.
 */
export function nextDeletionStep(tables: DeletionTables, before: UnfinishedDeletions, overlay: Overlay): DeletionStep {
  const unfinished = new Map(before);
  for (const [space, deletion] of overlay.deletions)
    if (before.has(space) || overlay.cleared.has(space)) unfinished.set(space, deletion ?? before.get(space));
  const usedAgain = [...unfinished.keys()].filter((space) => isUsed(overlay, space));
  const deletions = new Map(unfinished);
  const stale: (readonly [number, Key])[] = [];
  for (const space of new Set([...usedAgain, ...unfinished.keys()])) {
    const range = { start: [space, '!'] as Key, end: [space, '\x7f'] as Key };
    for (const [at, table] of tables.records.entries())
      if (stale.length < removedAtOnce)
        for (const key of table.getKeys({ ...range, limit: removedAtOnce - stale.length })) stale.push([at, key]);
    if (stale.length === removedAtOnce) break;
    unfinished.delete(space);
  }
  const admitsOverlay = !usedAgain.some((space) => unfinished.has(space));
  // Until the overlay is written, the other tables describe the earlier generation, so no deletion is finished.
  const left = admitsOverlay ? unfinished : deletions;
  const marks = new Map<SpaceId, DeletionRecord | undefined>();
  for (const [space, deletion] of deletions)
    if (deletion && (!left.has(space) || overlay.deletions.has(space)))
      marks.set(space, { ...deletion, isFinished: !left.has(space) });
  for (const [space, deletion] of admitsOverlay ? overlay.deletions : [])
    if (!left.has(space)) marks.set(space, deletion && { ...deletion, isFinished: true });
  return { stale, marks, unfinished: left, admitsOverlay };
}

/** Must come first in the transaction of the overlay, which may use the same keys again. */
export function writeDeletionStep(tables: DeletionTables, { stale, marks }: DeletionStep, keys?: KeyLedger): void {
  const records = tables.records.map((table) => keys?.writerOf(table, true) ?? table);
  const state = keys?.writerOf(tables.state) ?? tables.state;
  for (const [table, key] of stale) void records[table]!.remove(key);
  for (const [space, mark] of marks)
    void (mark === undefined ? state.remove(prefix + space) : state.put(prefix + space, deletionRecord.encode(mark)));
}

/** A space that leaves the store counts too: no record may stay without its generation. */
function isUsed({ memories, conflicts, spaces, deletions }: Overlay, space: SpaceId): boolean {
  const leaves = deletions.has(space) && deletions.get(space) === undefined;
  return leaves || memories.has(space) || conflicts.has(space) || spaces.get(space) !== undefined;
}
