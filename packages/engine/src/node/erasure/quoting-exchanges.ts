/** An import of chats names the facts that each exchange contains. Whoever forgets a fact also forgets these copies of it. */
import type { MemoryId, SpaceId } from '@engram/kernel';
import type { CompleteStore } from '@engram/memory/internal/store';

/** Both are stored data, which `origins.ts` of `@engram/api` describes. */
const idPrefix = 'turn.' as MemoryId;
const factsKey = 'engram_facts';
const pageSize = 100;

const isExchange = (id: MemoryId | undefined): id is MemoryId => id?.startsWith(idPrefix) === true;

export function exchangesQuoting(
  store: Pick<CompleteStore, 'held' | 'list'>,
  space: SpaceId,
  fact: MemoryId,
): MemoryId[] {
  if (fact.startsWith(idPrefix)) return [];
  const filter = { match: { [factsKey]: { eq: fact } }, skipsDamaged: true };
  const ids = store.held.matching(space, filter);
  // A space without chats costs one seek.
  const [first] = store.list(space, { after: idPrefix, limit: 1, skipsDamaged: true }).memories;
  for (let after = isExchange(first?.id) ? idPrefix : undefined; isExchange(after); ) {
    const page = store.list(space, { ...filter, after, limit: pageSize });
    ids.push(...page.memories.map(({ id }) => id));
    after = page.next;
  }
  return [...new Set(ids.filter(isExchange))];
}
