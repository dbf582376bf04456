/**
 * A request has two ids: one that is derived with the node's vector, before `namedRequestFormat`, and one without. Nodes that do not
 * know of each other's attempts may store it under both.
 */
import type { MemoryId, SpaceId } from '@engram/kernel';
import type { CompleteStore } from '@engram/memory/internal/store';
import { otherAttemptOf } from '../engine/request-id.js';

/** The ids to forget along with a memory. They are derived from its text, so they cannot be found afterwards. */
export function otherIdsOf(
  store: Pick<CompleteStore, 'idempotencyMarkOf' | 'lookup'>,
  space: SpaceId,
  id: MemoryId,
  isProvisional = false,
): MemoryId[] {
  const idempotency = store.idempotencyMarkOf(space, id);
  if (idempotency === undefined) return [];
  const found = store.lookup(space, id);
  const other = found.kind === 'memory' && otherAttemptOf({ kind: 'store', memory: found.memory, idempotency });
  if (!other) return [];
  // An attempt under an id with the vector that arrives later is recognized by `erasedWrite`.
  return !other.hasVector || isProvisional || store.lookup(space, other.id).kind === 'memory' ? [other.id] : [];
}
