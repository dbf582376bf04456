/** A memory never changes, so pinning or unpinning it stores a version with the same text. */
import { EngramError, type Memory } from '@engram/client';
import { metadataKeys, pinnedTag } from '@engram/memory/choices';
import { expiryOf } from '@engram/memory/core';
import { earlierVersionsOf, inheritedMetadata } from '../src/corrections.js';
import type { Wire } from '../src/http/types.js';
import { exchangesStating } from '../src/stating-exchanges.js';
import { ask, memory as node } from './node.js';

/** Returns how many exchanges of chats went with the pinned version. */
export async function togglePin({ id, space, content, tags, whenMs, metadata = {} }: Memory): Promise<number> {
  const wasPinned = tags.includes(pinnedTag);
  const [{ confidence, embedding }, { policy }] = await Promise.all([
    ask<Wire<'Memory'>>(`/api/v1/memory/${encodeURIComponent(id)}?space=${space}&include=embedding`),
    ask<Wire<'SpaceAnswer'>>(`/api/v1/spaces/${space}`),
  ]);
  // The time has no effect on a pinned version, which keeps it for Unpin.
  const expires = expiryOf({ metadata }) !== undefined;
  const kept = Object.entries(metadata).filter(
    ([key]) =>
      key === metadataKeys.writtenBy || key === metadataKeys.source || (expires && key === metadataKeys.expiresAt),
  );
  await node.remember(content, {
    space,
    whenMs,
    confidence,
    ...(embedding && { embedding }),
    tags: wasPinned ? tags.filter((tag) => tag !== pinnedTag) : [...tags, pinnedTag],
    metadata: { ...inheritedMetadata(metadata), ...Object.fromEntries(kept), [metadataKeys.supersedes]: id },
  });
  if (!wasPinned || metadataKeys.key in metadata || (!expires && policy.ttl === undefined)) return 0;
  // It would outlive the new version, and come back.
  const exchanges = await exchangesStating(node, [id], { space });
  await node.forget(id, { space });
  return exchanges.length;
}

/** Whether its own time of expiry has passed, so that only a pin keeps it. */
export function isOverdue({ metadata = {} }: Memory): boolean {
  return (expiryOf({ metadata }) ?? Infinity) <= Date.now();
}

/** Also forgets the versions right before it that have the same text, which would take its place. Returns how many exchanges of chats went too. */
export async function forgetWithTwins({ id, space, content, metadata }: Memory): Promise<number> {
  const going = [id];
  for (const earlier of earlierVersionsOf(metadata)) {
    const version = await node.get(earlier, { space });
    if (version === undefined) continue;
    if (version.content !== content) break;
    going.unshift(earlier);
  }
  const exchanges = await exchangesStating(node, going, { space });
  for (const each of going)
    if (!(await node.forget(each, { space })) && metadata?.[metadataKeys.key])
      throw new EngramError('version_conflict', 'Its key has changed meanwhile, and was not forgotten.', {
        hint: 'Load the page again to see its value.',
      });
  return exchanges.length;
}
