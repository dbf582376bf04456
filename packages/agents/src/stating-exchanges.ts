import type { ListFrom } from '@engram/client';
import { originKeys, withoutVersion } from './origins.js';

const idPrefix = 'turn.';
/** The most that a filter takes. */
const factsAtOnce = 100;

interface Lists {
  list(options: ListFrom): Promise<{ readonly memories: readonly { readonly id: string }[]; readonly next?: string }>;
}

/** The ids of the exchanges that a node will forget with these memories. */
export async function exchangesStating(
  memories: Lists,
  ids: readonly string[],
  where: { readonly space?: string },
): Promise<string[]> {
  const [first] = (await memories.list({ after: idPrefix, limit: 1, ...where })).memories;
  if (!first?.id.startsWith(idPrefix)) return [];
  const facts = ids.filter((id) => !id.startsWith(idPrefix)).map(withoutVersion);
  const found = new Set<string>();
  for (let at = 0; at < facts.length; at += factsAtOnce) {
    const match = { [originKeys.facts]: { in: facts.slice(at, at + factsAtOnce) } };
    for (let after: string | undefined = idPrefix; after?.startsWith(idPrefix);) {
      const page = await memories.list({ match, after, ...where });
      for (const { id } of page.memories) if (id.startsWith(idPrefix)) found.add(id);
      after = page.next;
    }
  }
  return [...found].filter((id) => !ids.includes(id));
}
