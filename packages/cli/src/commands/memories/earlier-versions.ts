import { earlierVersionsOf } from '@engram/agents/corrections';
import type { Copy } from '@engram/agents/repeats';
import { withEarlierVersions } from '@engram/agents/what-a-forget-takes';
import type { ApiClient, ListPage } from '@engram/contract/client/api-client';
import { copyOf, readsWith } from '@engram/contract/client/node-search';

type Listed = Parameters<ApiClient['list']>[0];

/** The ids of the versions that a filter does not match, and that would count again after its forget. Oldest first. */
export async function earlierVersionsOfMatches(client: ApiClient, filter: Listed, first: ListPage): Promise<string[]> {
  const reads = readsWith(client, filter.space);
  const earlier = new Map<string, number>();
  const replacedMatches = new Set<string>();
  for (let page = first; ; page = await client.list({ ...filter, cursor: page.next })) {
    for (const { id, superseded } of page.memories) if (superseded === true) replacedMatches.add(id);
    const later: Copy[] = page.memories.map(copyOf).filter(({ metadata }) => earlierVersionsOf(metadata).length > 0);
    const { going } = await withEarlierVersions(reads, later);
    for (const version of going) if (!later.includes(version)) earlier.set(version.id, version.storedAtMs);
    if (page.next === undefined) break;
  }
  const unmatched = [...earlier.keys()].filter((id) => !replacedMatches.has(id));
  return unmatched.sort((a, b) => earlier.get(a)! - earlier.get(b)!);
}
