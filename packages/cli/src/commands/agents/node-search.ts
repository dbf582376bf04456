import type { Wire } from '@engram/api/http/types';
import type { Copy, Search } from '@engram/api/repeats';
import type { ApiClient } from '../connection/api-client.js';

/** The recall of a node in one space. */
export function searchWith(client: ApiClient, space: string | undefined, timeoutMs?: number): Search {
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
