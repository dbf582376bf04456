import type { MemoryId, SpaceId } from '@engram/kernel';
import type { Database as Table, Key } from 'lmdb';

/** With its key, a record of this size takes between a quarter and half of a page of 4 KiB. Most with 256 or 384 dimensions do. */
const [bytesMin, bytesMax] = [1_024, 2_030];
const nothing = new Uint8Array(0);

/**
 * Runs the `put` of a memory so that it leaves full pages behind. Must be called within a batch.
 *
 * When lmdb splits a page for a key at its end, it also moves the record before that key to the new page. Where two records fit in a
 * page, ascending ids would thus leave every page half empty. So an empty record goes first, and is moved instead. No commit has it.
 */
export function fillingPages(
  table: Table<Uint8Array, Key>,
  key: Key,
  { length }: Uint8Array,
  put: () => unknown,
): void {
  if (length < bytesMin || length > bytesMax) return void put();
  const [space, id] = key as [SpaceId, MemoryId];
  // No id has the last character, and none lies between this key and that of the memory.
  const justBefore = [space, `${id.slice(0, -1)}${String.fromCharCode(id.charCodeAt(id.length - 1) - 1)}\x7f`];
  void table.put(justBefore, nothing);
  put();
  void table.remove(justBefore);
}
