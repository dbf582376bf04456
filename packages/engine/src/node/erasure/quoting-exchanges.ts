/** An import of chats names the facts that each exchange has stored. Whoever forgets a fact also forgets that exchange. */
import type { MemoryId, SpaceId } from '@engram/kernel';
import { isMemoryId } from '@engram/kernel/internal/core';
import type { ListOptions, MemoryStore, Operation } from '@engram/memory';
import { inGeneration, isLater, isSlot, isVersion, passes, slotOf } from '@engram/memory/internal/node';

/** Both are stored data, which `origins.ts` of `@engram/agents` describes. */
const idPrefix = 'turn.' as MemoryId;
const factsKey = 'engram_stated';
const pageSize = 100;

const isExchange = (id: MemoryId | undefined): id is MemoryId => id?.startsWith(idPrefix) === true;

type Store = Pick<MemoryStore, 'held' | 'list' | 'lookup'>;

/** Exchanges name a keyed fact by its slot, so they outlast a put, and go with the key's present memory. */
export function exchangesQuoting(store: Store, space: SpaceId, fact: MemoryId): MemoryId[] {
  if (fact.startsWith(idPrefix)) return [];
  const link = isVersion(fact) && store.lookup(space, fact).kind === 'memory' ? slotOf(fact) : fact;
  const filter = { match: { [factsKey]: { eq: link } }, skipsDamaged: true };
  const ids = store.held.matching(space, filter);
  // A space without chats costs one seek.
  const [first] = store.list(space, { after: idPrefix, limit: 1, skipsDamaged: true }).memories;
  for (let after = isExchange(first?.id) ? idPrefix : undefined; isExchange(after);) {
    const page = store.list(space, { ...filter, after, limit: pageSize });
    ids.push(...page.memories.map(({ id }) => id));
    after = page.next;
  }
  return [...new Set(ids.filter(isExchange))];
}

/** The part of a forget's result that counts the exchanges among the ids that went with its memory. */
export function exchangesAmong(others: readonly MemoryId[]): { readonly exchanges?: number } {
  const exchanges = others.filter(isExchange).length;
  return exchanges === 0 ? {} : { exchanges };
}

/** A dry run removes nothing, so several of its steps can meet one exchange. It counts as a match, or else with its first fact. */
export function isCountedElsewhere(
  store: Pick<MemoryStore, 'latestVersion' | 'lookup'>,
  space: SpaceId,
  exchange: MemoryId,
  { tag, after, ...filter }: Omit<ListOptions, 'limit'>,
): boolean {
  const matches = (id: MemoryId): boolean => {
    const found = store.lookup(space, id);
    return (
      found.kind === 'memory' && (tag === undefined || found.memory.tags.includes(tag)) && passes(filter, found.memory)
    );
  };
  const found = store.lookup(space, exchange);
  if (found.kind !== 'memory' || matches(exchange)) return true;
  return [found.memory.metadata?.[factsKey]].flat().some((link) => {
    if (after === undefined || typeof link !== 'string' || !isMemoryId(link) || link.startsWith(idPrefix)) return false;
    const fact = isSlot(link) ? store.latestVersion(space, link) : link;
    return fact !== undefined && fact <= after && matches(fact);
  });
}

/** A node that forgot a fact while it was cut off has missed the exchanges that were stored meanwhile. Returns their forgets. */
export function missedExchanges(
  store: Store & Pick<MemoryStore, 'generationOf' | 'latestVersion'>,
  operation: Operation,
): Operation[] {
  if (operation.kind !== 'forget') return [];
  const { kind, space, id: fact, atMs, generation = 0 } = operation;
  if (generation !== store.generationOf(space)) return [];
  // The forget of a key is a version of its own.
  const latest = isVersion(fact) ? store.latestVersion(space, fact) : undefined;
  const removed = latest !== undefined && isLater(fact, latest) ? latest : fact;
  if (store.lookup(space, removed).kind !== 'memory') return [];
  return exchangesQuoting(store, space, removed).map((id) =>
    inGeneration<Operation>({ kind, space, id, atMs }, generation),
  );
}
