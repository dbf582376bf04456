/**
 * The rule of the command, the page and the tools: a correction replaces the present version of its memory, and only if its writer
 * has seen what that version says. The APIs accept any `supersedes`.
 */
// The page bundles this file, and has the client's error already.
import { EngramError } from '@engram/client';
import { shorten } from '@engram/kernel/internal/core';
import { metadataKeys } from '@engram/memory/internal/choices';
import { earlierVersionsOf, isPinOf } from './corrections.js';
import { withoutVersion } from './origins.js';
import { copyKey, textKey, type Copy } from './repeats/copies.js';
import { laterVersionsOf, versionsFollowedMax, type MemoryReads, type Search } from './repeats/search.js';
import { isMarked } from './repeats/marks.js';
import { type Statement } from './repeats/statements.js';

export interface Target {
  /** The version that the writer has seen. If that is gone, the present one. */
  readonly named: Copy;
  /** The version to supersede: the named one, or its latest repeat or pin. */
  readonly older: Copy;
  /** Set if this very correction is the present version. Then nothing is to be stored. */
  readonly made?: Copy;
  /** To send with the store. Absent for the version of a key, which the node checks by itself. */
  readonly idempotencyKey?: string;
}

export interface Correction<Result> {
  /** What the writer stores for a target, so that a retry can be told from a rival. */
  readonly draftFor: (target: Target) => Statement & { readonly id?: string | undefined };
  /** Is called again if a rival was faster. */
  readonly write: (target: Target) => Promise<Result>;
  /** A text as the writer may see it. @default as it is */
  readonly shown?: (content: string) => string;
}

/** The corrections of one version that can be stored and forgotten again within the day for which a node keeps their keys. */
const turnsMax = 100;

/**
 * All corrections of a version send the same idempotency key, so the primary stores only the first. The others read again, and find
 * it. If they do not, it was forgotten, and they compete for the next key.
 *
 * @throws EngramError `version_conflict` with the present `id` and `text` in its details, `memory_not_found`, or `unavailable`
 */
export async function correctPresentVersion<Result>(
  reads: MemoryReads,
  id: string,
  correction: Correction<Result>,
): Promise<Result> {
  for (let turn = 1; ; turn++) {
    const target = await targetOf(reads, id, correction);
    const { older } = target;
    // After its space was deleted, an id can be that of another memory.
    const claim = isOfKey(older.id) ? {} : { idempotencyKey: `supersede ${older.id} ${older.storedAtMs} ${turn}` };
    try {
      return await correction.write({ ...target, ...claim });
    } catch (error) {
      if (turn === turnsMax || !isTaken(error, correction.draftFor(target).id)) throw error;
    }
  }
}

async function targetOf({ get, search }: MemoryReads, id: string, correction: Correction<unknown>): Promise<Target> {
  const named = await get(id);
  const later = await laterVersions({ get, search: whole(search) }, id, named);
  const present = later.at(-1) ?? named;
  if (present === undefined)
    throw new EngramError('memory_not_found', `${id} was forgotten, or never stored; nothing was stored`, {
      hint: 'Take the id to supersede from a recall or a list of the same space.',
    });
  // The API can make memories supersede each other. Then none is present, and a correction is the way out.
  if (named && (later.length === 0 || earlierVersionsOf(named.metadata).includes(present.id)))
    return { named, older: named };
  const seen = { named: named ?? present, older: named ?? present };
  if (says(present, correction.draftFor(seen))) return { ...seen, made: present };
  if (named && later.length < versionsFollowedMax && areRestatements(named, later)) return { named, older: present };
  const text = shorten(correction.shown?.(present.content) ?? present.content, 300);
  throw new EngramError('version_conflict', `${id} was corrected already; nothing was stored`, {
    hint: `Its present version is ${present.id}: ${JSON.stringify(text)}. Supersede that id if you mean to replace it.`,
    details: { id: present.id, text },
  });
}

/** A put forgets the version that it replaces. */
async function laterVersions({ get, search }: MemoryReads, id: string, named: Copy | undefined): Promise<Copy[]> {
  if (!isOfKey(id)) return laterVersionsOf(search, named ?? { id, content: '', tags: [], whenMs: 0, storedAtMs: 0 });
  const value = named ? undefined : await get(withoutVersion(id));
  return value ? [value] : [];
}

const isOfKey = (id: string): boolean => withoutVersion(id) !== id;

/** A search that is partial and finds nothing does not show that there is no later version. */
function whole(search: Search): Search {
  return async (cue, limit) => {
    const found = await search(cue, limit);
    if (!found.partial || found.memories.length > 0) return found;
    throw new EngramError('unavailable', 'the versions of the memory cannot all be read now; nothing was stored', {
      hint: 'Try again in a moment.',
      retryable: true,
    });
  };
}

/** Whether only repeats and pins have followed. */
function areRestatements(named: Copy, later: readonly Copy[]): boolean {
  return later.every((newer, at) => {
    const older = later[at - 1] ?? named;
    return isPinOf(newer, older) || (isMarked(newer) && textKey(newer.content) === textKey(older.content));
  });
}

function says(stored: Copy, draft: ReturnType<Correction<unknown>['draftFor']>): boolean {
  const { id = stored.id, content, tags = [], whenMs = stored.whenMs, metadata = {} } = draft;
  const key = stored.metadata?.[metadataKeys.key];
  return (
    id === stored.id &&
    whenMs === stored.whenMs &&
    copyKey(stored) === copyKey({ content, metadata: { ...(key && { [metadataKeys.key]: key }), ...metadata } }) &&
    new Set(tags).size === stored.tags.length &&
    stored.tags.every((tag) => tags.includes(tag)) &&
    [metadataKeys.source, metadataKeys.expiresAt].every((name) => metadata[name] === stored.metadata?.[name])
  );
}

/** Whether another write has had the key or the version. Errors come from the client or from a node. */
function isTaken(error: unknown, ownId: string | undefined): boolean {
  const { code, details } = error as Partial<EngramError>;
  // Without an id, an equal correction that was forgotten counts as the first attempt of this one.
  if (code === 'id_forgotten') return ownId === undefined;
  return code === 'idempotency_conflict' || (code === 'version_conflict' && details?.['indeterminate'] !== true);
}
