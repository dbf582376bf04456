import { cueWordsMax, weightSteps } from './cue-words.js';
import { admitsAll } from '../filters.js';
import { grown } from '../growable.js';
import type { MemoryTable } from '../table/memory-table.js';
import { ordinalIn } from '../postings/postings.js';

/**
 * The evidence that one recall collects, in columns with one row for each candidate. Rows are numbered from 1 in the
 * order in which memories become candidates, so the evidence about a few candidates among many memories is close
 * together. Row 0 stands for every memory that is not a candidate, and stays empty. All recalls share one set of
 * columns, because they never overlap.
 */
export class Evidence {
  /** By ordinal: the row of a candidate, `refused`, or 0 for a memory that was not looked at. */
  #rows = new Int32Array(64);
  #refused: number[] = [];
  #admitted = new Int32Array(64);
  /** Number of candidates, and the last row. */
  count = 0;
  ordinals = new Uint32Array(64);
  lexical = new Float64Array(64);
  /** The words of the cue that the memory contains, one bit each. */
  words = new Uint32Array(64);
  /** The words of the cue for which the memory contains only a related word, one bit each. */
  relatedWords = new Uint32Array(64);
  /** For each row and each word: the weight of that related word, in steps. Valid only where the bit is set. */
  #relatedWeights = new Uint8Array(64 * cueWordsMax);
  vector = new Float64Array(64);
  neighbours = new Float64Array(64);
  /** 1 if `neighbours` was calculated. */
  isReached = new Uint8Array(64);
  time = new Float64Array(64);
  /** The match of the memory itself at first, later its score. */
  score = new Float64Array(64);
  /** Whether a memory passes the filter. */
  #admits: (ordinal: number) => boolean = () => true;

  begin(table: MemoryTable, admits: (ordinal: number) => boolean): void {
    // All memories may become candidates. Rows that no recall has used yet take no physical memory.
    const length = table.ordinalsEnd + 1;
    this.#rows = grown(this.#rows, length);
    this.ordinals = grown(this.ordinals, length);
    this.lexical = grown(this.lexical, length);
    this.words = grown(this.words, length);
    this.relatedWords = grown(this.relatedWords, length);
    this.vector = grown(this.vector, length);
    this.neighbours = grown(this.neighbours, length);
    this.isReached = grown(this.isReached, length);
    this.time = grown(this.time, length);
    this.score = grown(this.score, length);
    this.#admits = admits;
  }

  /** Whether the memory passes the filter; does not make it a candidate. */
  mayAdmit(ordinal: number): boolean {
    return this.#admits(ordinal);
  }

  /** Makes the memory a candidate if it passes the filter. Returns its row, or 0. */
  admit(ordinal: number): number {
    const row = this.#rows[ordinal]!;
    if (row !== 0) return row > 0 ? row : 0;
    if (!this.#admits(ordinal)) {
      // Recorded, so that the filter runs once for each memory.
      this.#rows[ordinal] = refused;
      this.#refused.push(ordinal);
      return 0;
    }
    this.ordinals[++this.count] = ordinal;
    this.#rows[ordinal] = this.count;
    return this.count;
  }

  /** What `admit` returns for the memory of each posting. Valid until the next call. */
  admitAll(postings: Uint32Array): Int32Array {
    const admitted = (this.#admitted = grown(this.#admitted, postings.length));
    if (this.#admits !== admitsAll) {
      for (let at = 0; at < postings.length; at++) admitted[at] = this.admit(ordinalIn(postings[at]!));
      return admitted;
    }
    const { ordinals } = this;
    const rows = this.#rows;
    let { count } = this;
    for (let at = 0; at < postings.length; at++) {
      const ordinal = ordinalIn(postings[at]!);
      let row = rows[ordinal]!;
      if (row === 0) {
        rows[ordinal] = row = ++count;
        ordinals[row] = ordinal;
      }
      admitted[at] = row;
    }
    this.count = count;
    return admitted;
  }

  /** The row of a candidate; 0 for any other memory. */
  rowOf(ordinal: number): number {
    const row = this.#rows[ordinal]!;
    return row > 0 ? row : 0;
  }

  /** Records that a candidate has only a related word for the word of the cue at this place. */
  noteRelated(row: number, word: number, weight: number): void {
    this.relatedWords[row]! |= 1 << word;
    const needed = (row + 1) * cueWordsMax;
    if (needed > this.#relatedWeights.length) this.#relatedWeights = grown(this.#relatedWeights, needed);
    this.#relatedWeights[row * cueWordsMax + word] = Math.round(weight * weightSteps);
  }

  /** The weight that `noteRelated` has recorded. */
  relatedWeight(row: number, word: number): number {
    return this.#relatedWeights[row * cueWordsMax + word]! / weightSteps;
  }

  /** Whether the memory is a candidate or was refused. */
  knows(ordinal: number): boolean {
    return this.#rows[ordinal] !== 0;
  }

  clear(): void {
    const { count, ordinals } = this;
    const rows = this.#rows;
    // Filling takes less time for sixteen memories than finding one.
    if (16 * count > rows.length) rows.fill(0);
    else for (let row = 1; row <= count; row++) rows[ordinals[row]!] = 0;
    for (const ordinal of this.#refused) this.#rows[ordinal] = 0;
    this.#refused = [];
    for (const column of [
      this.lexical,
      this.words,
      this.relatedWords,
      this.vector,
      this.neighbours,
      this.isReached,
      this.time,
      this.score,
    ]) {
      column.fill(0, 1, this.count + 1);
    }
    this.count = 0;
  }
}

const refused = -1;
