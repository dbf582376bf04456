import { plusMs, type Instant, type NodeId } from '@engram/kernel';

/** The timeout of a suspicion: `minMs` after `confirmationsWanted` confirmations, `maxMs` without any. */
export interface SuspicionTerms {
  readonly minMs: number;
  readonly maxMs: number;
  readonly confirmationsWanted: number;
}

/**
 * Terms for a cluster of `members` (alive and suspect, including this node). The timeout grows with log10 of them,
 * so that the claim has time to reach the suspect, and the refutation to return. If the cluster is too small for the
 * confirmations, the minimum timeout applies at once.
 */
export function suspicionTerms(members: number, periodMs: number, mult: number, maxMult: number): SuspicionTerms {
  const minMs = mult * Math.max(1, Math.log10(Math.max(1, members))) * periodMs;
  const wanted = Math.max(0, mult - 2);
  // The suspect and the first accuser cannot confirm.
  return { minMs, maxMs: maxMult * minMs, confirmationsWanted: members - 2 < wanted ? 0 : wanted };
}

/** Lifeguard (Dadgar, Phillips, Currey: "Lifeguard: SWIM-ing with Situational Awareness", 2017), section IV-B. */
export function suspicionTimeoutMs(
  { minMs, maxMs, confirmationsWanted }: SuspicionTerms,
  confirmations: number,
): number {
  if (confirmationsWanted === 0) return minMs;
  const share = Math.log(confirmations + 1) / Math.log(confirmationsWanted + 1);
  return Math.max(minMs, maxMs - (maxMs - minMs) * share);
}

/** The suspicion of one member. Its timeout starts at the last moment at which the member might have answered. */
export class Suspicion {
  readonly #terms: SuspicionTerms;
  #since: Instant;
  /** The first accuser and those that confirmed. Their number is limited, so hostile accusers cost nothing. */
  readonly #accusers: Set<NodeId>;

  constructor(terms: SuspicionTerms, by: NodeId, since: Instant) {
    this.#terms = terms;
    this.#since = since;
    this.#accusers = new Set([by]);
  }

  /**
   * Returns true if the accuser is new and its confirmation was still wanted. The claim is then worth spreading
   * again.
   */
  confirm(by: NodeId): boolean {
    if (this.#accusers.has(by) || this.#accusers.size > this.#terms.confirmationsWanted) return false;
    this.#accusers.add(by);
    return true;
  }

  get confirmations(): number {
    return this.#accusers.size - 1;
  }

  /** Extends the timeout by a time in which this node could not receive a refutation. */
  postpone(ms: number): void {
    this.#since = plusMs(this.#since, ms);
  }

  get deadline(): Instant {
    return plusMs(this.#since, suspicionTimeoutMs(this.#terms, this.confirmations));
  }
}
