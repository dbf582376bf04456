/** A memory never changes, so pinning or unpinning it stores a version with the same text. */
import { EngramError, type Memory } from '@engram/client';
import { metadataKeys, pinnedTag } from '@engram/memory/internal/choices';
import { expiryOf } from '@engram/memory/internal/core';
import { inheritedMetadata } from '@engram/agents/corrections';
import type { Wire } from '@engram/contract/wire';
import { optOutPrefix } from '@engram/agents/opt-outs';
import { factsOf, nextGenerationOf, originKeys, unpinnedIdOf } from '@engram/agents/origins';
import type { Target } from '@engram/agents/present-version';
import type { Copy } from '@engram/agents/repeats/copies';
import { exchangesStating } from '@engram/agents/stating-exchanges';
import { ask, memory as node, remember } from './node.js';
import { storeVersion, withVector } from './versions.js';

/** Stores a memory again with some changes. */
async function copy(
  space: string,
  { id, content, tags, whenMs }: Copy,
  changes: Parameters<typeof remember>[1],
): Promise<Memory> {
  const { confidence, embedding } = await withVector(space, id);
  return remember(content, { space, tags, whenMs, confidence, ...(embedding && { embedding }), ...changes });
}

/** Returns the id of the present version. */
export function togglePin(shown: Memory): Promise<string> {
  const pins = !shown.tags.includes(pinnedTag);
  return storeVersion(shown, {
    draftFor: ({ older }) => toggled(older, pins),
    write: (target) => storeToggled(shown.space, target, pins),
  });
}

function toggled({ id, content, tags, whenMs, metadata = {} }: Copy, pins: boolean) {
  // The time has no effect on a pinned version, which keeps it for Unpin.
  const expires = expiryOf({ metadata }) !== undefined;
  const kept = Object.entries(metadata).filter(
    ([key]) =>
      key === metadataKeys.writtenBy || key === metadataKeys.source || (expires && key === metadataKeys.expiresAt),
  );
  return {
    content,
    whenMs,
    tags: [...tags.filter((tag) => tag !== pinnedTag), ...(pins ? [pinnedTag] : [])],
    metadata: { ...inheritedMetadata(metadata), ...Object.fromEntries(kept), [metadataKeys.supersedes]: id },
  };
}

async function storeToggled(space: string, { older, made, idempotencyKey }: Target, pins: boolean): Promise<string> {
  const { id, metadata = {} } = older;
  if (older.tags.includes(pinnedTag) === pins) return id;
  const { policy } = await ask<Wire<'SpaceAnswer'>>(`/api/v1/spaces/${space}`);
  // A pinned version would outlive the new one, and come back. An opt-out must not expire.
  const mustGo =
    !pins &&
    !(metadataKeys.key in metadata) &&
    !id.startsWith(optOutPrefix) &&
    (expiryOf({ metadata }) !== undefined || policy.ttl !== undefined);
  const exchanges: Memory[] = [];
  for (const each of mustGo ? await exchangesStating(node, [id], { space }) : []) {
    const { memories } = await node.history(each, { space });
    // Under a new id, a corrected exchange would count again.
    if (memories.length > 1)
      throw new EngramError('precondition_failed', `Unpin would lose the corrected chat ${each}.`, {
        hint: 'Forget that first.',
      });
    exchanges.push(...memories);
  }
  const nextId = mustGo && unpinnedIdOf(id);
  const { content: _content, ...changes } = toggled(older, pins);
  const next = made ?? (await copy(space, older, { ...changes, ...(nextId && { id: nextId }), idempotencyKey }));
  // A node forgets an exchange with the fact that it has stored, so a copy that names the new version takes its place.
  for (const exchange of exchanges)
    await copy(space, exchange, {
      id: nextGenerationOf(exchange.id),
      metadata: {
        ...exchange.metadata,
        [originKeys.facts]: factsOf(exchange).map((link) => (link === id ? next.id : link)),
      },
    });
  if (mustGo) await node.forget(id, { space });
  return next.id;
}

/** Whether its own time of expiry has passed, so that only a pin keeps it. */
export function isOverdue({ metadata = {} }: Memory): boolean {
  return (expiryOf({ metadata }) ?? Infinity) <= Date.now();
}
