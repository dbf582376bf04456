import { EngramError, type SpaceId } from '@engram/kernel';
import type { MemoryStore, Operation } from '@engram/memory';
import { deletionOperation, inGeneration } from '@engram/memory/internal/node';
import type { CommitLog } from '../engine/commit-log.js';
import type { AckLevel, Durability } from '../engine/engine-types.js';
import { idLock, policyLock, type KeyLocks } from '../engine/key-locks.js';
import type { PendingWrites } from '../engine/pending-writes.js';
import { lastingLevel } from '../engine/policy-level.js';
import { checkNotProvisional } from '../engine/provisional-primary.js';
import { indeterminate, isIndeterminate, spaceNotFound } from '../engine/refusals.js';
import { newWrite, writeOf, type Write } from '../engine/store-planner.js';
import { atOnce, type WritePace } from '../engine/write-pace.js';
import { newIntent } from './deletion-intent.js';
import {
  checkForgetFilter,
  type DeletedSpace,
  type DeleteSpaceRequest,
  type ErasureOperations,
  type ForgetMatchingRequest,
  type ForgottenStep,
} from './erasure-operations.js';
import { nextMatching } from './matching.js';
import { otherIdsOf } from './other-attempts.js';
import { isCountedElsewhere } from './quoting-exchanges.js';
import type { UnfinishedDeletions } from './unfinished-deletions.js';

export interface ErasureParts {
  readonly store: Pick<
    MemoryStore,
    | 'deletedSpaces'
    | 'generationOf'
    | 'held'
    | 'idempotencyMarkOf'
    | 'integrity'
    | 'latestVersion'
    | 'list'
    | 'lookup'
    | 'space'
    | 'versionTombstones'
  >;
  readonly locks: KeyLocks;
  readonly waitingStores: PendingWrites;
  readonly unfinished: UnfinishedDeletions;
  readonly commitLog: () => CommitLog;
  readonly partitionOf: (space: SpaceId) => number;
  /** @throws EngramError while this node takes no writes */
  readonly checkOpen: () => void;
  /** Whether lists of the space leave out writes that may have been acknowledged, as they do after a failover. */
  readonly hasDoubts: (space: SpaceId) => boolean;
  /** Whether they leave out memories that only this node has forgotten, provisionally. */
  readonly hasWaitingForgets: (space: SpaceId) => boolean;
  /** Whether an unconfirmed put has replaced another one. No list has the earlier of them, which may still be shown. */
  readonly hidesReplacedPuts: (space: SpaceId) => boolean;
  /** As readers count them. */
  readonly countMemories: (space: SpaceId) => number;
  /** The level of an ordinary write to a space. */
  readonly levelOf: (space: SpaceId) => AckLevel;
  /** Resolves when the writes have reached the level. Without any, when all earlier ones of the partition have. */
  readonly commit: (space: SpaceId, writes: readonly Write[], level: AckLevel, pace?: WritePace) => Promise<Durability>;
  readonly wallClockMs: () => number;
}

/** The format that came with the deletion of spaces. */
export const deletionFormat = 2;
/** Memories that one step forgets. All replicas apply them in one turn. */
const stepMax = 100;

/** Deletes spaces and forgets by filter, on the node that may write the space. */
export class Erasure implements ErasureOperations {
  readonly #parts: ErasureParts;

  constructor(parts: ErasureParts) {
    this.#parts = parts;
  }

  async forgetMatching(space: SpaceId, request: ForgetMatchingRequest, pace?: WritePace): Promise<ForgottenStep> {
    const { confirm, cursor: _, ...filter } = request;
    checkForgetFilter(filter);
    this.#checkWritable(space);
    if (confirm === true) {
      // A store that still waits for a lock or the disk is in no list, and its client may have given up long ago.
      await Promise.allSettled(this.#parts.waitingStores.of(space));
      await this.#parts.commit(space, [], 'local');
    }
    return this.#step(space, request, stepMax, pace);
  }

  async #step(space: SpaceId, request: ForgetMatchingRequest, limit: number, pace?: WritePace): Promise<ForgottenStep> {
    const { store, commit, commitLog, levelOf, wallClockMs } = this.#parts;
    const { confirm, cursor, ...filter } = request;
    this.#checkWritable(space);
    if (this.#parts.hasDoubts(space)) throw inDoubt(space);
    if (store.space(space) === undefined) throw spaceNotFound(space);
    const range = { ...filter, ...(cursor !== undefined && { after: cursor }) };
    const { ids, next } = nextMatching(store, space, { ...range, limit });
    const forgotten = new Set(ids.flatMap((id) => [...otherIdsOf(store, space, id), id]));
    const counted = [...forgotten].filter(
      (id) =>
        ids.includes(id) ||
        (confirm === true ? store.lookup(space, id).kind === 'memory' : !isCountedElsewhere(store, space, id, range)),
    );
    const step = { matched: counted.length, ...(next !== undefined && { next }), missingNodes: [] };
    if (confirm !== true) return step;
    const level = this.#parts.hidesReplacedPuts(space) ? lastingLevel(commitLog(), levelOf(space)) : levelOf(space);
    const atMs = wallClockMs();
    if (level !== 'local' && this.#parts.hasWaitingForgets(space)) throw inDoubt(space);
    const writes = [...forgotten].map((id) => newWrite(store, { kind: 'forget', space, id, atMs }, [idLock(id)]));
    const locks = writes.flatMap((write) => write.locks);
    const pending = this.#parts.locks.firstHeld(locks);
    // That may be the decision of a conflict, which copies a match to an id that this scan has not seen.
    // The next scan comes before the puts that wait too, and is shorter, because several busy keys may never be free at once.
    if (pending) return pending.then(() => this.#step(space, request, Math.ceil(limit / 2), pace));
    // A step that is repeated finds nothing, but must still wait for the replicas to have the first attempt.
    return { ...step, durability: await this.#locked(locks, () => commit(space, writes, level, pace)) };
  }

  async deleteSpace(space: SpaceId, request: DeleteSpaceRequest = {}): Promise<DeletedSpace> {
    const { store, commitLog, unfinished } = this.#parts;
    return this.#locked([policyLock(space)], async () => {
      this.#checkWritable(space);
      checkFormat(commitLog(), 'Deleting a space', deletionFormat);
      checkNotProvisional(commitLog(), this.#parts.partitionOf(space), space);
      const [summary, earlier] = [store.space(space), store.deletedSpaces.get(space)];
      if (summary === undefined && earlier === undefined) throw spaceNotFound(space);
      const present = earlier?.generation ?? 0;
      // A space that is gone here is deleted once more: a node that is away may have written to it since.
      const { dryRun, generation = present } = request;
      if (generation > present) throw unknownGeneration(space, generation);
      const memories = (): number => (generation === present ? this.#parts.countMemories(space) : 0);
      if (dryRun === true) return { memories: memories(), generation };
      const unchanged: Operation = earlier
        ? deletionOperation(space, earlier)
        : { kind: 'set-space-policy', space, policy: summary!.policy };
      // The log of the partition may lack a deletion that this store has, so it is appended again.
      if (generation < present) return { memories: 0, generation, durability: await this.#append(space, unchanged) };
      // An intent that reaches no quorum in time may still do so later. So a primary that may be cut off first tries an entry that
      // changes nothing.
      if (commitLog().isReplicated && !unfinished.has(space))
        await this.#append(space, unchanged).catch(nothingDeleted);
      return { memories: memories(), generation, durability: await this.#delete(space, generation + 1) };
    });
  }

  async #delete(space: SpaceId, generation: number): Promise<Durability> {
    const { store, commitLog, unfinished, wallClockMs } = this.#parts;
    let hasBegun = false;
    try {
      if (commitLog().isReplicated) {
        await this.#append(space, inGeneration(newIntent(store, space, wallClockMs()), generation - 1));
        hasBegun = true;
      }
      const durability = await this.#append(space, deletionOperation(space, { generation, atMs: wallClockMs() }));
      unfinished.remove(space);
      return durability;
    } catch (error) {
      if (!(error instanceof EngramError) || !(hasBegun || isIndeterminate(error))) throw error;
      if (commitLog().isReplicated) unfinished.add(space);
      throw indeterminate(error, 'The space may be deleted all the same. Repeat the request to be sure.');
    }
  }

  /** Whatever the level of the space is: a lower one could lose the deletion, and a higher one refuse it. */
  #append(space: SpaceId, operation: Operation): Promise<Durability> {
    const { commit, commitLog } = this.#parts;
    return commit(space, [writeOf(space, operation, [])], commitLog().isReplicated ? 'quorum' : 'local', atOnce);
  }

  #checkWritable(space: SpaceId): void {
    const { checkOpen, commitLog, partitionOf } = this.#parts;
    checkOpen();
    commitLog().checkWritable(partitionOf(space));
  }

  async #locked<Result>(claims: readonly string[], work: () => Promise<Result>): Promise<Result> {
    const { locks } = this.#parts;
    for (let pending = locks.firstHeld(claims); pending; pending = locks.firstHeld(claims)) await pending;
    const release = locks.acquire(claims);
    try {
      return await work();
    } finally {
      release();
    }
  }
}

/** @param what Begins the sentence. */
export function notFinalized(what: string, format = deletionFormat): EngramError {
  return new EngramError(
    'precondition_failed',
    `${what} needs format ${format}, and the upgrade to it is not finalized.`,
    {
      hint: 'Run `engram upgrade finalize` once every node is upgraded. No node can be rolled back afterwards.',
      details: { neededFormat: format },
    },
  );
}

/** @throws EngramError `precondition_failed`, or `unavailable`, which is retried, just after a founding or an upgrade */
export function checkFormat(log: Pick<CommitLog, 'map' | 'mayWrite'>, what: string, format: number): void {
  if (log.mayWrite?.(format) === true) return;
  if ((log.map?.()?.format?.number ?? 1) < format) throw notFinalized(what, format);
  throw new EngramError(
    'unavailable',
    `${what} needs format ${format}, which this node has yet to record on its disk.`,
    {
      hint: 'Nothing was changed. Try again in a moment. If the error persists, the log of the node has the reason.',
      details: { retryAfterMs: 50 },
    },
  );
}

function inDoubt(space: SpaceId): EngramError {
  return new EngramError(
    'unavailable',
    `The latest writes to space ${space} are not known to have reached a quorum yet.`,
    {
      hint: 'The filter could miss them, so nothing was changed. Try again in a moment.',
      details: { space, retryAfterMs: 200 },
    },
  );
}

function unknownGeneration(space: SpaceId, generation: number): EngramError {
  return new EngramError('precondition_failed', `Space ${space} has no generation ${generation}.`, {
    hint: 'Send the one that a dry run returns.',
    details: { space, field: 'generation' },
  });
}

function nothingDeleted(error: unknown): never {
  if (!isIndeterminate(error)) throw error;
  const { indeterminate: _, ...details } = error.details;
  const hint = 'Nothing was deleted. Try again once most replicas of the space can be reached.';
  throw new EngramError(error.code, error.message, { hint, details, cause: error });
}
