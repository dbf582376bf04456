import type { MemoryId, SpaceId } from '@engram/kernel';
import { TextMap } from '@engram/kernel/internal/text-map';
import type { LoggedOperation, MemoryDraft, Operation } from '@engram/memory';
import {
  correctedVersion,
  inGeneration,
  isLater,
  isVersion,
  keyOf,
  slotOf,
  slotOfKey,
  spaceOfOperation,
} from '@engram/memory/internal/node';
import type { WriteOptions } from '../engine/engine-types.js';

/** The format that came with keys. An earlier release would keep every version. */
export const keyedFormat = 5;

/** The version that an operation writes, if it is about a key. */
export function versionIn(operation: Operation): MemoryId | undefined {
  const id = operation.kind === 'forget' ? operation.id : 'memory' in operation ? operation.memory.id : undefined;
  return id !== undefined && isVersion(id) ? id : undefined;
}

export const writesKey = ({ operation }: { readonly operation: Operation | undefined }): boolean =>
  operation !== undefined && versionIn(operation) !== undefined;

export const hasKey = (draft: MemoryDraft): boolean =>
  keyOf(draft) !== undefined || correctedVersion(draft) !== undefined;

/** @throws EngramError `invalid_argument` unless the draft has a valid key, or corrects a version */
export function slotWrittenBy(draft: MemoryDraft): MemoryId {
  const corrected = correctedVersion(draft);
  return corrected ? slotOf(corrected) : slotOfKey(keyOf(draft));
}

/** Without an idempotency key, each attempt of a put makes a version, and a late one could replace that of another client. */
export const isRepeatable = (draft: MemoryDraft, { idempotencyKey, ifVersion }: WriteOptions): boolean =>
  (draft.id !== undefined && ifVersion === undefined) || idempotencyKey !== undefined;

/** Puts the forget that a version implies before its entry, so that readers keep the earlier version until they see the new one. */
export function withImpliedForgets(
  entries: readonly LoggedOperation[],
  latestVersion: (space: SpaceId, keyed: MemoryId) => MemoryId | undefined,
  onImplied: (forget: Operation, by: Operation) => void,
): readonly LoggedOperation[] {
  if (!entries.some(writesKey)) return entries;
  // The store gets the entries afterwards.
  const latest = new TextMap<string, MemoryId>();
  return entries.flatMap((entry) => {
    const { operation } = entry;
    const version = operation && versionIn(operation);
    if (!version) return entry;
    const [space, generation] = [spaceOfOperation(operation), operation.generation ?? 0];
    const name = `${space} ${generation} ${slotOf(version)}`;
    const id = latest.get(name) ?? latestVersion(space, version);
    if (!isLater(version, id)) return entry;
    latest.set(name, version);
    if (id === undefined) return entry;
    const forget = inGeneration<Operation>({ kind: 'forget', space, id, atMs: 0 }, generation);
    onImplied(forget, operation);
    return [{ ...entry, operation: forget }, entry];
  });
}
