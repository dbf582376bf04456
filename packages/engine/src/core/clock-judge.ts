/** Both clocks of a machine at one moment, in milliseconds. */
export interface ClockReading {
  readonly wallMs: number;
  readonly monotonicMs: number;
}

/** The clock of another node. */
export interface ToldTime {
  /** Its wall clock minus the monotonic clock of this node. */
  readonly offsetMs: number;
  /** Whether that node has no doubt about it. */
  readonly isSteady: boolean;
}

/** The offsets that a comparison has found. */
interface Vote {
  readonly ownMs: number;
  readonly majorityMs: number | undefined;
  /** The latest of this clock and the steady ones. */
  readonly latestMs: number;
}

/** Clocks that differ by less than this agree. Expiry is not more exact than that anyway. */
const toleranceMs = 60_000;
/** A node that seems to have been stopped for longer may have started with a wrong clock. */
const usualStopMs = 7 * 86_400_000;

/**
 * Decides whether the wall clock may be believed. Expiry cannot be undone, so every doubt stops it, and time stamps err towards
 * later, which only delays it.
 *
 * It works on offsets, wall clock minus monotonic clock, which stay the same while a clock runs steadily. A jump looks the same
 * as a suspended machine, so a new offset is believed once it has lasted, or a node that has not jumped confirms it.
 */
export class ClockJudge {
  readonly #holdMs: number;
  /** The offset that was believed last. */
  #trustedMs: number;
  /** An offset that is believed if the clock does not go back before `untilMs`. */
  #candidate: { readonly offsetMs: number; readonly untilMs: number } | undefined;
  /** The last comparison with other nodes. It holds while this clock keeps its offset. */
  #vote: Vote | undefined;

  /** @param holdMs How long a jump stops expiry at most. */
  constructor(reading: ClockReading, holdMs: number) {
    this.#holdMs = holdMs;
    this.#trustedMs = offsetOf(reading);
  }

  /** Compares the clock at a start with the last time that an earlier process believed. */
  resume(reading: ClockReading, believedMs: number): void {
    const stoppedMs = reading.wallMs - believedMs;
    if (stoppedMs >= -toleranceMs && stoppedMs <= usualStopMs) return;
    this.#trustedMs = believedMs - reading.monotonicMs;
    // Shorter than after a jump: the node of agents runs only for a while, and time servers answer within minutes of a boot.
    this.#candidate = { offsetMs: offsetOf(reading), untilMs: reading.monotonicMs + this.#holdMs / 6 };
  }

  /** @param others Empty if no other node can tell its time. */
  compare(reading: ClockReading, others: readonly ToldTime[]): void {
    const ownMs = offsetOf(reading);
    const offsets = [ownMs, ...others.map(({ offsetMs }) => offsetMs)];
    const majorityMs = offsets.find((one) => 2 * offsets.filter((other) => agree(one, other)).length > offsets.length);
    const latestMs = Math.max(ownMs, ...others.flatMap(({ offsetMs, isSteady }) => (isSteady ? offsetMs : [])));
    this.#vote = { ownMs, majorityMs, latestMs };
    if (majorityMs !== undefined && others.some(({ offsetMs, isSteady }) => isSteady && agree(offsetMs, majorityMs)))
      this.#trustedMs = majorityMs;
  }

  /** The time for what is stored now: that of the majority, else the latest, and never before the time that was believed last. */
  stampMs(reading: ClockReading): number {
    const ownMs = offsetOf(reading);
    const vote = this.#voteOn(ownMs);
    const offsetMs = Math.max(vote?.majorityMs ?? vote?.latestMs ?? ownMs, this.#trustedMs);
    return agree(offsetMs, ownMs) ? reading.wallMs : Math.round(reading.monotonicMs + offsetMs);
  }

  /** Like `stampMs`, but without a jump ahead that is not believed yet. */
  believedMs(reading: ClockReading): number {
    const stampMs = this.stampMs(reading);
    const believedMs = Math.round(reading.monotonicMs + this.#trustedMs);
    return agree(stampMs, believedMs) ? stampMs : believedMs;
  }

  /** The time by which a node of a cluster hides memories. It leaves the time that was believed only for that of a majority. */
  comparedMs(reading: ClockReading): number {
    const hasMajority = this.#voteOn(offsetOf(reading))?.majorityMs !== undefined;
    return hasMajority ? this.stampMs(reading) : this.believedMs(reading);
  }

  /** What is wrong with the clock. Undefined if nothing is. */
  doubt(reading: ClockReading): string | undefined {
    const ownMs = offsetOf(reading);
    const disagreement = this.#disagreement(ownMs);
    if (disagreement !== undefined || agree(ownMs, this.#trustedMs)) return disagreement;
    return ownMs > this.#trustedMs
      ? `has jumped ${spanOf(ownMs - this.#trustedMs)} ahead, or the machine was asleep or off; expiry resumes automatically if the clock stays stable`
      : `has jumped ${spanOf(this.#trustedMs - ownMs)} back; expiry resumes automatically if the clock stays stable`;
  }

  /** The time up to which memories may expire. Undefined while none may. Must be called regularly: it follows a slow drift. */
  expiryMs(reading: ClockReading): number | undefined {
    const { wallMs, monotonicMs } = reading;
    const ownMs = offsetOf(reading);
    if (this.#disagreement(ownMs) !== undefined) return (this.#candidate = undefined);
    if (agree(ownMs, this.#trustedMs)) {
      [this.#trustedMs, this.#candidate] = [ownMs, undefined];
      return wallMs;
    }
    // A further jump ahead does not restart the wait, or a laptop that sleeps often would never expire anything.
    if (this.#candidate === undefined || ownMs < this.#candidate.offsetMs - toleranceMs) {
      const waitMs = Math.min(this.#holdMs, Math.abs(ownMs - this.#trustedMs));
      this.#candidate = { offsetMs: ownMs, untilMs: monotonicMs + waitMs };
    }
    if (monotonicMs < this.#candidate.untilMs) return undefined;
    [this.#trustedMs, this.#candidate] = [this.#candidate.offsetMs, undefined];
    return Math.min(wallMs, Math.round(monotonicMs + this.#trustedMs));
  }

  #disagreement(ownMs: number): string | undefined {
    const vote = this.#voteOn(ownMs);
    if (vote === undefined) return undefined;
    const { majorityMs } = vote;
    if (majorityMs === undefined) return 'has no majority among the nodes that respond; set the clocks';
    if (agree(majorityMs, ownMs)) return undefined;
    const side = ownMs > majorityMs ? 'ahead of' : 'behind';
    return `is ${spanOf(Math.abs(ownMs - majorityMs))} ${side} the majority of the nodes; set it`;
  }

  #voteOn(ownMs: number): Vote | undefined {
    return this.#vote && agree(this.#vote.ownMs, ownMs) ? this.#vote : undefined;
  }
}

/** Whether the wall clock has jumped between two readings. */
export function hasJumped(before: ClockReading, after: ClockReading): boolean {
  return !agree(offsetOf(before), offsetOf(after));
}

function offsetOf({ wallMs, monotonicMs }: ClockReading): number {
  return wallMs - monotonicMs;
}

function agree(oneMs: number, otherMs: number): boolean {
  return Math.abs(oneMs - otherMs) <= toleranceMs;
}

function spanOf(ms: number): string {
  const minutes = ms / 60_000;
  if (minutes < 120) return `${Math.round(minutes)} min`;
  return minutes < 48 * 60 ? `${Math.round(minutes / 60)} hours` : `${Math.round(minutes / 1_440)} days`;
}
