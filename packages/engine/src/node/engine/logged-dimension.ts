import type { LoggedOperation, MemoryStore } from '@engram/memory';
import { markedDimension, namingDimension } from '@engram/memory/internal/node';

/**
 * A diverged vector may have fixed the dimension of its space on this replica. A vector that the primary has accepted since corrects
 * that at once, because the replica may be promoted before its diverged entry is reviewed.
 *
 * @param entries Those that the store has just applied.
 */
export function adoptLoggedDimension(
  entries: readonly LoggedOperation[],
  store: Pick<MemoryStore, 'space' | 'merge'>,
  hasDiverged: (partition: number) => boolean,
): void {
  for (const { partition, operation } of entries) {
    if (operation?.kind !== 'store' || operation.memory.embedding === undefined) continue;
    const { space, embedding } = operation.memory;
    const { dimension = embedding.length } = store.space(space) ?? {};
    if (dimension !== embedding.length && markedDimension(operation) === undefined && hasDiverged(partition))
      store.merge([namingDimension(operation, embedding.length)]);
  }
}
