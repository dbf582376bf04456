import { isMemoryId, type MemoryId, type SpaceId } from '@engram/kernel';
import { memoryDamaged, type ListOptions, type MemoryStore } from '@engram/memory';

/**
 * The next ids that match, by id. Unlike a list, it has the stores that readers do not see yet: they would appear later.
 *
 * @throws EngramError `unavailable` if a memory among them is damaged, so that nobody can tell whether it matches
 */
export function nextMatching(
  store: Pick<MemoryStore, 'held' | 'integrity' | 'list'>,
  space: SpaceId,
  options: ListOptions,
): { readonly ids: readonly MemoryId[]; readonly next: MemoryId | undefined } {
  const { after = '', limit } = options;
  const { memories, next } = store.list(space, options);
  const isOnPage = (id: MemoryId): boolean => id > after && (next === undefined || id <= next);
  // A list does not meet a record that has lost its key.
  for (const { id } of store.integrity?.damaged(space) ?? [])
    if (isMemoryId(id) && isOnPage(id)) throw memoryDamaged(space, id);
  const hidden = store.held?.matching(space, options).filter(isOnPage) ?? [];
  const ids = [...new Set([...memories.map(({ id }) => id), ...hidden])].sort();
  return ids.length > limit ? { ids: ids.slice(0, limit), next: ids[limit - 1] } : { ids, next };
}
