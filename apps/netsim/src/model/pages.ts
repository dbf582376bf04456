import type { Found, ListTerms, Outcome, Shown } from './api.js';

const limitMax = 1_000;

/** Follows the cursors of a list. The pages grow, so that a large space takes few requests. */
export async function allPages(
  firstLimit: number,
  ask: (limit: number, cursor: string | undefined) => Promise<Outcome<Found>>,
): Promise<Outcome<Found>> {
  const memories: Shown[] = [];
  let partial = false;
  for (let limit = firstLimit, cursor: string | undefined; ; limit = Math.min(limitMax, 8 * limit)) {
    const page = await ask(limit, cursor);
    if (page.outcome !== 'ok') return page;
    memories.push(...page.result.memories);
    partial ||= page.result.partial;
    cursor = page.result.next;
    if (cursor === undefined) return { outcome: 'ok', result: { memories, partial } };
  }
}

/** The first memory that does not follow the one before it. */
export function outOfOrder(memories: readonly Shown[], order: ListTerms['order']): Shown | undefined {
  const precedes = (a: Shown, b: Shown): boolean =>
    order === 'id' || a.whenMs === b.whenMs ? a.id < b.id : a.whenMs! < b.whenMs!;
  return memories
    .slice(1)
    .find((memory, before) =>
      order === 'newest' ? !precedes(memory, memories[before]!) : !precedes(memories[before]!, memory),
    );
}
