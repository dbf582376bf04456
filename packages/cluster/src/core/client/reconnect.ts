/** When a client dials, and what it knows of an outage. None of this depends on how many calls wait. */
import type { Random } from '@engram/kernel';

/** The time between rounds, without its jitter, is a tenth of the outage within these bounds. */
const [roundMsMin, roundMsMax] = [30, 500];
/** Whoever waits for the cluster says so at least this often. */
export const remindMs = 1_000;
/** A loop that has stood still for this long, as in a frozen process, no longer knows that the outage lasts. */
const gapMsMax = 3_000;
const warnAfterMs = 10_000;
/** Enough for a call to meet the error of the outage, and too little for a second attempt. */
const atOnceMs = 10;

export interface Reach {
  /** `refused` means that only a person can remove the cause, such as a wrong key. */
  readonly state: 'served' | 'down' | 'refused';
  /** Whether a look-up or a connection attempt is under way. */
  readonly isDialing: boolean;
}

export type ReconnectEffect =
  { readonly kind: 'dial' | 'warn' } | { readonly kind: 'next-round'; readonly inMs: number };

/** Invariant: the loop runs for as long as an outage is known, so the client notices its end without a call. */
export class Reconnect {
  readonly #random: Random;
  /** Undefined while the loop does not run. */
  #roundAtMs: number | undefined;
  #wantedAtMs = -Infinity;
  #isWantedAnew = false;
  #outage: { sinceMs: number; hasWarned: boolean } | undefined;

  constructor(random: Random) {
    this.#random = random;
  }

  /** A call has failed, or still waits. Returns whether the caller must begin the loop with a round. */
  wanted(nowMs: number): boolean {
    this.#wantedAtMs = nowMs;
    this.#isWantedAnew = true;
    return this.#roundAtMs === undefined;
  }

  /** A node with a majority has responded. */
  served(): void {
    if (this.#outage) this.#isWantedAnew = false;
    this.#outage = undefined;
  }

  round({ state, isDialing }: Reach, nowMs: number): readonly ReconnectEffect[] {
    const [isWantedAnew, lastedMs] = [this.#isWantedAnew, this.#lastedMs(nowMs)];
    this.#isWantedAnew = false;
    // An idle client needs no link, so only a call can meet an outage.
    const isOutage = state === 'down' && (isWantedAnew || this.#outage !== undefined);
    this.#roundAtMs = isOutage || isWantedAnew ? nowMs : undefined;
    if (!isOutage) {
      this.#outage = undefined;
      return isWantedAnew ? [{ kind: 'dial' }, this.#next(0)] : [];
    }
    const outage = (this.#outage = { sinceMs: nowMs - lastedMs, hasWarned: this.#outage?.hasWarned ?? false });
    const next = this.#next(lastedMs);
    if (nowMs - this.#wantedAtMs > 1.5 * remindMs) {
      // An attempt keeps the process alive, so attempts that overlap would never let it exit.
      return isDialing ? [next] : [{ kind: 'dial' }, next];
    }
    const warns = !outage.hasWarned && lastedMs >= warnAfterMs;
    outage.hasWarned ||= warns;
    return [...(warns ? [{ kind: 'warn' } as const] : []), { kind: 'dial' }, next];
  }

  /**
   * What is left of a timeout that is counted from the start of the outage. Undefined in its first half, in which the outage
   * may still turn out to be a takeover, which has more time.
   */
  leftOf(timeoutMs: number, nowMs: number): number | undefined {
    const lastedMs = this.#lastedMs(nowMs);
    return lastedMs < timeoutMs / 2 ? undefined : Math.max(atOnceMs, timeoutMs - lastedMs);
  }

  #lastedMs(nowMs: number): number {
    return this.#outage && nowMs - this.#roundAtMs! < gapMsMax ? nowMs - this.#outage.sinceMs : 0;
  }

  /** All clients lose a node at the same moment. The jitter keeps them from dialing in step. */
  #next(lastedMs: number): ReconnectEffect {
    const pauseMs = Math.min(Math.max(roundMsMin, Math.round(lastedMs / 10)), roundMsMax);
    return { kind: 'next-round', inMs: pauseMs + this.#random.below(pauseMs >> 1) };
  }
}
