import { lengthsOf } from '../ranking/bm25.js';
import type { CommonWords } from './common-words.js';
import type { CueDates } from '../ranking/date-match.js';
import type { Bar } from '../ranking/late-matches.js';
import { noEntry, type ListedPostings } from './listed-postings.js';
import type { MemoryTable } from '../table/memory-table.js';
import type { ResolvedRecallTuning } from '../options.js';
import { countIn, ordinalIn } from './postings.js';
import type { Lengths } from './range-estimates.js';
import { noRange, rangeClasses, RangeOrder } from './range-order.js';

/** A term of the cue that has a posting list. */
export interface ListedTerm {
  readonly share: number;
  /** 0 for a word of the cue itself. A related word counts once, however often it occurs. */
  readonly relatedWeight: number;
  /** As in `CueWord`. */
  readonly floor: number;
  /** Its entries end where those of the term before it begin. */
  readonly firstEntry: number;
}

/** A bound is calculated in another order than its match, which changes it by far less than this factor. */
const roundingMargin = 1 + 1e-9;

/** So many entries get their bounds together. The best of them raise the bar for the next. */
const batchMax = 1_024;

/**
 * Finds the memories in the posting lists of a cue that match it well (MaxScore: Turtle & Flood 1995). The lists of the
 * heaviest words come first, and a memory is judged in the first list that has it. In the long lists of light words, the bar
 * is then so high that the sum of an entry rules out most memories, without a look at their lengths.
 */
export class ListSearch {
  readonly #lengths: Lengths;
  readonly #timeWeight: number;
  readonly #listed: ListedPostings;
  readonly #terms: readonly ListedTerm[];
  readonly #common: CommonWords;
  readonly #dates: CueDates;

  constructor(
    table: MemoryTable,
    tuning: ResolvedRecallTuning,
    listed: ListedPostings,
    terms: readonly ListedTerm[],
    common: CommonWords,
    dates: CueDates,
  ) {
    this.#lengths = lengthsOf(table, tuning);
    this.#timeWeight = dates.ranges.length === 0 ? 0 : tuning.timeWeight;
    this.#listed = listed;
    this.#terms = terms;
    this.#common = common;
    this.#dates = dates;
  }

  /** Visits every memory of the lists that can reach the bar, some more than once. `visit` may raise the bar. */
  search(bar: Bar, visit: (ordinal: number) => void): void {
    const terms = this.#terms;
    const onceMost = 1 / (1 + this.#lengths.least);
    const othersMost = this.#common.most + this.#timeWeight;
    /** By term: what it and all later ones can add to a match. */
    const restMost = terms.map(({ share, relatedWeight }) => (relatedWeight === 0 ? share : share * onceMost));
    for (let at = terms.length - 2; at >= 0; at--) restMost[at]! += restMost[at + 1]!;
    let end = this.#listed.end;
    for (let at = 0; at < terms.length; at++) {
      const { firstEntry } = terms[at]!;
      for (let from = firstEntry; from < end; from += batchMax) {
        const needed = bar.least / roundingMargin - othersMost;
        if (restMost[at]! < needed) return;
        const count = this.#listed.choose(from, Math.min(end, from + batchMax), needed / onceMost);
        if (count === 0) continue;
        this.#findBounds(count);
        this.#visitBest(count, bar, visit);
      }
      end = firstEntry;
    }
  }

  /** Each loop reads one column, so that the processor fetches many of its rows at the same time. */
  #findBounds(count: number): void {
    const { postings, previous, lists, chosen } = this.#listed.columns;
    const { ordinals, lengths, bounds } = batch;
    const { words, least, perWord } = this.#lengths;
    const terms = this.#terms;
    for (let at = 0; at < count; at++) {
      const ordinal = ordinalIn(postings[chosen[at]!]!);
      ordinals[at] = ordinal;
      lengths[at] = least + perWord * words[ordinal]!;
    }
    for (let at = 0; at < count; at++) {
      let bound = 0;
      for (let entry = chosen[at]!; entry !== noEntry; entry = previous[entry]!) {
        const { share, relatedWeight, floor } = terms[lists[entry]!]!;
        const occurrences = relatedWeight === 0 ? countIn(postings[entry]!) : 1;
        const weight = occurrences / (occurrences + lengths[at]!);
        bound += share * (weight < floor ? floor : weight);
      }
      bounds[at] = bound;
    }
    this.#common.addBounds(count, ordinals, lengths, bounds);
    if (this.#timeWeight === 0) return;
    for (let at = 0; at < count; at++) bounds[at]! += this.#timeWeight * this.#dates.fit(ordinals[at]!);
  }

  /** From the highest bounds down, so that few are read in vain. */
  #visitBest(count: number, bar: Bar, visit: (ordinal: number) => void): void {
    const { ordinals, bounds, order } = batch;
    const needed = bar.least / roundingMargin;
    let kept = 0;
    let most = 0;
    for (let at = 0; at < count; at++) {
      if (bounds[at]! < needed) continue;
      if (bounds[at]! > most) most = bounds[at]!;
      ordinals[kept] = ordinals[at]!;
      bounds[kept++] = bounds[at]!;
    }
    const mayReach = (at: number): boolean => bar.prior(ordinals[at]!) * bounds[at]! * roundingMargin >= bar.least;
    if (kept < sortedFrom) {
      for (let at = 0; at < kept; at++) if (mayReach(at)) visit(ordinals[at]!);
      return;
    }
    order.sort(bounds.subarray(0, kept), most);
    for (let ofClass = 0, isLast = false; ofClass < rangeClasses && !isLast; ofClass++) {
      for (let at = order.first[ofClass]!; at !== noRange; at = order.next[at]!) {
        if (bounds[at]! * roundingMargin < bar.least) isLast = true;
        else if (mayReach(at)) visit(ordinals[at]!);
      }
    }
  }
}

/** Fewer are read in less time than it takes to sort them. */
const sortedFrom = 16;

/** All recalls share it. */
const batch = {
  ordinals: new Uint32Array(batchMax),
  /** The length factors of the memories. */
  lengths: new Float64Array(batchMax),
  bounds: new Float64Array(batchMax),
  order: new RangeOrder(),
};
