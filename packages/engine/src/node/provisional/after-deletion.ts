import { inGeneration, type MemoryStore, type Operation } from '@engram/memory';

/** How far the clocks of two nodes may differ. In doubt, a deletion wins over a write. */
const skewMs = 1_000;

/**
 * A node that is cut off does not hear that a space was deleted and created again, so its writes name the old generation. Only the
 * time tells those that were made after the deletion, which belong to the new space. None of them creates the space again.
 *
 * @param nowMs The time of the primary. A write from its future has a time that says nothing.
 */
export function inSpaceOfItsTime(
  operation: Operation,
  store: Pick<MemoryStore, 'deletedSpaces' | 'space'>,
  nowMs: number,
): Operation {
  if (operation.kind !== 'store') return operation;
  const { space, storedAtMs } = operation.memory;
  const deletion = store.deletedSpaces?.get(space);
  if (deletion === undefined || (operation.generation ?? 0) >= deletion.generation) return operation;
  const isLater = deletion.atMs > 0 && storedAtMs > deletion.atMs + skewMs && storedAtMs <= nowMs + skewMs;
  return isLater && store.space(space) !== undefined ? inGeneration(operation, deletion.generation) : operation;
}
