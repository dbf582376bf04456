/** What goes with a memory that the user forgets. An earlier version that stayed would count again. */
import { EngramError, type Memory } from '@engram/client';
import { laterValueOf } from '@engram/agents/origins';
import type { Copy } from '@engram/agents/repeats/copies';
import { nextVersionsOf } from '@engram/agents/repeats/search';
import { exchangesStating } from '@engram/agents/stating-exchanges';
import { whatAForgetTakes, withEarlierVersions } from '@engram/agents/what-a-forget-takes';
import { memory as node, readsOf } from './node.js';

export interface Going {
  /** Its other versions, the oldest first. */
  readonly versions: readonly Copy[];
  /** Earlier versions of another project or person, which stay. */
  readonly spared: readonly Copy[];
  /** How many exchanges of chats have stored one of them. A node forgets those by itself. */
  readonly exchanges: number;
}

export async function goingWith(memory: Memory): Promise<Going> {
  const { space } = memory;
  const { going, spared } = await whatAForgetTakes(readsOf(space), memory);
  const ids = going.map(({ id }) => id);
  const exchanges = await exchangesStating(node, ids, { space });
  return { versions: going.slice(0, -1), spared, exchanges: exchanges.length };
}

/** Forgets what the user was shown, and nothing else. */
export async function forget(memory: Memory, { versions }: Going): Promise<void> {
  const { id, space } = memory;
  const later = await nextVersionsOf(readsOf(space).search, memory);
  if (later.some((next) => versions.every((version) => version.id !== next.id)))
    throw new EngramError('version_conflict', 'This memory has changed meanwhile, and was not forgotten.', {
      hint: 'The list shows its present version.',
    });
  // The shown version goes last, so that a forget that fails can be repeated.
  for (const version of versions) await node.forget(version.id, { space });
  await node.forget(id, { space });
  if (await laterValueOf(id, (slot) => node.get(slot, { space })))
    throw new EngramError('version_conflict', 'Its key has changed meanwhile, and was not forgotten.', {
      hint: 'The list shows its value.',
    });
}

/** The ids of the earlier versions that lack the tag, and would count again once all with it are forgotten. Oldest first. */
export async function earlierVersionsWithout(tag: string, space: string, signal: AbortSignal): Promise<string[]> {
  const earlier = new Map<string, Copy>();
  let after: string | undefined;
  do {
    const page = await node.list({ space, tag, limit: 1_000, signal, ...(after && { after }) });
    const { going } = await withEarlierVersions(readsOf(space), page.memories);
    for (const version of going) if (!version.tags.includes(tag)) earlier.set(version.id, version);
    after = page.next;
  } while (after !== undefined);
  return [...earlier.values()].sort((a, b) => a.storedAtMs - b.storedAtMs).map(({ id }) => id);
}
