/** Decides how long a write waits for a primary, instead of being refused while one takes over from another. */

/** Limits of the writes that wait at one node. Further ones get only the ordinary attempts. */
export interface HoldLimits {
  readonly writesMax: number;
  readonly bytesMax: number;
}

/** One write, from its first attempt to its answer. */
export interface Hold {
  /** Whether the write may wait `pauseMs` for another attempt. */
  allows(pauseMs: number): boolean;
  /** Must be called once. */
  end(outcome: 'written' | 'no-primary' | 'refused'): void;
}

/** A partition whose writes have waited in vain. */
interface Outage {
  readonly epoch: number | undefined;
  readonly sinceMs: number;
  readonly lastMs: number;
}

/** A held write asks at least this often, because a new primary waits for its lease after the map has named it. */
export const holdPauseMaxMs = 400;
/** The last attempt needs this share of the time limit for its answer. */
const lastAttemptShare = 0.1;
/** A shorter wait says nothing about the partition: a handover may take as long. */
const outageAfterMs = 2_000;
/** An outage is over when no write has failed for this long. */
const outageQuietMs = 10_000;
/** After this time writes get their full patience again, in case the primary is only slow. */
const outageMaxMs = 60_000;

/**
 * Writes that wait for a primary. The time that earlier writes of a partition have waited in vain counts against later ones, so
 * a partition that stays without a primary refuses at once.
 */
export class HeldWrites {
  readonly #nowMs: () => number;
  readonly #epochOf: (partition: number) => number | undefined;
  readonly #limits: HoldLimits;
  readonly #outages = new Map<number, Outage>();
  #writes = 0;
  #bytes = 0;

  constructor(
    nowMs: () => number,
    epochOf: (partition: number) => number | undefined,
    limits: HoldLimits = { writesMax: 4_096, bytesMax: 32 * 2 ** 20 },
  ) {
    this.#nowMs = nowMs;
    this.#epochOf = epochOf;
    this.#limits = limits;
  }

  /** For how long the writes of a partition have found no primary. 0 unless some have waited in vain. */
  outageMs(partition: number): number {
    const outage = this.#outageOf(partition);
    return outage ? this.#nowMs() - outage.sinceMs : 0;
  }

  /** A write of the partition has succeeded. */
  written(partition: number): void {
    if (this.#outages.size > 0) this.#outages.delete(partition);
  }

  /** @param bytesOf Only called for a write that has to wait. */
  begin(partition: number, budgetMs: number, bytesOf: () => number = () => 0, beganMs = this.#nowMs()): Hold {
    let heldBytes: number | undefined;
    return {
      allows: (pauseMs) => {
        const waitedMs = Math.max(this.#nowMs() - beganMs, this.outageMs(partition));
        if (waitedMs + pauseMs >= budgetMs * (1 - lastAttemptShare)) return false;
        heldBytes ??= this.#admit(bytesOf());
        return heldBytes !== undefined;
      },
      end: (outcome) => {
        if (heldBytes !== undefined) {
          this.#writes -= 1;
          this.#bytes -= heldBytes;
        }
        if (outcome === 'written') this.written(partition);
        else if (outcome === 'no-primary') this.#failed(partition, beganMs);
      },
    };
  }

  #admit(bytes: number): number | undefined {
    if (this.#writes >= this.#limits.writesMax || this.#bytes + bytes > this.#limits.bytesMax) return undefined;
    this.#writes += 1;
    this.#bytes += bytes;
    return bytes;
  }

  #failed(partition: number, beganMs: number): void {
    const lastMs = this.#nowMs();
    const sinceMs = Math.min(beganMs, this.#outageOf(partition)?.sinceMs ?? beganMs);
    if (lastMs - sinceMs >= outageAfterMs)
      this.#outages.set(partition, { epoch: this.#epochOf(partition), sinceMs, lastMs });
  }

  #outageOf(partition: number): Outage | undefined {
    const outage = this.#outages.get(partition);
    if (outage === undefined || outage.epoch !== this.#epochOf(partition)) return undefined;
    const nowMs = this.#nowMs();
    return nowMs - outage.lastMs < outageQuietMs && nowMs - outage.sinceMs < outageMaxMs ? outage : undefined;
  }
}
