import { msBetween, type Instant, type NodeId } from '@engram/kernel';
import type { ReplicationEffect } from '@engram/replication/core';
import type { Outbox } from './outbox.js';

/** A node that sends invalid messages does so repeatedly. It is reported at most this often. */
const reportedEveryMs = 60_000;
/** Maximum number of such nodes that are reported within that time. */
const reportedMax = 16;

/** Counts and reports impossible claims of other nodes. */
export class RefusedClaims {
  readonly #reported = new Map<NodeId, Instant>();
  readonly #outbox: Outbox;
  #count = 0;

  constructor(outbox: Outbox) {
    this.#outbox = outbox;
  }

  /** How many claims were refused. */
  get count(): number {
    return this.#count;
  }

  /** Another node sent something impossible: it is broken, runs another version, or lies. Its message had no effect. */
  add(from: NodeId, reason: string, now: Instant): void {
    this.#count += 1;
    for (const [node, at] of this.#reported) if (msBetween(at, now) >= reportedEveryMs) this.#reported.delete(node);
    if (this.#reported.has(from) || this.#reported.size >= reportedMax) return;
    this.#reported.set(from, now);
    this.#outbox.report('warn', 'a message of another node was refused', { from, reason });
  }
}

/** What replication has found implausible, in the words of a report. */
export function describeClaim(claim: Extract<ReplicationEffect, { kind: 'implausible-claim' }>): string {
  return claim.what === 'partition'
    ? `partition ${claim.partition}, where there are ${claim.known}`
    : `${claim.what} ${claim.claimed} of partition ${claim.partition}, after ${claim.known}`;
}
