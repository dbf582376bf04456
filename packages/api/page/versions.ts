/** Stores the next version of a memory that the page shows. The page may be older than the memory's present version. */
import { EngramError, type Memory } from '@engram/client';
import { metadataKeys } from '@engram/memory/internal/choices';
import { inheritedMetadata } from '@engram/agents/corrections';
import { correctPresentVersion, type Correction, type Target } from '@engram/agents/present-version';
import { readsOf, remember } from './node.js';

export function correctText(shown: Memory, content: string): Promise<void> {
  const detailsFor = ({ older: { id, tags, metadata } }: Target) => ({
    tags,
    metadata: { ...inheritedMetadata(metadata), [metadataKeys.supersedes]: id },
  });
  return storeVersion(shown, {
    draftFor: (target) => ({ content, ...detailsFor(target) }),
    async write(target) {
      const { made, idempotencyKey } = target;
      if (made === undefined) await remember(content, { space: shown.space, ...detailsFor(target), idempotencyKey });
    },
  });
}

export async function storeVersion({ id, space }: Memory, correction: Correction<void>): Promise<void> {
  try {
    await correctPresentVersion(readsOf(space), id, correction);
  } catch (error) {
    throw error instanceof EngramError ? withoutIds(error) : error;
  }
}

/** A user of the page knows a version by its text. */
function withoutIds(error: EngramError): EngramError {
  const { code, details } = error;
  if (code === 'version_conflict' && 'text' in details)
    return new EngramError(code, `This memory has changed, and now says “${String(details['text'])}”.`, {
      hint: 'Nothing was stored. Load the page again to change that version.',
    });
  if (code === 'memory_not_found')
    return new EngramError(code, 'This memory has been forgotten.', { hint: 'Nothing was stored.' });
  return error;
}
