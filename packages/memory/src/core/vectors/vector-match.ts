import type { CueDates } from '../ranking/date-match.js';
import type { Evidence } from '../ranking/evidence.js';
import type { Filter } from '../filters.js';
import { grown } from '../growable.js';
import type { Bar, LateMatches } from '../ranking/late-matches.js';
import type { MemoryTable } from '../table/memory-table.js';
import { normalised } from './vectors.js';
import type { Weights } from '../ranking/weights.js';

/** A cosine this many standard deviations above the mean is a full match. */
const fullMatchDeviations = 6;
/**
 * The mean and deviation of few cosines are unreliable. So a quarter of a further cosine is assumed, with the value 0
 * and a deviation at which 1 is a full match. That is enough for a single vector to match, and has no effect among
 * many.
 */
const assumed = { count: 0.25, deviation: 1 / fullMatchDeviations };
/**
 * Cosines are summed in whole steps of this size. Such sums are exact, so they do not depend on the order of the
 * memories.
 */
const cosineStep = 1 / 4_096;
/** Below every match, so that a search passes over it. */
const noVector = -Infinity;

/**
 * Compares the vector of the cue with the vector of each memory that passes the filter. The match is how far the
 * exact cosine is above the mean of all these cosines, in standard deviations, divided by `fullMatchDeviations`. For
 * many embedding models any two texts are somewhat similar, so the plain cosine would match every memory; a cosine at
 * or below the mean is not a match. This reads every vector, which takes about a quarter of a millisecond per million
 * components. Large spaces use `estimated-matches.ts` instead.
 *
 * Returns the matches by ordinal, not yet limited to [0,1], and `noVector` for the others. The next call overwrites them.
 */
export function matchVector(table: MemoryTable, embedding: Float32Array, admits: Filter): Float64Array {
  const { count, ordinals, cosines } = table.vectors.cosines(normalised(embedding), admits);
  const { mean, full } = scaleOfCosines(cosines, count);
  allMatches = grown(allMatches, table.ordinalsEnd);
  const matches = allMatches.subarray(0, table.ordinalsEnd).fill(noVector);
  for (let i = 0; i < count; i++) matches[ordinals[i]!] = (cosines[i]! - mean) / full;
  return matches;
}

/** Full matches lie this close below 1. */
const fullSpan = 1e-4;

/** Limits a match to 1, and keeps the order of those above: in a large space, more than `limit` are often full matches. */
export function belowOne(match: number): number {
  return match <= 1 - fullSpan ? match : 1 - fullSpan ** 2 / (match - 1 + 2 * fullSpan);
}

/** The inverse of `belowOne`. */
export function unlimited(match: number): number {
  if (match >= 1) return Infinity;
  return match <= 1 - fullSpan ? match : fullSpan ** 2 / (1 - match) + 1 - 2 * fullSpan;
}

/** All recalls share it. */
let allMatches = new Float64Array(0);

/** The memories that match a cue only by their vectors: half of all that have one. */
export class VectorMatches implements LateMatches {
  readonly #matches: Float64Array;
  readonly #weights: Weights;
  readonly #dates: CueDates;
  readonly #evidence: Evidence;

  /** Adds the matches of those that are candidates already. All that match the text of the cue must be. */
  constructor(matches: Float64Array, weights: Weights, dates: CueDates, evidence: Evidence) {
    this.#matches = matches;
    this.#weights = weights;
    this.#dates = dates;
    this.#evidence = evidence;
    for (let row = 1; row <= evidence.count; row++) evidence.vector[row] = this.#matchOf(evidence.ordinals[row]!);
    compensateMissingVectors(
      (ordinal) => matches[ordinal] === noVector,
      () => largestOf(matches),
      weights,
      evidence,
    );
  }

  read(ordinal: number): number {
    const evidence = this.#evidence;
    const match = this.#matchOf(ordinal);
    const row = match === 0 || evidence.knows(ordinal) ? 0 : evidence.admit(ordinal);
    if (row === 0) return 0;
    evidence.vector[row] = match;
    evidence.time[row] = this.#dates.fit(ordinal);
    evidence.score[row] = this.#weights.vector * match + this.#weights.time * evidence.time[row]!;
    return row;
  }

  search(bar: Bar, visit: (row: number) => void): void {
    const matches = this.#matches;
    const { vector, time } = this.#weights;
    const timeMax = this.#dates.ranges.length === 0 ? 0 : time;
    for (let ordinal = 0; ; ordinal++) {
      ordinal = nextReaching(matches, ordinal, vector, timeMax, bar.least);
      if (ordinal === matches.length) return;
      const row = this.read(ordinal);
      if (row !== 0 && this.#evidence.score[row] !== 0) visit(row);
    }
  }

  #matchOf(ordinal: number): number {
    const match = this.#matches[ordinal]!;
    return match > 0 ? belowOne(match) : 0;
  }
}

/**
 * A memory without a vector would lose to weaker matches that have one. So its words take the share of the vector
 * too: as if the best match of the words had the best vector of this recall, and the others one in proportion.
 */
export function compensateMissingVectors(
  isMissing: (ordinal: number) => boolean,
  bestMatch: () => number,
  weights: Weights,
  evidence: Evidence,
): void {
  const { count, ordinals, lexical } = evidence;
  let bestLexical = 0;
  let isAnyMissing = false;
  for (let row = 1; row <= count; row++) {
    if (lexical[row]! > bestLexical) bestLexical = lexical[row]!;
    if (isMissing(ordinals[row]!)) isAnyMissing = true;
  }
  if (!isAnyMissing || bestLexical === 0 || weights.lexical === 0) return;
  const factor = 1 + (weights.vector * Math.min(1, bestMatch())) / (weights.lexical * bestLexical);
  for (let row = 1; row <= count; row++) if (isMissing(ordinals[row]!)) lexical[row]! *= factor;
}

function largestOf(matches: Float64Array): number {
  let largest = 0;
  for (let i = 0; i < matches.length; i++) if (matches[i]! > largest) largest = matches[i]!;
  return largest;
}

/** A loop without calls is several times as fast. Returns the length of `matches` if none reaches `least`. */
function nextReaching(matches: Float64Array, from: number, weight: number, more: number, least: number): number {
  let ordinal = from;
  while (ordinal < matches.length && weight * matches[ordinal]! + more < least) ordinal++;
  return ordinal;
}

export function scaleOfCosines(cosines: Float64Array, count: number): ReturnType<typeof scaleOf> {
  let sum = 0;
  let squares = 0;
  for (let i = 0; i < count; i++) {
    const steps = rounded(cosines[i]! / cosineStep);
    sum += steps;
    squares += steps * steps;
  }
  return scaleOf(count, sum, squares);
}

/** The value of `Math.round`, which takes several times as long: it has a branch that the processor cannot foresee. */
function rounded(value: number): number {
  const near = Math.floor(value + 0.5);
  // The sum was rounded up for the last number below a half.
  return near - 0.5 > value ? near - 1 : near;
}

/** The mean cosine, which is not a match, the deviation, and the distance from the mean to a full match. */
function scaleOf(count: number, sum: number, squares: number): Readonly<Record<'mean' | 'deviation' | 'full', number>> {
  const spread = Math.max(0, squares - (sum * sum) / Math.max(1, count)) * cosineStep ** 2;
  const variance = (spread + assumed.count * assumed.deviation ** 2) / (count + assumed.count);
  const deviation = Math.sqrt(variance);
  return { mean: (sum * cosineStep) / (count + assumed.count), deviation, full: fullMatchDeviations * deviation };
}
