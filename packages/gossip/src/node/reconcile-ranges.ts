import { checkOptions } from '@engram/kernel/internal/core';
import { signalOf, unlessAborted } from '@engram/kernel/internal/node';
import {
  walkRanges,
  type ListRecords,
  type RangeAnswer,
  type RangeRequest,
  type Reconciled,
} from '../core/sorted-ranges.js';

/** The local store and the way to the peer. `reconcileRanges` makes one call at a time, and stops at the first failure. */
export interface RangeExchange {
  /** Lists the local records. */
  readonly list: ListRecords;
  /** Returns what `answerRange` returns at the peer. Called in the same tick as the `list` that the request describes. */
  ask(request: RangeRequest): Promise<RangeAnswer>;
  /** Gives the peer records that it lacks, and tombstones of records that it still has. At most 32 keys. */
  send(keys: readonly string[]): Promise<void> | void;
  /**
   * Fetches records that are missing here or have another content, and merges them. At most 128 keys. If the result of
   * a merge is new to the peer, pass it on, or let the peer reconcile in turn.
   */
  take(keys: readonly string[]): Promise<void> | void;
}

/**
 * Walks through all keys once, and moves the records that differ. Both stores may be written meanwhile; such a write
 * may be left to the next walk.
 *
 * @param options The signal ends the wait for the present call of `exchange`, and no further one is made.
 * @throws what a call of `exchange` throws, the reason of the signal, or EngramError `invalid_argument` for a missing answer, or one that would never let the walk end
 */
export async function reconcileRanges(
  exchange: RangeExchange,
  options: { readonly signal?: AbortSignal | undefined } = {},
): Promise<Reconciled> {
  checkOptions('reconcileRanges', options, { signal: true });
  const signal = signalOf(options);
  const walk = walkRanges((after, limit) => exchange.list(after, limit));
  let next = walk.next();
  while (!next.done) {
    const step = next.value;
    const call = step.kind === 'ask' ? exchange.ask(step.request) : exchange[step.kind](step.keys);
    const result = await unlessAborted<RangeAnswer | void>(Promise.resolve(call), signal);
    signal?.throwIfAborted();
    next = walk.next(result);
  }
  return next.value;
}
