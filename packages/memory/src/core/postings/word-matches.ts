import { lengthFactor } from '../ranking/bm25.js';
import { CommonWords, type CommonTerm } from './common-words.js';
import { bitOf, type CueWord } from '../ranking/cue-words.js';
import type { CueDates } from '../ranking/date-match.js';
import type { Evidence } from '../ranking/evidence.js';
import type { Bar, LateMatches } from '../ranking/late-matches.js';
import { ListSearch, type ListedTerm } from './list-search.js';
import { ListedPostings, noEntry } from './listed-postings.js';
import type { MemoryTable } from '../table/memory-table.js';
import type { ResolvedRecallTuning } from '../options.js';
import { countIn } from './postings.js';

/** A term that matches a word of the cue. */
interface Source extends ListedTerm {
  /** The place of the word in the cue. */
  readonly word: number;
  readonly term: number;
  /** Those of its column. Undefined for a term with a list. */
  readonly counts: Uint8Array | undefined;
  firstEntry: number;
}

/** Bounds the RAM of a recall: its lists have at most so many postings, and one more for each memory. */
const postingsMax = 2 ** 20;

/** All recalls share it. It is made for the first that needs it. */
let shared: ListedPostings | undefined;

/**
 * The matches of `matchWords`, for only the memories that a recall asks for. `list-search.ts` finds the best of those that
 * are in a posting list of the cue, and `common-words.ts` those that have only common words.
 */
export class WordMatches implements LateMatches {
  readonly #table: MemoryTable;
  readonly #tuning: ResolvedRecallTuning;
  readonly #dates: CueDates;
  readonly #evidence: Evidence;
  /** In the order of the words. A word itself comes before related ones: a memory counts for the first that it contains. */
  readonly #sources: readonly Source[];
  readonly #commonSources: readonly Source[];
  readonly #common: CommonWords;
  readonly #listed: ListedPostings;
  readonly #lists: ListSearch;

  /** Undefined if all matches have to be read. */
  static of(
    table: MemoryTable,
    tuning: ResolvedRecallTuning,
    words: readonly CueWord[],
    dates: CueDates,
    evidence: Evidence,
  ): WordMatches | undefined {
    const sources = sourcesOf(table, words);
    const lists = sources.filter(({ counts }) => counts === undefined);
    const postings = lists.reduce((sum, { term }) => sum + table.postings.length(term), 0);
    if (sources.length === 0 || !canBound(tuning) || postings > postingsMax + table.ordinalsEnd) return undefined;
    // The bounds of a column know no floor.
    if (sources.some(({ counts, floor }) => counts !== undefined && floor > 0)) return undefined;
    const listed = (shared ??= new ListedPostings());
    listed.begin(table, postings);
    // Backwards, because chains go from the last entry to the first.
    for (let list = lists.length - 1; list >= 0; list--) {
      lists[list]!.firstEntry = listed.end;
      listed.add(table, lists[list]!.term, list, lists[list]!.share);
    }
    return new WordMatches(table, tuning, sources, listed, dates, evidence);
  }

  private constructor(
    table: MemoryTable,
    tuning: ResolvedRecallTuning,
    sources: readonly Source[],
    listed: ListedPostings,
    dates: CueDates,
    evidence: Evidence,
  ) {
    this.#table = table;
    this.#tuning = tuning;
    this.#dates = dates;
    this.#evidence = evidence;
    this.#sources = sources;
    this.#listed = listed;
    this.#commonSources = sources.filter(({ counts }) => counts !== undefined);
    const terms = this.#commonSources.map(({ term, share, counts }): CommonTerm => {
      return { column: table.postings.column(term)!, counts: counts!, share };
    });
    this.#common = new CommonWords(table, tuning, terms, dates);
    const lists = sources.filter(({ counts }) => counts === undefined);
    this.#lists = new ListSearch(table, tuning, listed, lists, this.#common, dates);
  }

  search(bar: Bar, visit: (row: number) => void): void {
    const isRemoved = this.#table.postings.marks.flags;
    const readAndVisit = (ordinal: number): void => {
      const row = isRemoved[ordinal] === 1 ? 0 : this.read(ordinal);
      if (row !== 0) visit(row);
    };
    this.#lists.search(bar, readAndVisit);
    this.#common.search(bar, readAndVisit);
  }

  read(ordinal: number): number {
    const evidence = this.#evidence;
    let entry = this.#listed.lastOf(ordinal);
    const sources = entry === noEntry ? this.#commonSources : this.#sources;
    if (sources.length === 0 || evidence.knows(ordinal) || !evidence.mayAdmit(ordinal)) return 0;
    const length = lengthFactor(this.#tuning, this.#table.wordCount(ordinal), this.#table.wordCountMean);
    const { postings, previous } = this.#listed.columns;
    let match = 0;
    let matched = -1;
    let row = 0;
    for (const { word, counts, firstEntry, share, relatedWeight, floor } of sources) {
      let count = counts !== undefined && ordinal < counts.length ? counts[ordinal]! : 0;
      if (counts === undefined && entry >= firstEntry) {
        count = countIn(postings[entry]!);
        entry = previous[entry]!;
      }
      if (count === 0 || matched === word) continue;
      matched = word;
      row ||= evidence.admit(ordinal);
      if (relatedWeight === 0) evidence.words[row]! |= bitOf(word);
      else {
        evidence.noteRelated(row, word, relatedWeight);
        count = 1;
      }
      const weight = count / (count + length);
      match += share * (weight < floor ? floor : weight);
    }
    if (row === 0) return 0;
    evidence.lexical[row] = match;
    evidence.time[row] = this.#dates.fit(ordinal);
    evidence.score[row] = match + this.#tuning.timeWeight * evidence.time[row]!;
    return row;
  }
}

/**
 * Whether different counts of a word always differ in weight by more than rounding, which the bounds of a
 * `CountColumn` require. True for any useful tuning.
 */
function canBound({ k1, b }: ResolvedRecallTuning): boolean {
  return k1 >= 0.01 && b <= 0.99;
}

function sourcesOf({ postings }: MemoryTable, words: readonly CueWord[]): Source[] {
  const sources: Source[] = [];
  const add = (word: number, term: number, share: number, relatedWeight: number, floor: number): void =>
    void sources.push({
      word,
      term,
      share,
      relatedWeight,
      floor,
      counts: postings.column(term)?.counts,
      firstEntry: noEntry,
    });
  for (const [word, { term, share, related, floor }] of words.entries()) {
    if (term !== undefined) add(word, term, share, 0, floor);
    for (const other of related) add(word, other.term, share * other.weight, other.weight, 0);
  }
  return sources;
}
