import type { RecallOptions } from '../cue.js';
import type { CueDates } from '../ranking/date-match.js';
import type { Evidence } from '../ranking/evidence.js';
import type { Filter } from '../filters.js';
import { grown } from '../growable.js';
import type { Bar, LateMatches } from '../ranking/late-matches.js';
import type { MemoryTable } from '../table/memory-table.js';
import { TopK } from '../ranking/ranking.js';
import { Found, type VectorCodes } from './vector-codes.js';
import {
  belowOne,
  compensateMissingVectors,
  matchVector,
  scaleOfCosines,
  unlimited,
  VectorMatches,
} from './vector-match.js';
import { VectorScan } from './vector-scan.js';
import { normalised } from './vectors.js';
import type { Weights } from '../ranking/weights.js';

/** How many standard deviations an estimate may be too low, and its memory is still found. */
const margins = {
  /** By signs, for a hit. */
  signs: 2,
  /** By signs, for the many matches from which activation spreads. */
  seeds: 0,
  /** By levels. */
  levels: 2,
};

/** Among near duplicates, the margin would include them all. */
const exactMost = (limit: number): number => 2 * limit + 128;

/** What a recall knows when it turns to the vector of its cue. */
export interface VectorRecall {
  readonly table: MemoryTable;
  readonly embedding: Float32Array;
  readonly admits: Filter;
  readonly options: RecallOptions;
  readonly weights: Weights;
  readonly dates: CueDates;
  /** All memories that match the text of the cue must be candidates. */
  readonly evidence: Evidence;
}

/** Adds the matches of the vector to the candidates, and returns the others. */
export function vectorMatchesOf(recall: VectorRecall): LateMatches {
  const { table, embedding, admits, weights, dates, evidence } = recall;
  const { codes } = table.vectors;
  if (codes) return new EstimatedMatches(recall, codes);
  return new VectorMatches(matchVector(table, embedding, admits), weights, dates, evidence);
}

/**
 * The matches of `vector-match.ts` in a large space. Mean and deviation come from a sample. The memories that may be
 * among the best `limit` matches get their exact cosine, and all others an estimate from their code.
 */
class EstimatedMatches implements LateMatches {
  readonly #recall: VectorRecall;
  readonly #codes: VectorCodes;
  readonly #scan: VectorScan;
  readonly #mean: number;
  readonly #full: number;
  /** The first search of a recall is for its seeds, and the second for its hits. */
  #searchMargin: number = margins.seeds;

  constructor(recall: VectorRecall, codes: VectorCodes) {
    const { embedding, admits, weights, evidence } = recall;
    const cue = normalised(embedding);
    this.#recall = recall;
    this.#codes = codes;
    this.#scan = new VectorScan(codes, cue, admits);
    const { sample } = this.#scan;
    ({ mean: this.#mean, full: this.#full } = scaleOfCosines(sample.cosines, sample.count));
    if (sample.count === 0) return;
    this.#estimateCandidates();
    this.#makeExact(this.#addNearest(), cue);
    for (let row = 1; row <= evidence.count; row++) evidence.vector[row] = belowOne(this.#matchOf(cosines[row]!));
    const isMissing = (ordinal: number): boolean => codes.slotOf(ordinal) < 0;
    compensateMissingVectors(isMissing, () => this.#bestMatch(), weights, evidence);
  }

  read(ordinal: number): number {
    const { evidence } = this.#recall;
    const slot = this.#codes.slotOf(ordinal);
    if (slot < 0 || evidence.knows(ordinal)) return 0;
    asked.count = 1;
    asked.slots[0] = slot;
    this.#codes.estimate(asked, 0);
    return this.#admit(ordinal, belowOne(this.#matchOf(asked.cosines[0]!)));
  }

  search(bar: Bar, visit: (row: number) => void): void {
    const { weights, dates, evidence } = this.#recall;
    const { candidates } = this.#scan;
    const timeMax = dates.ranges.length === 0 ? 0 : weights.time;
    let at = 0;
    do {
      for (; at < candidates.count; at++) {
        const match = belowOne(this.#matchOf(candidates.cosines[at]!));
        if (weights.vector * match + timeMax < bar.least) continue;
        const row = this.#admit(this.#codes.ordinalAt(candidates.slots[at]!), match);
        if (row !== 0 && evidence.score[row] !== 0) visit(row);
      }
    } while (this.#widen(unlimited((bar.least - timeMax) / weights.vector), this.#searchMargin));
    this.#searchMargin = margins.signs;
  }

  #admit(ordinal: number, match: number): number {
    const { weights, dates, evidence } = this.#recall;
    const row = match === 0 || evidence.knows(ordinal) ? 0 : evidence.admit(ordinal);
    if (row === 0) return 0;
    evidence.vector[row] = match;
    evidence.time[row] = dates.fit(ordinal);
    evidence.score[row] = weights.vector * match + weights.time * evidence.time[row]!;
    return row;
  }

  /** Not limited to 1. */
  #matchOf(cosine: number): number {
    return cosine > this.#mean ? (cosine - this.#mean) / this.#full : 0;
  }

  /** By what a candidate would be ranked without dates and neighbours. 0 if it cannot have the confidence of a hit. */
  #promiseOf(row: number, cosine: number): number {
    const { table, options, weights, evidence } = this.#recall;
    const ordinal = evidence.ordinals[row]!;
    if (options.minConfidence && table.confidence(ordinal) <= options.minConfidence) return 0;
    return weights.prior(ordinal) * (weights.lexical * evidence.lexical[row]! + weights.vector * this.#matchOf(cosine));
  }

  /** Widens the scan towards the memories with this match. */
  #widen(match: number, margin: number): boolean {
    return this.#recall.weights.vector > 0 && this.#scan.widen(this.#mean + this.#full * Math.max(0, match), margin);
  }

  #estimateCandidates(): void {
    const { table, evidence } = this.#recall;
    cosines = grown(cosines, table.ordinalsEnd + 1);
    asked.count = 0;
    asked.makeRoom(evidence.count);
    for (let row = 1; row <= evidence.count; row++) {
      const slot = this.#codes.slotOf(evidence.ordinals[row]!);
      if (slot >= 0) asked.slots[asked.count++] = slot;
    }
    this.#codes.estimate(asked, 0);
    for (let row = 1, at = 0; row <= evidence.count; row++)
      cosines[row] = this.#codes.slotOf(evidence.ordinals[row]!) < 0 ? noVector : asked.cosines[at++]!;
  }

  /** Makes candidates of the memories that may be among the best `limit`. Returns the promise of the last of these. */
  #addNearest(): number {
    const { options, weights, evidence } = this.#recall;
    const { candidates } = this.#scan;
    const best = new Largest(options.limit);
    for (let row = 1; row <= evidence.count; row++) best.offer(this.#promiseOf(row, cosines[row]!));
    const slack = 2 * margins.levels * this.#scan.errorAt(0);
    // Even if the words decide, `#bestMatch` needs the first band.
    this.#scan.widen(this.#mean, 0);
    let at = 0;
    do {
      for (; at < candidates.count; at++) {
        const cosine = candidates.cosines[at]!;
        if (weights.vector * this.#matchOf(cosine + slack) < best.least || cosine <= this.#mean) continue;
        const ordinal = this.#codes.ordinalAt(candidates.slots[at]!);
        if (evidence.knows(ordinal)) continue;
        const row = evidence.admit(ordinal);
        best.offer(this.#promiseOf(row, (cosines[row] = cosine)));
      }
    } while (this.#widen(best.least / weights.vector, margins.signs));
    return best.least;
  }

  /** Reads vectors, from the best estimate down, until no further one can be among the best `limit`. */
  #makeExact(leastEstimate: number, cue: Float32Array): void {
    const { table, options, evidence } = this.#recall;
    const { ordinals, score: most } = evidence;
    const order = new TopK(
      exactMost(options.limit),
      (a, b) => most[a]! > most[b]! || (most[a] === most[b] && table.compareIds(ordinals[a]!, ordinals[b]!) < 0),
    );
    const slack = 2 * margins.levels * this.#scan.errorAt(0);
    for (let row = 1; row <= evidence.count; row++) {
      const cosine = cosines[row]!;
      if (cosine === noVector || this.#promiseOf(row, cosine + slack) <= leastEstimate) continue;
      most[row] = this.#promiseOf(row, cosine + margins.levels * this.#scan.errorAt(cosine));
      order.offer(row);
    }
    const best = new Largest(options.limit);
    for (const row of order.inOrder()) {
      if (most[row]! < best.least) return;
      cosines[row] = table.vectors.cosine(ordinals[row]!, cue) ?? cosines[row]!;
      best.offer(this.#promiseOf(row, cosines[row]));
    }
  }

  #bestMatch(): number {
    const { candidates } = this.#scan;
    let best = noVector;
    for (let at = 0; at < candidates.count; at++) best = Math.max(best, candidates.cosines[at]!);
    return this.#matchOf(best);
  }
}

const noVector = -Infinity;
/** All recalls share them. By row of the evidence, the cosine. */
let cosines = new Float64Array(0);
const asked = new Found();

/** The smallest of the largest `count` numbers that were offered; 0 while there are fewer. */
class Largest {
  least = 0;
  readonly #top: TopK;

  constructor(count: number) {
    this.#top = new TopK(count, (a, b) => a > b);
  }

  offer(value: number): void {
    if (value <= this.least) return;
    this.#top.offer(value);
    this.least = this.#top.worstOfFull ?? 0;
  }
}
