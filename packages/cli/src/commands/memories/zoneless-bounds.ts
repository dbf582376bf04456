/**
 * A node reads the times in metadata and the bounds of `--match` as UTC unless they have a zone, so that a date equals itself.
 * Every other date of a command is local. So a forget runs only if both readings select the same memories.
 */
import type { Match } from '@engram/memory';
import { localZone, utc } from '@engram/common/zones';
import type { ApiClient } from '@engram/contract/client/api-client';
import { localTime, timeIn } from '../local-times.js';
import { UsageError } from '@engram/common/usage-error';

type ListRequest = Parameters<ApiClient['list']>[0];

/** @throws UsageError if a memory has a time between the two readings of a bound */
export async function refuseAmbiguousBounds(client: ApiClient, filter: ListRequest, match: Match): Promise<void> {
  for (const [key, condition] of Object.entries(match))
    for (const operator of ['gt', 'gte', 'lt', 'lte'] as const) {
      const bound = String(condition?.[operator]);
      const inUtc = timeIn(utc, bound);
      const local = timeIn(localZone, bound);
      if (local === undefined || local === inUtc) continue;
      const [from, to] = [inUtc, local].sort();
      const between = operator === 'gte' || operator === 'lt' ? { gte: from, lt: to } : { gt: from, lte: to };
      const disputed = JSON.stringify({ ...match, [key]: { ...between, ne: bound } });
      const id = await firstId(client, { ...filter, match: [disputed], limit: 1 });
      if (id === undefined) continue;
      throw new UsageError(
        `nothing was changed, because the zone of ${bound} decides whether ${key} of the memory ${id} matches`,
        `Write ${localTime(local)} for the zone of this machine, or ${inUtc} for UTC.`,
      );
    }
}

async function firstId(client: ApiClient, request: ListRequest): Promise<string | undefined> {
  let page = await client.list(request);
  while (page.memories.length === 0 && page.next !== undefined)
    page = await client.list({ ...request, cursor: page.next });
  return page.memories[0]?.id;
}
