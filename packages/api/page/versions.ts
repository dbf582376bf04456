/** Stores the next version of a memory that the page shows. The page may be older than the memory's present version. */
import { EngramError, type JsonValue, type Memory } from '@engram/client';
import { metadataKeys, pinnedTag } from '@engram/memory/internal/choices';
import { expiryOf } from '@engram/memory/internal/core';
import { inheritedMetadata } from '@engram/agents/corrections';
import { correctPresentVersion, type Correction } from '@engram/agents/present-version';
import type { Copy } from '@engram/agents/repeats/copies';
import type { Wire } from '@engram/contract/wire';
import { ask, readsOf, remember } from './node.js';

/** What a user has changed. The rest is taken from the present version. */
export interface Changes {
  readonly content?: string;
  /** Without the pin, which stays as it is. */
  readonly tags?: readonly string[];
  readonly whenMs?: number;
  readonly confidence?: number;
  /** An empty text removes it. */
  readonly source?: string;
  /** An empty text removes it. */
  readonly expiresAt?: string;
  /** Whether the vector goes with another text. */
  readonly keepsVector?: boolean;
}

/** Returns the id of the new version. */
export function correct(shown: Memory, changes: Changes): Promise<string> {
  const { space } = shown;
  return storeVersion(shown, {
    draftFor: ({ older }) => corrected(older, changes),
    async write({ older, made, idempotencyKey }) {
      if (made) return made.id;
      const { content, ...details } = corrected(older, changes);
      const stored = await withVector(space, older.id);
      const { confidence = stored.confidence, keepsVector } = changes;
      const embedding = keepsVector || changes.content === undefined ? stored.embedding : undefined;
      const vector = embedding && { embedding };
      return (await remember(content, { space, ...details, confidence, ...vector, idempotencyKey })).id;
    },
  });
}

function corrected({ id, content, tags, whenMs, metadata = {} }: Copy, changes: Changes) {
  const { writtenBy, source, expiresAt, supersedes } = metadataKeys;
  // An early release has stored any text as an expiry.
  const expiry = expiryOf({ metadata }) === undefined ? undefined : metadata[expiresAt];
  const ofVersion = Object.entries({
    // Nobody is named as the author of a text that somebody else has typed.
    [writtenBy]: changes.content === undefined ? metadata[writtenBy] : undefined,
    [source]: changes.source ?? metadata[source],
    [expiresAt]: changes.expiresAt ?? expiry,
  }).filter((entry): entry is [string, JsonValue] => entry[1] !== undefined && entry[1] !== '');
  const pin = tags.filter((tag) => tag === pinnedTag);
  return {
    content: changes.content ?? content,
    tags: changes.tags ? [...new Set([...changes.tags, ...pin])] : tags,
    whenMs: changes.whenMs ?? whenMs,
    metadata: { ...inheritedMetadata(metadata), ...Object.fromEntries(ofVersion), [supersedes]: id },
  };
}

/** Only the API returns the vector of a memory. */
export function withVector(space: string, id: string): Promise<Wire<'Memory'>> {
  return ask(`/api/v1/memory/${encodeURIComponent(id)}?space=${space}&include=embedding`);
}

export async function storeVersion({ id, space }: Memory, correction: Correction<string>): Promise<string> {
  try {
    return await correctPresentVersion(readsOf(space), id, correction);
  } catch (error) {
    throw error instanceof EngramError ? withoutIds(error) : error;
  }
}

/** A user of the page knows a version by its text. */
function withoutIds(error: EngramError): EngramError {
  const { code, details } = error;
  if (code === 'version_conflict' && 'text' in details)
    return new EngramError(code, `This memory has changed, and now says “${String(details['text'])}”.`, {
      hint: 'Nothing was stored. Look for that version in the list, and change it there.',
    });
  if (code === 'memory_not_found')
    return new EngramError(code, 'This memory has been forgotten.', { hint: 'Nothing was stored.' });
  return error;
}
