/** Vectors for memories that are in a table already. */
import type { MemoryId } from '@engram/kernel';
import type { MemoryTable } from '../table/memory-table.js';

/** Up to `limit` memories without a vector, the latest first. */
export function idsWithoutVector(table: MemoryTable, limit: number): MemoryId[] {
  const { timeline, vectors } = table;
  const wanted = Math.min(limit, table.size - vectors.size);
  const ids: MemoryId[] = [];
  for (const ordinal of timeline.backwardFrom(timeline.firstWhere(() => false))) {
    if (ids.length >= wanted) break;
    if (!vectors.has(ordinal)) ids.push(table.id(ordinal));
  }
  return ids;
}

export function hasVector(table: MemoryTable, id: MemoryId): boolean {
  const ordinal = table.ordinalOf(id);
  return ordinal !== undefined && table.vectors.has(ordinal);
}

/** False if the table does not have the memory, or has a vector for it. */
export function addVector(table: MemoryTable, id: MemoryId, vector: Float32Array): boolean {
  const ordinal = table.ordinalOf(id);
  if (ordinal === undefined || table.vectors.has(ordinal)) return false;
  table.vectors.add(ordinal, vector, true);
  return true;
}

export function removeVectors(table: MemoryTable): void {
  for (let ordinal = 0; ordinal < table.ordinalsEnd; ordinal++) table.vectors.remove(ordinal);
}
