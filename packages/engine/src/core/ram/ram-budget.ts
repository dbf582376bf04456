/** Decides from readings of the RAM what a node still takes, and what it gives up to stay alive. */
import { backoffMs } from '@engram/kernel/internal/timing';

/** What limits a process. `configured` is the limit that its operator has named. */
export type RamLimitKind = 'configured' | 'cgroup' | 'physical' | 'data_rlimit' | 'address_rlimit' | 'heap';

/** One limit, and what counts against it. */
export interface RamReading {
  readonly kind: RamLimitKind;
  readonly limitBytes: number;
  readonly usedBytes: number;
}

/**
 * `low`: the node warns and gets no further replicas. A node that lacks an index is at least `low`, and refuses stores in that space.
 * `full`: it refuses all stores.
 */
export type RamLevel = 'ok' | 'low' | 'full';

/** The state of a node at one moment. */
export interface RamObservation {
  /** At least one. */
  readonly readings: readonly RamReading[];
  /** A measure of what the store holds. Unlike the readings, it falls at once when memories are forgotten. */
  readonly dataBytes: number;
  /** Number of spaces whose recall index was dropped. */
  readonly unindexed: number;
  readonly nowMs: number;
}

/** `collect`: collect the garbage, and observe again. The others concern recall indexes of about that size. */
export type RamStep =
  { readonly kind: 'none' | 'collect' } | { readonly kind: 'drop' | 'rebuild'; readonly bytes: number };

/** Shares of a limit. What lies above `full` is for requests, exports and the next start. */
export const ramShares = { low: 0.7, full: 0.8, rebuildUpTo: 0.85, drop: 0.9, dropAlways: 0.96 } as const;
/** A level ends this far below its beginning. */
const hysteresis = 0.05;
/** Growth below this share is worth neither another collection nor another drop. */
const growthMin = 0.02;
/** The share of its data that a full node must forget to take stores again. */
const forgottenMin = 0.05;
const pauseMs = { first: 2_000, longest: 600_000 } as const;

export const shareOf = ({ usedBytes, limitBytes }: RamReading): number => usedBytes / limitBytes;

export function tightestOf(readings: readonly RamReading[]): RamReading {
  return readings.reduce((tightest, reading) => (shareOf(reading) > shareOf(tightest) ? reading : tightest));
}

/** Whether a node with these readings after a collection can become full before the next one. */
export function isNearlyFull(readings: readonly RamReading[]): boolean {
  return shareOf(tightestOf(readings)) >= ramShares.full - growthMin;
}

/**
 * Readings show growth at once, but allocators keep what is freed and use it again. So the readings decide when a node
 * stops, and its own accounts decide when it may go on: it takes as much as it has forgotten, and rebuilds as much as it
 * has dropped. If the freed RAM was not reusable after all, the readings rise and stop it again.
 */
export class RamBudget {
  #level: RamLevel = 'ok';
  /** The data at which the node became full. Undefined once the readings have come down. */
  #dataBytesWhenFull: number | undefined;
  /** The most data since the readings were last below `low`. Its RAM stays with the process when it is forgotten. */
  #dataBytesMost = 0;
  /** The lowest share since the last collection. Undefined directly after it. */
  #shareCollected: number | undefined = 0;
  #shareDropped = 0;
  /** The room for indexes if all that was dropped is reusable. */
  #roomDropped = -Infinity;
  /** Rebuilds in a row that did not last. Undefined before the first drop. */
  #failedRebuilds: number | undefined;
  #rebuildAtMs = -Infinity;
  #hasRebuilt = false;

  get level(): RamLevel {
    return this.#level;
  }

  observe(observation: RamObservation): RamStep {
    const { readings, unindexed, nowMs } = observation;
    const tightest = tightestOf(readings);
    const share = shareOf(tightest);
    this.#shareCollected = Math.min(this.#shareCollected ?? share, share);
    if (share >= this.#collectsFrom() && share >= this.#shareCollected + growthMin) {
      this.#shareCollected = undefined;
      return { kind: 'collect' };
    }
    if (share < ramShares.rebuildUpTo) this.#shareDropped = 0;
    const dropsFrom = Math.min(Math.max(ramShares.drop, this.#shareDropped + growthMin), ramShares.dropAlways);
    const mustDrop = share >= dropsFrom;
    this.#level = this.#nextLevel(share, observation, mustDrop);
    if (mustDrop) {
      this.#shareDropped = share;
      this.#roomDropped = roomOf(readings);
      return { kind: 'drop', bytes: (share - ramShares.full) * tightest.limitBytes };
    }
    if (unindexed === 0 || nowMs < this.#rebuildAtMs) return { kind: 'none' };
    // How much of an index lies in the heap is unknown, so the heap only has to have some room.
    if (readings.some((reading) => reading.kind === 'heap' && shareOf(reading) >= ramShares.full))
      return { kind: 'none' };
    const bytes = Math.max(roomOf(readings), this.#roomDropped);
    return bytes > 0 ? { kind: 'rebuild', bytes } : { kind: 'none' };
  }

  /** Indexes of this size were dropped. The garbage must be collected before the next observation. */
  dropped(bytes: number, nowMs: number): void {
    this.#roomDropped += bytes;
    this.#shareCollected = undefined;
    // Each rebuild that does not last doubles the pause before the next.
    if (this.#failedRebuilds === undefined || nowMs > this.#rebuildAtMs + pauseMs.longest) this.#failedRebuilds = 0;
    else if (this.#hasRebuilt) this.#failedRebuilds += 1;
    this.#hasRebuilt = false;
    this.#rebuildAtMs = nowMs + backoffMs(this.#failedRebuilds, pauseMs.first, pauseMs.longest);
  }

  /** The rebuild of an index of this size begins. */
  rebuilding(bytes: number): void {
    this.#roomDropped -= bytes;
    this.#hasRebuilt = true;
  }

  /** Garbage must not be the reason for a worse level, and must not pile up near the limit. */
  #collectsFrom(): number {
    if (this.#level === 'ok') return ramShares.low;
    return this.#dataBytesWhenFull === undefined ? ramShares.full : ramShares.rebuildUpTo;
  }

  #nextLevel(share: number, { dataBytes, unindexed }: RamObservation, isOverLimit: boolean): RamLevel {
    this.#dataBytesMost = share < ramShares.low ? dataBytes : Math.max(this.#dataBytesMost, dataBytes);
    if (isOverLimit) {
      this.#dataBytesWhenFull = Math.max(this.#dataBytesWhenFull ?? 0, dataBytes);
      return 'full';
    }
    if (share < ramShares.full - hysteresis) this.#dataBytesWhenFull = undefined;
    else if (share >= ramShares.full) this.#dataBytesWhenFull ??= this.#dataBytesMost;
    const allowed = this.#level === 'full' ? 1 - forgottenMin : 1;
    if (dataBytes >= allowed * (this.#dataBytesWhenFull ?? Infinity)) return 'full';
    if (unindexed > 0) return 'low';
    return share >= ramShares.low - (this.#level === 'ok' ? 0 : hysteresis) ? 'low' : 'ok';
  }
}

function roomOf(readings: readonly RamReading[]): number {
  const outsideHeap = readings.filter(({ kind }) => kind !== 'heap');
  return Math.min(...outsideHeap.map(({ limitBytes, usedBytes }) => ramShares.rebuildUpTo * limitBytes - usedBytes));
}
