import type { Position } from '@engram/memory';

/**
 * Follows the log of one partition from the state that a backup has read up to the position where the backup ends. The
 * entries may come from several nodes, because the primary can change. A gap shows that the state must be read again.
 */
export class LogTail {
  readonly until: Position;
  #at: Position;
  #hasGap = false;
  #hasEnded: boolean;

  constructor(after: Position, until: Position) {
    this.#at = after;
    this.until = until;
    this.#hasEnded = until.seq === 0 || isSame(after, until);
  }

  /** The last entry so far. */
  get at(): Position {
    return this.#at;
  }

  get isComplete(): boolean {
    return this.#hasEnded && !this.#hasGap;
  }

  /** An entry is missing in the log of the present primary. */
  get hasGap(): boolean {
    return this.#hasGap;
  }

  /** Returns whether the backup needs the entry. */
  add({ epoch, seq }: Position): boolean {
    if (this.#hasEnded || this.#hasGap) return false;
    if (epoch < this.#at.epoch || (epoch === this.#at.epoch && seq <= this.#at.seq)) return false;
    if (seq > this.#at.seq + 1) {
      this.#hasGap = true;
      return false;
    }
    // A new primary begins an epoch. What its log does not have of the epochs before was never acknowledged by a majority.
    if (epoch > this.until.epoch) {
      this.#hasEnded = true;
      return false;
    }
    this.#at = { epoch, seq };
    this.#hasEnded = isSame(this.#at, this.until);
    return true;
  }
}

function isSame(a: Position, b: Position): boolean {
  return a.epoch === b.epoch && a.seq === b.seq;
}
