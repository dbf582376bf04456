/**
 * A replaced version leaves no record that could carry its idempotency mark to another store, where a retry would then undo later
 * writes. So the mark travels in a *receipt*: a forget of which a store keeps only the mark. A tombstone of the version itself would
 * empty the key on a replica that does not have its successor yet.
 */
import type { MemoryId } from '@engram/kernel';
import { isVersion } from './version-ids.js';

const suffix = ':receipt';

export const receiptOf = (version: MemoryId): MemoryId => (version + suffix) as MemoryId;

/** Undefined for an id that is no receipt. */
export function versionOfReceipt(id: MemoryId): MemoryId | undefined {
  const version = id.endsWith(suffix) ? id.slice(0, -suffix.length) : '';
  return isVersion(version) ? (version as MemoryId) : undefined;
}
