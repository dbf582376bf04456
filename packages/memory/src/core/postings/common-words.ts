import { lengthFactor, lengthsOf } from '../ranking/bm25.js';
import { rangeSize, type CountColumn } from './count-column.js';
import type { CueDates } from '../ranking/date-match.js';
import { grown } from '../growable.js';
import type { Bar } from '../ranking/late-matches.js';
import type { MemoryTable } from '../table/memory-table.js';
import type { ResolvedRecallTuning } from '../options.js';
import { estimateRanges, type WeighedCounts } from './range-estimates.js';
import { noRange, rangeClasses, RangeOrder } from './range-order.js';

/** A term of the cue that has a column. */
export interface CommonTerm extends WeighedCounts {
  readonly column: CountColumn;
}

/**
 * Finds the memories that match a cue well by its common words alone (Turtle & Flood 1995; with bounds for ranges: Ding &
 * Suel 2011).
 *
 * - A search skips a range of memories if an upper bound for their match is below the worst of the best found so far.
 *   The first bound is an estimate of the best match in the range, a little too high (`range-estimates.ts`). A date in
 *   the cue raises each bound by as much as it can raise a match.
 * - If all texts are equal, so are all matches, and the ids decide. That takes a bound that can equal a match. The
 *   second one, from the `CountColumn`, is only used if many matches seem equal. It is calculated like a match, with the same operations in the same order, from
 *   weights that are at least as high. Rounding never reverses an order, so no match is above it.
 */
export class CommonWords {
  readonly #table: MemoryTable;
  readonly #tuning: ResolvedRecallTuning;
  readonly #dates: CueDates;
  /** In the order in which a match adds them. */
  readonly #terms: readonly CommonTerm[];
  /** They add no more than this to any match. */
  readonly most: number;
  #rangeBounds: Float64Array | undefined;
  #tieBounds: Float64Array | undefined;
  #closeCalls = 0;

  constructor(table: MemoryTable, tuning: ResolvedRecallTuning, terms: readonly CommonTerm[], dates: CueDates) {
    this.#table = table;
    this.#tuning = tuning;
    this.#dates = dates;
    this.#terms = terms;
    this.most = terms.reduce((sum, { share }) => sum + share, 0);
  }

  /** Adds to each of `count` bounds what the common words can add to the match of that memory. */
  addBounds(count: number, ordinals: Uint32Array, lengths: Float64Array, to: Float64Array): void {
    for (const { counts, share } of this.#terms) {
      for (let at = 0; at < count; at++) {
        const occurrences = ordinals[at]! < counts.length ? counts[ordinals[at]!]! : 0;
        to[at]! += (share * occurrences) / (occurrences + lengths[at]!);
      }
    }
  }

  /** Visits every memory whose common words can reach the bar. `visit` may raise the bar. */
  search(bar: Bar, visit: (ordinal: number) => void): void {
    const timeMax = this.#dates.ranges.length === 0 ? 0 : this.#tuning.timeWeight;
    // Common words have small shares, so memories with a rare word are often out of reach.
    if (this.#terms.length === 0 || this.most + timeMax < bar.least) return;
    const rangeBounds = (this.#rangeBounds ??= this.#findBounds());
    const { first, next } = order;
    const ties = new Ties(this.#table);
    // The best memories are probably in the ranges with the highest bounds. They raise the bar for all others.
    for (let ofClass = 0, isLast = false; ofClass < rangeClasses && !isLast; ofClass++) {
      for (let range = first[ofClass]!; range !== noRange; range = next[range]!) {
        if (rangeBounds[range]! + timeMax < bar.least) {
          isLast = true;
          continue;
        }
        if (this.#tieBounds !== undefined) {
          const most = this.#tieBounds[range]! + timeMax;
          if (most < bar.least || (most === bar.least && ties.areLost(range, bar))) continue;
        } else if (rangeBounds[range]! + timeMax < bar.least * closeCall && ++this.#closeCalls === closeCallsMax) {
          this.#tieBounds = this.#findTieBounds();
        }
        this.#searchRange(range, timeMax, bar, visit);
      }
    }
  }

  #searchRange(range: number, timeMax: number, bar: Bar, visit: (ordinal: number) => void): void {
    const from = range * rangeSize;
    const to = Math.min(from + rangeSize, this.#table.ordinalsEnd);
    this.#findBoundsIn(from, to);
    for (let ordinal = from; ordinal < to; ordinal++) {
      const bound = bounds[ordinal - from]!;
      if (bound === 0 || bound + timeMax < bar.least) continue;
      if (bar.prior(ordinal) * (bound + this.#tuning.timeWeight * this.#dates.fit(ordinal)) < bar.least) continue;
      visit(ordinal);
    }
  }

  /** Finds an upper bound for each range, and puts the ranges in `order`. */
  #findBounds(): Float64Array {
    const rangesEnd = Math.ceil(this.#table.ordinalsEnd / rangeSize);
    allRangeBounds = grown(allRangeBounds, rangesEnd);
    const rangeBounds = allRangeBounds.subarray(0, rangesEnd);
    for (let words = 0; words < factors.length; words++) factors[words] = this.#lengthFactor(words);
    if (!estimateRanges(this.#terms, lengthsOf(this.#table, this.#tuning), rangeBounds))
      rangeBounds.set((this.#tieBounds = this.#findTieBounds()));
    order.sort(rangeBounds, this.most);
    return rangeBounds;
  }

  /** The bounds that the columns have for each range. */
  #findTieBounds(): Float64Array {
    const rangesEnd = Math.ceil(this.#table.ordinalsEnd / rangeSize);
    allTieBounds = grown(allTieBounds, rangesEnd);
    const tieBounds = allTieBounds.subarray(0, rangesEnd).fill(0);
    for (const term of this.#terms) addTieBounds(term, tieBounds);
    return tieBounds;
  }

  /** Finds a bound for each memory of a range: the match itself, unless the memory has words that are related. */
  #findBoundsIn(from: number, to: number): void {
    for (let i = 0; i < to - from; i++) {
      const words = this.#table.wordCount(from + i);
      lengths[i] = words < factors.length ? factors[words]! : this.#lengthFactor(words);
      bounds[i] = 0;
    }
    for (const { counts, share } of this.#terms) {
      if (from >= counts.length) continue;
      // Dividing 0 is faster than asking for it.
      for (let i = 0; i < to - from; i++) bounds[i]! += share * (counts[from + i]! / (counts[from + i]! + lengths[i]!));
    }
  }

  #lengthFactor(words: number): number {
    return lengthFactor(this.#tuning, words, this.#table.wordCountMean);
  }
}

/** Decides by ids whether the memories of a range lose against an equal match. */
class Ties {
  readonly #table: MemoryTable;
  #before: number | undefined;
  /** The ordinals that were last found to lose. */
  #lostFrom = 0;
  #lostEnd = 0;

  constructor(table: MemoryTable) {
    this.#table = table;
  }

  areLost(range: number, { before }: Bar): boolean {
    if (before === undefined) return false;
    const from = range * rangeSize;
    if (before !== this.#before) this.#before = before;
    else if (from >= this.#lostFrom && from < this.#lostEnd) return true;
    this.#lostFrom = from;
    this.#lostEnd = this.#table.firstIds.endOfLater(from, before);
    return this.#lostEnd > from;
  }
}

function addTieBounds({ column: { most, words }, share }: CommonTerm, to: Float64Array): void {
  let before = -1;
  let weight = 0;
  for (let range = Math.min(to.length, most.length) - 1; range >= 0; range--) {
    const count = most[range]!;
    // Where matches are equal, most ranges have the bound of the one before.
    const both = (count << 8) | words[range]!;
    if (both !== before) weight = share * (count / (count + factors[words[range]!]!));
    before = both;
    to[range]! += weight;
  }
}

/** An estimate that is above the bar by less than this factor probably belongs to a match that equals it. */
const closeCall = 1.0001;
/** After this many, the bounds of the columns are worth their time. */
const closeCallsMax = 8;

/** The length factors of all memories with fewer words than this has entries. */
const factors = new Float64Array(256);
/** By range, for the cue of the current recall. */
let allRangeBounds = new Float64Array(64);
let allTieBounds = new Float64Array(64);
const order = new RangeOrder();
/** For the memories of one range. */
const bounds = new Float64Array(rangeSize);
const lengths = new Float64Array(rangeSize);
