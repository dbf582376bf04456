import type { Lsn } from '../lsn.js';

const marksMax = 256;

/**
 * An approximate index from the entries of a partition to their log positions, in bounded memory. When it is full, it
 * drops every second mark. When the log shrinks, new marks get closer again.
 */
export class SparseLogIndex {
  #seqs: number[] = [];
  #lsns: Lsn[] = [];
  #stride = 1;
  #lastLsn = 0;
  /** A trim has removed the mark before `seq`. The entries from `seq` to the first mark may remain, from `lsn` on. */
  #unmarked: { readonly seq: number; readonly lsn: Lsn } | undefined;
  #marksNext = false;

  /** Marks the next entry regardless of the stride, so that a reader of later entries needs nothing before it. */
  markNext(): void {
    this.#marksNext = true;
  }

  /** Adds an entry. Both `seq` and `lsn` must increase. */
  add(seq: number, lsn: Lsn): void {
    this.#lastLsn = lsn;
    const last = this.#seqs.at(-1);
    if (last !== undefined && seq < last + this.#stride && !this.#marksNext) return;
    this.#marksNext = false;
    this.#seqs.push(seq);
    this.#lsns.push(lsn);
    if (this.#seqs.length <= marksMax) return;
    this.#seqs = this.#seqs.filter((_, i) => i % 2 === 0);
    this.#lsns = this.#lsns.filter((_, i) => i % 2 === 0);
    this.#stride *= 2;
  }

  /**
   * Returns a log position from which a reader reaches the entry at `seq`, or undefined if the log may not hold it.
   */
  floor(seq: number): Lsn | undefined {
    for (let i = this.#seqs.length - 1; i >= 0; i--) if (this.#seqs[i]! <= seq) return this.#lsns[i];
    return undefined;
  }

  /** Like `floor`, but also for an entry that the log may or may not hold. @internal */
  searchFrom(seq: number): Lsn | undefined {
    return this.floor(seq) ?? (this.#unmarked && this.#unmarked.seq <= seq ? this.#unmarked.lsn : undefined);
  }

  /** The oldest entry that the log is known to hold. */
  get firstSeq(): number | undefined {
    return this.#seqs[0];
  }

  /**
   * Returns a log position before which there is no entry from `seq` on, or undefined if the log holds none of them.
   */
  from(seq: number): Lsn | undefined {
    return this.searchFrom(seq) ?? this.#lsns[0];
  }

  /** Removes the entries after `seq`, because they diverged. */
  cut(seq: number): void {
    if (this.#unmarked && this.#unmarked.seq > seq) this.#unmarked = undefined;
    while (this.#seqs.length > 0 && this.#seqs.at(-1)! > seq) {
      this.#seqs.pop();
      this.#lsns.pop();
    }
  }

  /** Removes the entries before `first`, because retention removed them from the log. */
  trim(first: Lsn): void {
    if (this.#lastLsn < first) return this.clear();
    const removed = this.#lsns.findLastIndex((lsn) => lsn < first) + 1;
    const seq = removed > 0 ? this.#seqs[removed - 1]! + 1 : this.#unmarked?.seq;
    this.#seqs.splice(0, removed);
    this.#lsns.splice(0, removed);
    this.#unmarked = seq === undefined || this.#lsns[0] === first ? undefined : { seq, lsn: first };
    const span = (this.#seqs.at(-1) ?? 0) - (this.#seqs[0] ?? 0);
    while (this.#stride > 1 && span / this.#stride < marksMax / 4) this.#stride /= 2;
  }

  /** Makes the entry at `seq` the oldest one. A reader reaches it from `lsn`. */
  startAt(seq: number, lsn: Lsn): void {
    const passed = this.#seqs.findLastIndex((marked) => marked <= seq) + 1;
    this.#seqs.splice(0, passed, seq);
    this.#lsns.splice(0, passed, lsn);
  }

  clear(): void {
    this.#seqs = [];
    this.#lsns = [];
    this.#stride = 1;
    this.#unmarked = undefined;
  }
}
