import type { Random } from '@engram/kernel';
import { backoffMs } from '@engram/kernel/internal/timing';

const retryMsMin = 100;
const retryMsMax = 10_000;
/** Each hand-over costs two records, so a handler that fails everywhere must not cause one at every attempt. */
const failuresPerClaim = 5;
const doubtfulReturnsMax = 2;
/** Time for a replica that has just returned to catch up and claim. */
const headStartMs = 1_000;

/**
 * What one consumer knows about the attempts at the entry behind its cursor. It decides who claims the cursor first: a consumer
 * that has finished the entry, then one that has not tried it, and last one that has failed at it.
 */
export class EntryAttempts {
  /** The `savedAt` of the cursor. Any move of the cursor, even back to the same position, makes this knowledge void. */
  readonly savedAt: number;
  /** The position of the entry, if the handler has finished it. */
  finished: number | undefined;
  /** Why the handler has last failed. */
  failure: string | undefined;
  failures = 0;
  /** How often the handler has returned after its signal had aborted, so that it may or may not have done its work. */
  doubtfulReturns = 0;
  /** The claims of other consumers that have ended while this entry was waiting. */
  fruitlessClaims = 0;

  constructor(savedAt: number) {
    this.savedAt = savedAt;
  }

  /** Whether another replica should try now. */
  get hasFailedEnough(): boolean {
    return this.failures % failuresPerClaim === 0;
  }

  /** A handler that blocks loses its claim in every attempt. Without an abort, its next return is certain. */
  get mayAbort(): boolean {
    return this.doubtfulReturns < doubtfulReturnsMax;
  }

  get retryMs(): number {
    return backoffMs(this.failures - 1, retryMsMin, retryMsMax);
  }

  /** How long to leave a free cursor to the others. */
  claimDelayMs(random: Random): number {
    if (this.finished !== undefined || this.doubtfulReturns > 0) return 0;
    // Without jitter, the replica that is nearest to the primary would win every time.
    if (this.failures > 0) return this.retryMs * (0.5 + random.float() / 2);
    // One such claim is an ordinary failover. After two, the entry itself costs the claims, and has probably been finished.
    return this.fruitlessClaims >= 2 ? headStartMs : 0;
  }
}
