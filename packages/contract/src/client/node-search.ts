import { EngramError } from '@engram/kernel';
import { Hiding } from '@engram/agents/hiding';
import type { Wire } from '../wire.js';
import { optOutsFor, type ListPage } from '@engram/agents/opt-outs';
import { withoutLabels, type Project } from '@engram/agents/origins';
import type { Copy, MemoryReads, Search } from '@engram/agents/repeats';
import type { ApiClient } from './api-client.js';

export function pagesOf(client: ApiClient): ListPage<Wire<'ListedMemory'>> {
  return (space, cursor, limit) => client.list({ space, cursor, limit });
}

/** The opt-outs that hold in a space. */
export function optOutsOf(client: ApiClient, space: string | undefined): Promise<Wire<'ListedMemory'>[]> {
  return optOutsFor(pagesOf(client), [space ?? 'default']);
}

/**
 * The recall of the hooks in a project. It leaves out other projects that have opted out; the hooks choose among the rest. No label assigns a memory to this one.
 * It fails rather than return what may be stale.
 */
export function searchFor(
  project: Project | undefined,
  client: ApiClient,
  space: string | undefined,
  timeoutMs?: number,
): Search {
  const search = searchWith({ recall: (request) => currentRecall(client, space, request) }, space, timeoutMs);
  const hiding = new Hiding(
    project,
    () => optOutsOf(client, space),
    () => true,
  );
  return async (cue, limit) => {
    const found = await hiding.visible({
      read: (exclusion) => search({ ...exclusion, ...cue }, limit),
      memoryOf: ({ memory }) => memory,
      isFull: ({ memories }) => memories.length >= limit,
    });
    return {
      partial: found.partial,
      memories: found.memories.map((hit) => ({ ...hit, memory: withoutLabels(hit.memory) })),
    };
  };
}

/** A recall is also partial if it is late or too large, and its hits are current then. @throws EngramError `unavailable` */
async function currentRecall(
  client: ApiClient,
  space: string | undefined,
  request: Wire<'RecallBody'>,
): Promise<Wire<'RecallAnswer'>> {
  const first = await client.recall(request);
  if (!first.partial) return first;
  // A list waits through a failover. Afterwards, a recall that misses its primary names it.
  const { partial } = await client.list({ space, limit: 1 });
  if (partial !== undefined) throw mayBeStale(partial);
  const second = await client.recall(request);
  const stale = second.missing.find(({ node }) => node !== undefined);
  if (stale !== undefined) throw mayBeStale(stale.reason);
  return second;
}

function mayBeStale(reason: string): EngramError {
  return new EngramError('unavailable', `the node may have outdated memories: ${reason}`, {
    hint: 'The agent goes ahead without memories. Look for dead nodes with `engram members`.',
  });
}

/** The recall of a node in one space. */
export function searchWith(client: Pick<ApiClient, 'recall'>, space: string | undefined, timeoutMs?: number): Search {
  return async ({ text, tags, metadata, match, superseded }, limit) => {
    const cue = {
      ...(text !== undefined && { text }),
      ...(tags && { tags: [...tags] }),
      ...(metadata && { metadata }),
      ...(match && { match: match as NonNullable<NonNullable<Parameters<ApiClient['recall']>[0]['cue']>['match']> }),
      ...(superseded && { superseded }),
    };
    const { memories, partial } = await client.recall({
      cue,
      limit,
      ...(timeoutMs !== undefined && { timeout_ms: timeoutMs }),
      ...(space !== undefined && { spaces: [space] }),
    });
    return {
      partial,
      memories: memories.map(({ score, confidence, context, ...memory }) => ({
        memory: copyOf(memory),
        score,
        confidence,
        ...(context === true && { context }),
      })),
    };
  };
}

export function readsWith(client: ApiClient, space: string | undefined): MemoryReads {
  const get = (id: string) =>
    client.get(id, space).then(copyOf, (error: unknown) => {
      if (error instanceof EngramError && ['memory_not_found', 'space_not_found'].includes(error.code))
        return undefined;
      throw error;
    });
  return { get, search: searchWith(client, space) };
}

export function copyOf(
  memory: Pick<Wire<'Memory'>, 'id' | 'content' | 'tags' | 'metadata' | 'when' | 'stored_at'>,
): Copy {
  const { id, content, tags, metadata, when, stored_at } = memory;
  return {
    id,
    content,
    tags,
    whenMs: Date.parse(when),
    storedAtMs: Date.parse(stored_at),
    ...(metadata && { metadata: metadata as NonNullable<Copy['metadata']> }),
  };
}
