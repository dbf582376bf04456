import type { MemoryId, SpaceId } from '@engram/kernel';
import { isMemoryId } from '@engram/kernel/internal/core';
import type { ListOptions, MemoryStore } from '@engram/memory';
import { memoryDamaged } from '@engram/memory/internal/node';

/** The ids of the settings by which projects opt out. They are stored data, which `opt-outs.ts` of `@engram/agents` describes. */
const optOutPrefix = 'engram-opt-out.';

/**
 * The next ids to forget for a filter. Unlike a list, it has the stores that readers do not see yet, which would appear later, and the
 * version tombstones of memories that lost a conflict. It never has an opt-out, which only a forget of its id ends.
 *
 * @throws EngramError `unavailable` if a memory among them is damaged, so that nobody can tell whether it matches
 */
export function nextMatching(
  store: Pick<MemoryStore, 'held' | 'integrity' | 'list' | 'versionTombstones'>,
  space: SpaceId,
  options: ListOptions,
): { readonly ids: readonly MemoryId[]; readonly next: MemoryId | undefined } {
  const { after = '', limit } = options;
  const { memories, next } = store.list(space, options);
  const isOnPage = (id: MemoryId): boolean => id > after && (next === undefined || id <= next);
  // A list does not meet a record that has lost its key.
  for (const { id } of store.integrity.damaged(space))
    if (isMemoryId(id) && isOnPage(id)) throw memoryDamaged(space, id);
  const hidden = store.held.matching(space, options).filter(isOnPage);
  const whole = new Set([...memories.map(({ id }) => id), ...hidden]);
  const tombstones = new Map([...whole].map((id) => [id, [id]]));
  let losers = 0;
  for (const loser of store.versionTombstones.losers(space, options)) {
    if (!isOnPage(loser.id) || (!tombstones.has(loser.id) && losers++ > limit)) break;
    // Forgetting an id ends its conflict.
    if (!whole.has(loser.id))
      tombstones.set(loser.id, [...(tombstones.get(loser.id) ?? []), store.versionTombstones.idOf(loser)]);
  }
  const found = [...tombstones.keys()].filter((id) => !id.startsWith(optOutPrefix)).sort();
  const ids = found.slice(0, limit).flatMap((id) => tombstones.get(id)!);
  return { ids: [...new Set(ids)], next: found.length > limit ? found[limit - 1] : next };
}
