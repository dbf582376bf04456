import { lengthFactor } from './bm25.js';
import { rangeSize, type CountColumn } from './count-column.js';
import { bitOf, type CueWord } from './cue-words.js';
import type { CueDates } from './date-match.js';
import type { Evidence } from './evidence.js';
import { grown } from './growable.js';
import type { Bar, LateMatches } from './late-matches.js';
import type { MemoryTable } from './memory-table.js';
import type { ResolvedRecallTuning } from './options.js';
import { ordinalIn, packPosting } from './postings.js';
import { estimateRanges } from './range-estimates.js';
import { noRange, rangeClasses, RangeOrder } from './range-order.js';

/**
 * Whether different counts of a word always differ in weight by more than rounding, which the bounds of a
 * `CountColumn` require. True for any useful tuning.
 */
export function canBound({ k1, b }: ResolvedRecallTuning): boolean {
  return k1 >= 0.01 && b <= 0.99;
}

/**
 * The memories that match a cue only by common words (Turtle & Flood 1995; with bounds for ranges: Ding & Suel 2011). One
 * that also has a rare word of the cue is always read.
 *
 * - A search skips a range of memories if an upper bound for their match is below the worst of the best found so far.
 *   The first bound is an estimate of the best match in the range, a little too high (`range-estimates.ts`). A date in
 *   the cue raises each bound by as much as it can raise a match.
 * - If all texts are equal, so are all matches, and the ids decide. That takes a bound that can equal a match. The
 *   second one, from the `CountColumn`, is only used if many matches seem equal. It is calculated like a match, with the same operations in the same order, from
 *   weights that are at least as high. Rounding never reverses an order, so no match is above it.
 */
export class CommonWords implements LateMatches {
  readonly #table: MemoryTable;
  readonly #tuning: ResolvedRecallTuning;
  readonly #dates: CueDates;
  readonly #evidence: Evidence;
  /** Those of all words, in their order. */
  readonly #sources: readonly Source[];
  /** No match is above this. */
  readonly #most: number;
  #isSearchable: boolean;
  #rangeBounds: Float64Array | undefined;
  #tieBounds: Float64Array | undefined;
  #closeCalls = 0;

  /** If `words` is empty, `postingsOf` returns all postings, and there is nothing left to search or read. */
  constructor(
    table: MemoryTable,
    tuning: ResolvedRecallTuning,
    words: readonly CueWord[],
    dates: CueDates,
    evidence: Evidence,
  ) {
    this.#table = table;
    this.#tuning = tuning;
    this.#dates = dates;
    this.#evidence = evidence;
    this.#sources = words.flatMap((word, at) => sourcesOf(table, word, at));
    this.#isSearchable = this.#sources.length > 0;
    this.#most = this.#sources.reduce((sum, { share }) => sum + share, 0);
    if (this.#isSearchable) this.#admitOthers(words);
  }

  /** The postings to read at first. For a common term, only those of memories that also have a rare one. */
  postingsOf(term: number): Uint32Array {
    const { postings } = this.#table;
    const column = this.#sources.length === 0 ? undefined : postings.column(term);
    if (column === undefined) return postings.of(term);
    const { count: lastRow, ordinals } = this.#evidence;
    const { counts } = column;
    const into = (selected = grown(selected, lastRow));
    let next = 0;
    // Each is written and only some are kept, because the processor cannot foresee which.
    for (let row = 1; row <= lastRow; row++) {
      const ordinal = ordinals[row]!;
      const count = ordinal < counts.length ? counts[ordinal]! : 0;
      into[next] = packPosting(ordinal, count);
      next += (count + 255) >> 8;
    }
    return into.subarray(0, next);
  }

  /** For a filter that only these memories can pass: reads them all, so that there is nothing left to search. */
  readOnly(postings: Uint32Array): void {
    for (const posting of postings) this.read(ordinalIn(posting));
    this.#isSearchable = false;
  }

  search(bar: Bar, visit: (row: number) => void): void {
    const timeMax = this.#dates.ranges.length === 0 ? 0 : this.#tuning.timeWeight;
    // Common words have small shares, so memories with a rare word are often out of reach.
    if (!this.#isSearchable || this.#most + timeMax < bar.least) return;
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

  #searchRange(range: number, timeMax: number, bar: Bar, visit: (row: number) => void): void {
    const from = range * rangeSize;
    const to = Math.min(from + rangeSize, this.#table.ordinalsEnd);
    this.#findBoundsIn(from, to);
    for (let ordinal = from; ordinal < to; ordinal++) {
      const bound = bounds[ordinal - from]!;
      if (bound === 0 || bound + timeMax < bar.least) continue;
      if (bar.prior(ordinal) * (bound + this.#tuning.timeWeight * this.#dates.fit(ordinal)) < bar.least) continue;
      const row = this.read(ordinal);
      if (row !== 0) visit(row);
    }
  }

  read(ordinal: number): number {
    const evidence = this.#evidence;
    if (this.#sources.length === 0 || evidence.knows(ordinal) || !evidence.mayAdmit(ordinal)) return 0;
    const length = this.#lengthFactor(this.#table.wordCount(ordinal));
    let match = 0;
    let matched = -1;
    let row = 0;
    for (const { word, counts, share, relatedWeight } of this.#sources) {
      if (ordinal >= counts.length || counts[ordinal] === 0 || matched === word) continue;
      matched = word;
      row ||= evidence.admit(ordinal);
      if (relatedWeight === undefined) evidence.words[row]! |= bitOf(word);
      else evidence.noteRelated(row, word, relatedWeight);
      const count = relatedWeight === undefined ? counts[ordinal]! : 1;
      match += share * (count / (count + length));
    }
    if (row === 0) return 0;
    evidence.lexical[row] = match;
    evidence.time[row] = this.#dates.fit(ordinal);
    evidence.score[row] = match + this.#tuning.timeWeight * evidence.time[row]!;
    return row;
  }

  /** Makes every memory a candidate that has a rare word of the cue, or a rare related word. */
  #admitOthers(words: readonly CueWord[]): void {
    const { postings } = this.#table;
    for (const term of words.flatMap((word) => [word.term, ...word.related.map((other) => other.term)])) {
      if (term === undefined || postings.column(term) !== undefined) continue;
      this.#evidence.admitAll(postings.of(term));
    }
  }

  /** Finds an upper bound for each range, and puts the ranges in `order`. */
  #findBounds(): Float64Array {
    const { k1, b } = this.#tuning;
    const { ordinalsEnd, wordCounts, wordCountMean } = this.#table;
    const rangesEnd = Math.ceil(ordinalsEnd / rangeSize);
    allRangeBounds = grown(allRangeBounds, rangesEnd);
    const rangeBounds = allRangeBounds.subarray(0, rangesEnd);
    for (let words = 0; words < factors.length; words++) factors[words] = this.#lengthFactor(words);
    const lengths = { words: wordCounts, least: k1 * (1 - b), perWord: (k1 * b) / wordCountMean };
    if (!estimateRanges(this.#sources, lengths, rangeBounds))
      rangeBounds.set((this.#tieBounds = this.#findTieBounds()));
    order.sort(rangeBounds, this.#most);
    return rangeBounds;
  }

  /** The bounds that the columns have for each range. */
  #findTieBounds(): Float64Array {
    const rangesEnd = Math.ceil(this.#table.ordinalsEnd / rangeSize);
    allTieBounds = grown(allTieBounds, rangesEnd);
    const tieBounds = allTieBounds.subarray(0, rangesEnd).fill(0);
    for (const source of this.#sources) addTieBounds(source, tieBounds);
    return tieBounds;
  }

  /** Finds a bound for each memory of a range: the match itself, unless the memory has words that are related. */
  #findBoundsIn(from: number, to: number): void {
    for (let i = 0; i < to - from; i++) {
      const words = this.#table.wordCount(from + i);
      lengths[i] = words < factors.length ? factors[words]! : this.#lengthFactor(words);
      bounds[i] = 0;
    }
    for (const { counts, share } of this.#sources) {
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

/** A common term that matches a word of the cue. */
interface Source {
  /** The place of the word in the cue. */
  readonly word: number;
  readonly column: CountColumn;
  readonly counts: Uint8Array;
  readonly share: number;
  /** Undefined for the word itself. */
  readonly relatedWeight: number | undefined;
}

/** The word itself before related ones: a memory counts for the first that it contains. */
function sourcesOf(table: MemoryTable, word: CueWord, at: number): Source[] {
  const source = (term: number, relatedWeight?: number): Source[] => {
    const column = table.postings.column(term);
    const share = word.share * (relatedWeight ?? 1);
    return column === undefined ? [] : [{ word: at, column, counts: column.counts, share, relatedWeight }];
  };
  const own = word.term === undefined ? [] : source(word.term);
  return [...own, ...word.related.flatMap(({ term, weight }) => source(term, weight))];
}

function addTieBounds({ column: { most, words }, share }: Source, to: Float64Array): void {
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
/** What `postingsOf` returned last. */
let selected = new Uint32Array(64);
