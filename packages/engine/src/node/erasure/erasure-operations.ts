import { EngramError, type MemoryId, type NodeId, type SpaceId } from '@engram/kernel';
import type { MemoryFilter } from '@engram/memory';
import { checkFilter } from '@engram/memory/internal/core';
import type { Durability } from '../engine/engine-types.js';
import type { WritePace } from '../engine/write-pace.js';

/** One step of forgetting by the filters of a list. At least one of them must be given, and all apply together. */
export interface ForgetMatchingRequest extends MemoryFilter {
  /** Only memories that have this tag. */
  readonly tag?: string;
  /** Without it, the memories are only counted. @default false */
  readonly confirm?: boolean;
  /** `next` of the step before. */
  readonly cursor?: MemoryId;
}

/** What one step has found. */
export interface ForgottenStep {
  /** Number of memories that matched, and of the exchanges of chats that stored them. They are forgotten if the request confirmed it. */
  readonly matched: number;
  /** The cursor of the next step. Absent after the last one. */
  readonly next?: MemoryId;
  /**
   * Nodes that had not handed over their writes to the space when the step began. A memory that only such a node has was not seen,
   * and arrives later. A run is complete if none of its steps names a node.
   */
  readonly missingNodes: readonly NodeId[];
  /** Absent unless the request confirmed it. */
  readonly durability?: Durability;
}

/** How to delete a space. */
export interface DeleteSpaceRequest {
  /** Only says what would be deleted. @default false */
  readonly dryRun?: boolean;
  /**
   * That of a dry run. With it, a request that is repeated or arrives late spares a new space of the same name.
   * @default the present one
   */
  readonly generation?: number;
}

/** What a deletion has removed, or would remove. */
export interface DeletedSpace {
  /** Number of memories that the space had. 0 if it had been deleted already. */
  readonly memories: number;
  /** How often a space of this name had been deleted before. */
  readonly generation: number;
  /** Absent after a dry run. */
  readonly durability?: Durability;
}

/** Removes many memories at once. Both operations can be repeated. */
export interface ErasureOperations {
  /**
   * Counts or forgets the next memories of a space that match.
   *
   * @throws EngramError `invalid_argument` without a filter, `space_not_found`, and the errors of a write
   */
  forgetMatching(space: SpaceId, request: ForgetMatchingRequest, pace?: WritePace): Promise<ForgottenStep>;
  /**
   * Deletes a space with all that it has, and frees its name and ids. `default` is emptied.
   *
   * @throws EngramError `space_not_found` if it never existed, `precondition_failed` until the upgrade to format 2 is finalized, and
   *   the errors of a write
   */
  deleteSpace(space: SpaceId, request?: DeleteSpaceRequest): Promise<DeletedSpace>;
}

/** @throws EngramError `invalid_argument` for a filter that is invalid, or that would match every memory */
export function checkForgetFilter(request: ForgetMatchingRequest): void {
  const { tag, afterMs, beforeMs, metadata, match } = request;
  checkFilter(request);
  if (tag !== undefined && (typeof tag !== 'string' || tag === ''))
    throw new EngramError('invalid_argument', 'tag must be a text that is not empty.', { details: { field: 'tag' } });
  if ((tag ?? afterMs ?? beforeMs) !== undefined || Object.keys({ ...metadata, ...match }).length > 0) return;
  throw new EngramError('invalid_argument', 'Forgetting needs a filter: a tag, a time or metadata.', {
    hint: 'To forget everything in a space, delete the space.',
  });
}
