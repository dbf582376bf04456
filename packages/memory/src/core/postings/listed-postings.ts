import { ListKernels } from './list-kernels.js';
import type { MemoryTable } from '../table/memory-table.js';

/** The end of a chain. Entries are numbered from 1. */
export const noEntry = 0;

/**
 * Shares are summed as whole numbers of this many steps, rounded up. All terms of a cue have less than nine shares of 1, so
 * 255 occurrences of each fit into 31 bits.
 */
const shareSteps = 2 ** 19;

/** The least room for ordinals and for entries. */
const roomMin = 2 ** 16;

/**
 * The posting lists of one cue, one after the other. The entries of each memory form a chain from the last to the first, so
 * its counts can be found although the lists are not sorted. That takes one pass without branches, and nothing has to be
 * cleared afterwards.
 */
export class ListedPostings {
  /** The number of the next entry. */
  end = 1;
  /**
   * By entry: `postings`; `previous`, the entry before it of the same memory; `sums`, share · count over the chain that begins
   * with it; and `lists`, the number of its list. By ordinal: `lastEntries`, its last entry plus `base`.
   */
  columns: ListKernels;
  /** Whatever earlier cues have left in `lastEntries` is at most this. */
  #base = 0;
  readonly #baseMax: number;
  readonly #usesWebAssembly: boolean;

  /** A test can pass a low `baseMax`, so that few cues use up the numbers. */
  constructor(baseMax = 2 ** 30, usesWebAssembly = true) {
    this.#baseMax = baseMax;
    this.#usesWebAssembly = usesWebAssembly;
    this.columns = new ListKernels(roomMin, roomMin, usesWebAssembly);
  }

  /** Drops all entries, and makes room for so many of this table. */
  begin({ ordinalsEnd }: MemoryTable, entries: number): void {
    const { lastEntries, postings } = this.columns;
    this.#base += this.end;
    this.end = 1;
    if (ordinalsEnd > lastEntries.length || entries >= postings.length) {
      const room = (needed: number, { length }: ArrayLike<number>): number => Math.max(2 * needed, length);
      this.columns = new ListKernels(room(ordinalsEnd, lastEntries), room(entries, postings), this.#usesWebAssembly);
      this.#base = 0;
    } else if (this.#base > this.#baseMax) {
      lastEntries.fill(0);
      this.#base = 0;
    }
  }

  /** The term has no column. */
  add(table: MemoryTable, term: number, list: number, share: number): void {
    const first = this.end;
    const weight = Math.ceil(share * shareSteps);
    table.postings.eachRun(term, (run, from, to) => {
      this.columns.link(run, from, to, this.end, this.#base, weight);
      this.end += to - from;
    });
    this.columns.lists.fill(list, first, this.end);
  }

  /** `noEntry` for a memory that is in no list. */
  lastOf(ordinal: number): number {
    return Math.max(noEntry, this.columns.lastEntries[ordinal]! - this.#base);
  }

  /**
   * Finds the entries whose chain may have a sum of `least`, among at most `runMax`. Writes them to `columns.chosen`, and
   * returns their number.
   */
  choose(from: number, to: number, least: number): number {
    return this.columns.choose(from, to, Math.floor(Math.max(0, Math.min(least * shareSteps, 2 ** 31 - 1))));
  }
}
