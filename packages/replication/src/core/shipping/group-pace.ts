import { msBetween, plusMs, type Instant } from '@engram/kernel';

/** Fewer entries than this are no crowd, and are never delayed. */
const crowdEntries = 4;
/** A group of this size gains little from growing. */
const fullEntries = 64;
const fullBytes = 256 * 1024;
/** Up to this share of its time at work, a node does not pause. From the second one on, it pauses in full. */
const [busyFrom, busyTo] = [0.4, 0.7];
/** A full pause, as a multiple of the time that appends take. */
const pauseFactor = 2;
const pauseMsMax = 10;
/** Timers cannot wait for less. */
const pauseMsMin = 0.5;

/**
 * Adaptive group commit. Each append to the log costs a sync, a message to and from each peer, and the wake-ups of all of them. A
 * node that is short of CPU time therefore pauses after an append, so that the next one takes more entries. The pause shrinks
 * when it leaves the node idle. A node with time to spare never pauses, however slow its disk is.
 */
export class GroupPace {
  #beganAt: Instant | undefined;
  /** A moving average, so that one slow sync does not cause a long pause. */
  #appendMs = 0;
  #pausesUntil: Instant | undefined;

  /** When the entries that wait may be appended. Undefined if the log does not pause. */
  get pausesUntil(): Instant | undefined {
    return this.#pausesUntil;
  }

  began(now: Instant): void {
    this.#beganAt = now;
  }

  /**
   * @param entries Those of the append, and those that have arrived during it.
   * @param busy The share of its time that the node has been at work lately.
   */
  ended(entries: number, busy: number, now: Instant): void {
    const tookMs = Math.min(pauseMsMax, msBetween(this.#beganAt ?? now, now));
    this.#appendMs += (tookMs - this.#appendMs) / 8;
    const need = Math.min(1, (busy - busyFrom) / (busyTo - busyFrom));
    const pauseMs = need * Math.min(pauseMsMax, pauseFactor * this.#appendMs);
    const pauses = entries >= crowdEntries && entries < 2 * fullEntries && pauseMs >= pauseMsMin;
    this.#pausesUntil = pauses ? plusMs(now, pauseMs) : undefined;
  }

  /** Whether what waits for the log may be appended now. */
  allows({ entries, bytes }: { readonly entries: number; readonly bytes: number }, now: Instant): boolean {
    if (this.#pausesUntil === undefined) return true;
    if (now < this.#pausesUntil && entries < fullEntries && bytes < fullBytes) return false;
    this.#pausesUntil = undefined;
    return true;
  }
}
