/** Walks of the keys in a file, between which other work runs. */
import type { SpaceId } from '@engram/kernel';
import { ownTurn } from '../database/database-copy.js';
import { walkKeys } from '../database/read-table.js';
import { KeySums, tableNames } from './key-sums.js';

/** A leaf of tombstones has hundreds of keys. */
const leavesPerTurn = 16;

/** The keys as of the latest commit, whose pages must not be reused meanwhile. */
export async function readKeys(
  directory: string,
  signal: AbortSignal,
): Promise<{ readonly found: KeySums; readonly isInOrder: boolean }> {
  const found = new KeySums();
  let [leaves, isInOrder] = [0, true];
  for (const isLeafInOrder of walkKeys(directory, tableNames, (table) => found.visitorOf(table))) {
    isInOrder &&= isLeafInOrder;
    if (++leaves % leavesPerTurn !== 0) continue;
    await ownTurn();
    signal.throwIfAborted();
  }
  return { found, isInOrder };
}

/**
 * Whether lmdb finds all of the first records of these spaces. It ends a range at a damaged key that belongs elsewhere.
 *
 * @param keysMax It stops after this many keys of the spaces.
 */
export async function areInOrder(directory: string, spaces: Iterable<SpaceId>, keysMax: number): Promise<boolean> {
  let [leaves, keys] = [0, 0];
  for (const space of spaces) {
    const start = Buffer.from(`${space}\0`);
    const visit = (view: DataView, from: number, to: number): void =>
      void (keys += Number(to - from > start.length && start.every((byte, at) => view.getUint8(from + at) === byte)));
    const tables = ['memories', 'conflicts', 'tombstones'];
    for (const isInOrder of walkKeys(directory, tables, () => ({ visit }), [`${space}\0`, `${space}\0\x7f`])) {
      if (!isInOrder) return false;
      if (keys > keysMax) return true;
      if (++leaves % leavesPerTurn === 0) await ownTurn();
    }
  }
  return true;
}
