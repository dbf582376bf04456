/** `engram store --supersedes`. */
import { EngramError as RuleError } from '@engram/client';
import { EngramError } from '@engram/kernel';
import { metadataKeys } from '@engram/memory/internal/choices';
import { inheritedMetadata, inheritedTags } from '@engram/agents/corrections';
import type { Wire } from '@engram/contract/wire';
import { correctPresentVersion, type Target } from '@engram/agents/present-version';
import type { Copy } from '@engram/agents/repeats';
import { readsWith } from '@engram/contract/client/node-search';
import type { ApiClient } from '@engram/contract/client/api-client';
import { digest } from '@engram/common/digest';
import { idBesideKey, shownKey } from './shown-key.js';

/** A correction that an earlier attempt has stored lacks the fields of a write. */
export type Stored = Wire<'Memory'> & Partial<Wire<'StoredMemory'>>;

export function storeCorrection(
  client: ApiClient,
  supersedes: string,
  given: Wire<'MemoryDraft'>,
  ownKey: string | undefined,
): Promise<{ readonly stored: Stored; readonly older: Copy }> {
  const space = given.memory_space;
  const draftFor = ({ older }: Target): Wire<'MemoryDraft'> => {
    const isOfKey = shownKey(older) !== '';
    if (isOfKey && given.id !== undefined) throw idBesideKey();
    // The request's idempotency key keeps rivals out, so the id stands for that of the user.
    const needsId = ownKey !== undefined && !isOfKey && given.key === undefined;
    return { ...(needsId && { id: `correction-${digest(ownKey, 24)}` }), ...correctionOf(older, given) };
  };
  return correctPresentVersion(readsWith(client, space), supersedes, {
    draftFor(target) {
      const { id, content, tags = [], when, metadata } = draftFor(target);
      const time = when === undefined ? {} : { whenMs: Date.parse(when) };
      return { id, content, tags, ...time, metadata: metadata as NonNullable<Copy['metadata']> };
    },
    async write(target) {
      const { older, made } = target;
      // A node acknowledges the repetition of a put without storing it, also if its value has been forgotten.
      const idempotencyKey = given.key === undefined ? (target.idempotencyKey ?? ownKey) : ownKey;
      const stored = await (made ? client.get(made.id, space) : client.store(draftFor(target), { idempotencyKey }));
      return { stored, older };
    },
  }).catch(asCommandError);
}

/** Commands report the errors of the kernel. */
function asCommandError(error: unknown): never {
  if (!(error instanceof RuleError)) throw error;
  const { code, message, hint, details } = error;
  throw new EngramError(code as EngramError['code'], message, { hint, details });
}

/** Keys that the command gives replace those of the earlier memory one by one, and tags as a whole. */
function correctionOf(older: Copy, draft: Wire<'MemoryDraft'>): Wire<'MemoryDraft'> {
  const metadata = { ...inheritedMetadata(older.metadata), ...draft.metadata, [metadataKeys.supersedes]: older.id };
  return { ...draft, tags: draft.tags ?? inheritedTags(older.tags, metadataKeys.expiresAt in metadata), metadata };
}
