import type { Lsn } from '../lsn.js';
import type { Position } from './epoch-history.js';

/**
 * Entries `from` to `to` of `epoch` that are in this node's log but not in the primary's: the end of an epoch that
 * was not shipped before the epoch ended. They are not deleted before the primary has them again.
 */
export interface DivergedRange {
  readonly epoch: number;
  readonly from: number;
  readonly to: number;
  /**
   * The original position of the first entry. It differs from `{epoch, from}` if an earlier primary reappended the
   * entries.
   */
  readonly original: Position;
  /** A log position before which there is none of these entries. */
  readonly lsn: Lsn;
  /** Set if the first entry that diverged with these had been committed, so a disk has gone back in time. @internal */
  readonly wasCommitted?: true;
}

/** The entries that wait to be offered to the primary, in a few ranges. */
export class DivergedEntries {
  #ranges: readonly DivergedRange[];

  constructor(ranges: readonly DivergedRange[] = []) {
    this.#ranges = ranges;
  }

  get ranges(): readonly DivergedRange[] {
    return this.#ranges;
  }

  get entries(): number {
    return this.#ranges.reduce((sum, { from, to }) => sum + to - from + 1, 0);
  }

  /** The log position from which a reader finds all of them; undefined if there are none. */
  get lsn(): Lsn | undefined {
    return this.#ranges.length === 0 ? undefined : (Math.min(...this.#ranges.map(({ lsn }) => lsn)) as Lsn);
  }

  add(ranges: readonly DivergedRange[]): void {
    this.#ranges = [...this.#ranges, ...ranges];
  }

  /** Returns the original position of the entry at this position in the log, or undefined if it has not diverged. */
  originalOf(position: Position): Position | undefined {
    const range = this.rangeOf(position);
    return range && { epoch: range.original.epoch, seq: range.original.seq + position.seq - range.from };
  }

  /** @internal */
  rangeOf({ epoch, seq }: Position): DivergedRange | undefined {
    return this.#ranges.find((one) => one.epoch === epoch && one.from <= seq && seq <= one.to);
  }

  has(original: Position): boolean {
    return this.#ranges.some((one) => covers(one, original));
  }

  /** The primary has the entry again. Returns true if it had diverged. */
  remove(original: Position): boolean {
    if (!this.has(original)) return false;
    this.removeAll(original.epoch, original.seq, original.seq);
    return true;
  }

  /** The primary has all of these entries again. Their number may be enormous, so the method works on ranges. */
  removeAll(epoch: number, first: number, last: number): void {
    this.#ranges = this.#ranges.flatMap((range) => {
      const { from, to, original } = range;
      if (original.epoch !== epoch || original.seq > last || original.seq + to - from < first) return [range];
      const before = { ...range, to: from + first - 1 - original.seq };
      const after = { ...range, from: from + last + 1 - original.seq, original: { epoch, seq: last + 1 } };
      return [before, after].filter((rest) => rest.from <= rest.to);
    });
  }
}

function covers(range: DivergedRange, { epoch, seq }: Position): boolean {
  return (
    range.original.epoch === epoch && range.original.seq <= seq && seq <= range.original.seq + range.to - range.from
  );
}

/** Entries `from` to `to` of `epoch` were reappended. They are in the log again from `at` on. */
export interface ReappendedRange {
  readonly epoch: number;
  readonly from: number;
  readonly to: number;
  readonly at: number;
}

/**
 * Maximum number of ranges. Beyond it the oldest one is forgotten. If its entries are offered again, they are
 * reappended twice, which is harmless because operations are idempotent.
 */
export const reappendedRangesMax = 1_024;

/**
 * The diverged entries that the log contains again at a new position. They prevent an entry from being reappended
 * twice.
 */
export class ReappendedEntries {
  #runs: readonly ReappendedRange[];

  constructor(runs: readonly ReappendedRange[] = []) {
    this.#runs = runs;
  }

  get runs(): readonly ReappendedRange[] {
    return this.#runs;
  }

  has(original: Position): boolean {
    return this.seqOf(original) !== undefined;
  }

  /** Where the log has the entry again. */
  seqOf({ epoch, seq }: Position): number | undefined {
    const run = this.#runs.find((one) => one.epoch === epoch && one.from <= seq && seq <= one.to);
    return run && run.at + seq - run.from;
  }

  originalAt(seq: number): Position | undefined {
    const run = this.#runs.find(({ at, from, to }) => at <= seq && seq <= at + to - from);
    return run && { epoch: run.epoch, seq: run.from + seq - run.at };
  }

  /**
   * Returns the last position up to which the log is like at `seq`: all entries belong to the same range, or none was
   * reappended.
   */
  lastLike(seq: number): number {
    const run = this.#runs.find(({ at, from, to }) => at <= seq && seq <= at + to - from);
    if (run) return run.at + run.to - run.from;
    return this.#runs.reduce((last, { at }) => (at > seq ? Math.min(last, at - 1) : last), Infinity);
  }

  add(original: Position, at: number): void {
    const last = this.#runs.at(-1);
    const continues =
      last?.epoch === original.epoch && last.to + 1 === original.seq && last.at + last.to - last.from + 1 === at;
    this.#runs = continues
      ? [...this.#runs.slice(0, -1), { ...last, to: original.seq }]
      : [...this.#runs, { epoch: original.epoch, from: original.seq, to: original.seq, at }];
    if (this.#runs.length > reappendedRangesMax) this.#runs = this.#runs.slice(-reappendedRangesMax);
  }

  /** Forgets the entries after `seq`. */
  cut(seq: number): void {
    this.#runs = this.#runs
      .filter(({ at }) => at <= seq)
      .map((run) => ({ ...run, to: Math.min(run.to, run.from + seq - run.at) }));
  }

  replace(runs: readonly ReappendedRange[]): void {
    this.#runs = runs;
  }
}
