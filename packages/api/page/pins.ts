/** A memory never changes, so pinning or unpinning it stores a version with the same text. */
import { EngramError, type Memory } from '@engram/client';
import { metadataKeys, pinnedTag } from '@engram/memory/internal/choices';
import { expiryOf } from '@engram/memory/internal/core';
import { earlierVersionsOf, inheritedMetadata, isPinOf } from '@engram/agents/corrections';
import type { Wire } from '../src/http/types.js';
import { optOutPrefix } from '@engram/agents/opt-outs';
import { factsOf, laterValueOf, nextGenerationOf, originKeys, unpinnedIdOf } from '@engram/agents/origins';
import type { Target } from '@engram/agents/present-version';
import type { Copy } from '@engram/agents/repeats/copies';
import { withRepeats } from '@engram/agents/repeats/repeated-versions';
import { exchangesStating } from '@engram/agents/stating-exchanges';
import { ask, memory as node, readsOf, remember } from './node.js';
import { storeVersion } from './versions.js';

/** Stores a memory again with some changes. Only the API returns its vector. */
async function copy(
  space: string,
  { id, content, tags, whenMs }: Copy,
  changes: Parameters<typeof remember>[1],
): Promise<Memory> {
  const { confidence, embedding } = await ask<Wire<'Memory'>>(
    `/api/v1/memory/${encodeURIComponent(id)}?space=${space}&include=embedding`,
  );
  return remember(content, { space, tags, whenMs, confidence, ...(embedding && { embedding }), ...changes });
}

export function togglePin(shown: Memory): Promise<void> {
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

async function storeToggled(space: string, { older, made, idempotencyKey }: Target, pins: boolean): Promise<void> {
  const { id, metadata = {} } = older;
  if (older.tags.includes(pinnedTag) === pins) return;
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
}

/** Whether its own time of expiry has passed, so that only a pin keeps it. */
export function isOverdue({ metadata = {} }: Memory): boolean {
  return (expiryOf({ metadata }) ?? Infinity) <= Date.now();
}

/** Also forgets the versions that Pin, Unpin and an agent's repeats have made it of, which would take its place. Returns how many exchanges of chats went too. */
export async function forgetWithPins(memory: Memory): Promise<number> {
  const { id, space, metadata } = memory;
  const pins = [memory];
  for (const earlier of earlierVersionsOf(metadata)) {
    const version = await node.get(earlier, { space });
    if (version === undefined) continue;
    if (!isPinOf(pins.at(-1)!, version)) break;
    pins.push(version);
  }
  const others = (await withRepeats(readsOf(space), pins)).slice(1).sort((a, b) => a.storedAtMs - b.storedAtMs);
  // The shown version goes last, so that a forget that fails can be repeated.
  const going = [...others.map((version) => version.id), id];
  const exchanges = await exchangesStating(node, going, { space });
  for (const each of going) await node.forget(each, { space });
  if (await laterValueOf(id, (slot) => node.get(slot, { space })))
    throw new EngramError('version_conflict', 'Its key has changed meanwhile, and was not forgotten.', {
      hint: 'Load the page again to see its value.',
    });
  return exchanges.length;
}
