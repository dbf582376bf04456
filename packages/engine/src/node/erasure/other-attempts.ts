/**
 * A request has two ids: one that is derived with the node's vector, before `namedRequestFormat`, and one without. Nodes that do not
 * know of each other's attempts may store it under both.
 */
import type { MemoryId, SpaceId } from '@engram/kernel';
import type { Operation } from '@engram/memory';
import { inGeneration } from '@engram/memory/internal/node';
import type { CompleteStore } from '@engram/memory/internal/store';
import { otherAttemptOf } from '../engine/request-id.js';
import type { ReviewedOperation } from '../engine/review.js';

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

/**
 * What replaces a provisional or diverged store whose retry the primary has under the id without the vector. That id never yields, so
 * two primaries cannot remove both. Nor does the later attempt, whose id the client has.
 */
export function retriedWrite(operation: Operation, store: CompleteStore): ReviewedOperation | undefined {
  if (operation.kind !== 'store') return undefined;
  const other = otherAttemptOf(operation);
  if (other === undefined || other.hasVector) return undefined;
  const { memory, generation = 0 } = operation;
  const { space, storedAtMs } = memory;
  const retry = store.lookup(space, other.id);
  if (retry.kind !== 'memory' || retry.memory.storedAtMs <= storedAtMs) return undefined;
  if (generation !== store.generationOf(space) || store.lookup(space, memory.id).kind !== 'absent') return undefined;
  // A tombstone does not take back a dimension that the diverged vector has fixed.
  if (memory.embedding?.length !== store.space(space)?.dimension) return undefined;
  const id = store.versionTombstones.idOf(memory);
  return {
    operation: inGeneration<Operation>({ kind: 'store', memory: retry.memory }, generation),
    also: inGeneration<Operation>({ kind: 'forget', space, id, atMs: storedAtMs }, generation),
  };
}
