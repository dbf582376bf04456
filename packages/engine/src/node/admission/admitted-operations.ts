/** Puts the queues of a node in front of its operations, whichever protocol calls them. */
import type { SpaceId } from '@engram/kernel';
import type { BatchResult, WriteOptions } from '../engine/index.js';
import { refusal } from '../engine/refusals.js';
import { retryAgeOf } from '../requests/retry-age.js';
import type { Caller, MemoryOperations, OperationsFor } from '../routing/operations.js';
import { failsForNow, notAdmitted, type LaneName, type RequestQueues, type Work } from './request-queues.js';

type Operation = Exclude<keyof MemoryOperations, 'session' | 'staleReason' | 'erasure'>;
type Given<Name extends Operation> = Parameters<NonNullable<MemoryOperations[Name]>>;
type Answer<Name extends Operation> = Promise<Awaited<ReturnType<NonNullable<MemoryOperations[Name]>>>>;

export interface AdmittedOptions {
  readonly queues: RequestQueues;
  /** Whether the calls come from other nodes. @default false */
  readonly areForwarded?: boolean;
  /** Awaited before a list, so that many of them let other work run. The engine does that for recalls. @default no waiting */
  readonly turn?: () => Promise<void>;
}

const forwardedLanes = { write: 'forwarded_write', read: 'forwarded_read', recall: 'forwarded_recall' } as const;

/** Policies, conflicts and erasure have no queue: they are rare, and an operator may need them to end an overload. */
export function admitted(operationsFor: OperationsFor, options: AdmittedOptions): OperationsFor {
  return (caller) => new AdmittedOperations(operationsFor(caller), caller, options);
}

class AdmittedOperations implements MemoryOperations {
  readonly #operations: MemoryOperations;
  readonly #caller: Caller;
  readonly #options: AdmittedOptions;
  #hasWritten = false;

  constructor(operations: MemoryOperations, caller: Caller, options: AdmittedOptions) {
    this.#operations = operations;
    this.#caller = caller;
    this.#options = options;
  }

  get session(): string | undefined {
    return this.#operations.session;
  }

  get staleReason(): string | undefined {
    return this.#operations.staleReason;
  }

  get erasure(): MemoryOperations['erasure'] {
    const { erasure } = this.#operations;
    return {
      forgetMatching: (space, request) => this.#afterDelayedWrites(space, () => erasure.forgetMatching(space, request)),
      deleteSpace: (space, request) => this.#afterDelayedWrites(space, () => erasure.deleteSpace(space, request)),
    };
  }

  store(...[draft, options]: Given<'store'>): Answer<'store'> {
    return this.#admit('write', draft.space, (ms) => this.#operations.store(draft, this.#writing(options, ms)));
  }

  /** A refusal is that of each item, because other parts of the same request may be stored. */
  storeBatch(...[drafts, options]: Given<'storeBatch'>): Answer<'storeBatch'> {
    const run = (ms: number): Answer<'storeBatch'> => this.#operations.storeBatch(drafts, this.#writing(options, ms));
    if (drafts.length === 0) return run(0);
    return this.#admit('write', drafts[0]!.space, run, drafts.length, areServed).catch((error: unknown) => {
      if (error !== notAdmitted) throw error;
      return drafts.map(() => refusal(error));
    });
  }

  forget(...[space, id, options]: Given<'forget'>): Answer<'forget'> {
    return this.#admit('write', space, () => this.#operations.forget(space, id, this.#writing(options, 0)));
  }

  get(...given: Given<'get'>): Answer<'get'> {
    return this.#admit('read', given[0], () => this.#operations.get(...given));
  }

  list(...given: Given<'list'>): Answer<'list'> {
    return this.#admit('read', given[0], () => this.#inTurn(() => this.#operations.list(...given)));
  }

  listSpaces(...given: Given<'listSpaces'>): Answer<'listSpaces'> {
    return this.#admit('read', '*', () => this.#inTurn(() => this.#operations.listSpaces(...given)));
  }

  space(...given: Given<'space'>): Answer<'space'> {
    return this.#admit('read', given[0], () => this.#operations.space(...given));
  }

  patterns(...given: Given<'patterns'>): Answer<'patterns'> {
    return this.#admit('read', given[0], () => this.#operations.patterns(...given));
  }

  recall(...[request]: Given<'recall'>): Answer<'recall'> {
    return this.#admit('recall', request.spaces[0] ?? '*', () => this.#operations.recall(request));
  }

  listConflicts(...given: Given<'listConflicts'>): ReturnType<MemoryOperations['listConflicts']> {
    return this.#operations.listConflicts(...given);
  }

  decideConflict(...given: Given<'decideConflict'>): Answer<'decideConflict'> {
    return this.#operations.decideConflict(...given);
  }

  setSpacePolicy(...given: Given<'setSpacePolicy'>): Answer<'setSpacePolicy'> {
    return this.#operations.setSpacePolicy(...given);
  }

  #admit<Result>(
    kind: keyof typeof forwardedLanes,
    space: string,
    run: Work<Result>['run'],
    items = 1,
    isServed?: Work<Result>['isServed'],
  ): Promise<Result> {
    // A request of several steps is completed once it has written, because a refusal says that nothing was changed.
    if (this.#hasWritten) return new Promise((resolve) => resolve(run(0)));
    const lane: LaneName = this.#options.areForwarded ? forwardedLanes[kind] : kind;
    return this.#options.queues.admit(lane, { space, items, caller: this.#caller, run, isServed });
  }

  /** Erasure must not overtake a store whose client has given up. */
  async #afterDelayedWrites<Result>(space: SpaceId, erase: () => Promise<Result>): Promise<Result> {
    const earlier = this.#options.queues.delayedWrites.of(space);
    if (earlier.length === 0) return erase();
    await Promise.allSettled(earlier);
    const caller = this.#caller;
    if (caller.isGone?.() || caller.signal?.aborted || caller.remainingMs() <= 0) throw notAdmitted;
    return erase();
  }

  /** A retry has grown older in the queue, and must still be refused if its space was deleted since its first attempt. */
  #writing(options: WriteOptions | undefined, waitedMs: number): WriteOptions | undefined {
    this.#hasWritten = true;
    const { queues, areForwarded } = this.#options;
    const ageMs = waitedMs > 0 ? retryAgeOf(this.#caller, !areForwarded) : undefined;
    if (ageMs === undefined) return options;
    const firstMs = queues.nowMs() - waitedMs - ageMs;
    return { ...options, retryAgeMs: () => queues.nowMs() - firstMs };
  }

  #inTurn<Result>(read: () => Result | Promise<Result>): Result | Promise<Result> {
    return this.#options.turn?.().then(read) ?? read();
  }
}

function areServed(results: readonly BatchResult[]): boolean {
  return !results.some((result) => result.outcome === 'refused' && failsForNow(result.error));
}
