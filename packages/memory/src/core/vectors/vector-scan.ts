import { columnEnd } from './code-page.js';
import { codedCue, signPlan, type SignPlan } from './coded-cue.js';
import type { Filter } from '../filters.js';
import { Found, type VectorCodes } from './vector-codes.js';
import { scaleOfCosines } from './vector-match.js';

/** The mean of so many cosines is off by about a twentieth of their deviation, and the deviation by 4 %. */
const sampleMin = 384;
/** So many vectors are drawn first, whether or not they pass the filter. */
const firstDraw = 1.2 * sampleMin;
/** Up to this share of the vectors, reading the levels of all that pass is faster than reading the signs of the space. */
const fewShare = 1 / 50;
/** The error of an estimate by half of the signs and by levels, as a standard deviation, for one component and a cosine of 0. */
const signError = 0.88;
const levelError = 0.108;
/** Cosines are summed in whole steps of this size, so that the sums do not depend on the order of the memories. */
const cosineStep = 2 ** -14;

/**
 * The search for the vectors that are nearest to a cue, among those that pass a filter. It needs only their codes. Some
 * signs of each vector are read once. Then the memories become candidates in bands, from the best sum of signs down, and
 * get an estimate by their levels. How far the bands must go follows from the error of the signs, which is measured
 * on a sample. So a model whose cosines lie close together costs more time, and loses no more results.
 *
 * Sample and bands are defined by values, never by positions: they depend only on the set of memories.
 *
 * A scan is valid until the next one begins.
 */
export class VectorScan {
  /** Memories that pass the filter, chosen by lot. */
  readonly sample = sample;
  /** The bands so far. */
  readonly candidates = candidates;
  readonly #codes: VectorCodes;
  readonly #admits: Filter;
  #cosinePerSum = 1;
  /** The expected cosine of a vector whose sum of signs is 0. */
  #cosineAtZero = 0;
  #sampleError = 0;
  #bandWidth = 1;
  /** The lower end of the next band, at the least. */
  #nextLow = 0;
  /** All vectors with this sum of signs or more are candidates. */
  #reached = columnEnd;

  /** @param cue Of length 1. */
  constructor(codes: VectorCodes, cue: Float32Array, admits: Filter) {
    const coded = codedCue(cue);
    this.#codes = codes;
    this.#admits = admits;
    sample.count = candidates.count = 0;
    codes.begin(coded);
    const hasAll = this.#drawSample();
    codes.estimate(sample, 0);
    if (hasAll) [this.candidates, this.#reached] = [sample, 0];
    else this.#measureSigns(signPlan(coded, shareOfSigns(sample, codes.width)));
  }

  /** The standard deviation of the error of an estimate near this cosine. */
  errorAt(cosine: number): number {
    return levelError * this.#errorScaleAt(cosine);
  }

  /**
   * Adds the next band to the candidates. Returns false instead if a vector with this cosine is among them already, unless
   * its signs underestimate it by more than so many standard deviations.
   */
  widen(cosine: number, deviations: number): boolean {
    const error = Math.max(this.#sampleError, signError * this.#errorScaleAt(cosine));
    const needed = Math.max(0, Math.floor((cosine - deviations * error - this.#cosineAtZero) / this.#cosinePerSum));
    // Callers loop on this, so a NaN must end the scan too.
    if (!(needed < this.#reached)) return false;
    const low = Math.max(needed, this.#nextLow);
    const from = candidates.count;
    this.#codes.select('signSums', low, this.#reached, this.#admits, candidates);
    this.#codes.estimate(candidates, from);
    this.#reached = low;
    this.#nextLow = Math.min(this.#nextLow, low - this.#bandWidth);
    // Few bands reach any depth.
    this.#bandWidth = Math.ceil(1.25 * this.#bandWidth);
    return true;
  }

  /**
   * Returns whether it has taken all that pass the filter. That must not depend on `members`, which one replica may have and
   * another lack.
   */
  #drawSample(): boolean {
    const codes = this.#codes;
    const admits = this.#admits;
    const members = admits.members?.ordinals;
    let lots = 0;
    const drawUpTo = (end: number): void =>
      codes.select('lots', lots, (lots = Math.min(columnEnd, end)), admits, sample);
    if (members === undefined || members.length >= sampleMin) drawUpTo(Math.ceil((firstDraw * columnEnd) / codes.size));
    if (sample.count > fewShare * firstDraw) {
      while (sample.count < sampleMin && lots < columnEnd) drawUpTo(2 * lots);
      return lots === columnEnd;
    }
    if (members !== undefined) codes.findAll(members, sample);
    else if (lots < columnEnd) drawUpTo(columnEnd);
    return true;
  }

  /** The factor corrects the error along the vector itself, so only the rest of the cue meets it. */
  #errorScaleAt(cosine: number): number {
    return Math.sqrt(Math.max(0.01, 1 - Math.max(0, cosine) ** 2) / this.#codes.width);
  }

  /**
   * Fits the sums of signs in the sample to its cosines. If all vectors share a direction, many signs are the same for all of them,
   * and the sum grows more slowly with the cosine than it does for evenly spread vectors.
   */
  #measureSigns(plan: SignPlan): void {
    const codes = this.#codes;
    const { count, slots, cosines } = sample;
    codes.sumSigns(plan);
    let [most, sum, squares, steps, stepSquares, products] = [0, 0, 0, 0, 0, 0];
    for (let i = 0; i < count; i++) {
      const signSum = codes.signSum(slots[i]!);
      const step = Math.floor(cosines[i]! / cosineStep);
      most = Math.max(most, signSum);
      sum += signSum;
      squares += signSum * signSum;
      steps += step;
      stepSquares += step * step;
      products += step * signSum;
    }
    const [meanSum, meanStep] = [sum / count, steps / count];
    const ofSums = squares / count - meanSum ** 2;
    const ofCosines = (stepSquares / count - meanStep ** 2) * cosineStep ** 2;
    const covariance = (products / count - meanSum * meanStep) * cosineStep;
    // Signs that say nothing about the cosine get an error that makes candidates of nearly all vectors.
    const slope = covariance > 0 ? Math.max(plan.cosinePerSum, ofCosines / covariance) : 2;
    this.#cosinePerSum = slope;
    this.#cosineAtZero = meanStep * cosineStep - meanSum * slope;
    this.#sampleError = Math.sqrt(Math.max(0, ofCosines - 2 * slope * covariance + slope ** 2 * ofSums));
    this.#bandWidth = Math.ceil(Math.sqrt(Math.max(0, ofSums)) / 2) + 1;
    this.#nextLow = most;
  }
}

/** Fewer signs take less time to read, and add few candidates if the cosines lie further apart than those of random vectors. */
function shareOfSigns({ cosines, count }: Found, width: number): number {
  return scaleOfCosines(cosines, count).deviation > 1.2 / Math.sqrt(width) ? 1 / 3 : 1 / 2;
}

/** All scans share them. */
const sample = new Found();
const candidates = new Found();
