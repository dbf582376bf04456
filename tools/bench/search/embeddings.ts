/**
 * Generated vectors with the structure of real embeddings: a direction that all share, topics of very different sizes,
 * and most of the variance in a few dozen directions. Uniform random vectors have no near neighbours, and would defeat
 * every index.
 */
import { Random } from '@engram/kernel';
import { zipf } from '../corpus.js';

/** As from all-MiniLM-L6-v2. */
export const DIMENSION = 384;
const AXES = 256;
const TOPICS = 200;
const SUBJECTS = 3_000;
/** A memory is a subject, moved by this share of the difference between two others. */
const SPREAD = 0.6;

export class Embeddings {
  /** About the same topics as the memories, but no part of any. */
  readonly cues: readonly Float32Array[];
  readonly #subjects: readonly Float32Array[];
  /** Three subjects for each memory. */
  readonly #mixtures: Uint16Array;

  constructor(memories: number, cues: number) {
    const random = Random.fromSeed('embeddings');
    const gauss = (): number => Math.sqrt(-2 * Math.log(1 - random.float())) * Math.cos(2 * Math.PI * random.float());
    const axes = Array.from({ length: AXES }, () => unit(Float32Array.from({ length: DIMENSION }, gauss)));
    const direction = (): Float32Array =>
      mix(
        axes,
        axes.map((_, rank) => gauss() / (rank + 6) ** 0.6),
      );
    const common = direction();
    const topics = Array.from({ length: TOPICS }, direction);
    const drawTopic = zipf(TOPICS, 1);
    const subject = (): Float32Array => mix([direction(), topics[drawTopic(random)]!, common], [0.7, 0.55, 0.45]);
    this.#subjects = Array.from({ length: SUBJECTS }, subject);
    this.cues = Array.from({ length: cues }, subject);
    this.#mixtures = Uint16Array.from({ length: 3 * memories }, () => random.below(SUBJECTS));
  }

  memory(index: number): Float32Array {
    return mix(
      this.#partsOf(index).map((at) => this.#subjects[at]!),
      [1, SPREAD, -SPREAD],
    );
  }

  /** For each cue, the memories with the largest cosines, by an exact scan. A product with a sum is the sum of the products. */
  nearest(limit: number): number[][] {
    const products = this.cues.map((cue) => Float64Array.from(this.#subjects, (subject) => dot(cue, subject)));
    const best = this.cues.map((): { index: number; cosine: number }[] => []);
    for (let index = 0; index < this.#mixtures.length / 3; index += 1) {
      const [a, b, c] = this.#partsOf(index);
      const length = Math.sqrt(squaredLength(this.#subjects[a]!, this.#subjects[b]!, this.#subjects[c]!));
      products.forEach((product, cue) => {
        const cosine = (product[a]! + SPREAD * (product[b]! - product[c]!)) / length;
        const top = best[cue]!;
        if (top.length === limit && cosine <= top[limit - 1]!.cosine) return;
        best[cue] = [...top, { index, cosine }].sort((x, y) => y.cosine - x.cosine).slice(0, limit);
      });
    }
    return best.map((top) => top.map(({ index }) => index));
  }

  #partsOf(index: number): [number, number, number] {
    return [this.#mixtures[3 * index]!, this.#mixtures[3 * index + 1]!, this.#mixtures[3 * index + 2]!];
  }
}

/** A JSON array with five decimals, which is many times quicker to write than the shortest form of each float. */
export function vectorJson(vector: Float32Array): string {
  const scaled = new Int32Array(vector.length);
  for (let at = 0; at < vector.length; at += 1) scaled[at] = Math.round(vector[at]! * 1e5);
  return `[${scaled.join('e-5,')}e-5]`;
}

export function dot(a: Float32Array, b: Float32Array): number {
  let sum = 0;
  for (let at = 0; at < DIMENSION; at += 1) sum += a[at]! * b[at]!;
  return sum;
}

function squaredLength(a: Float32Array, b: Float32Array, c: Float32Array): number {
  let sum = 0;
  for (let at = 0; at < DIMENSION; at += 1) {
    const component = a[at]! + SPREAD * (b[at]! - c[at]!);
    sum += component * component;
  }
  return sum;
}

/** The weighted sum, with the length 1. */
function mix(vectors: readonly Float32Array[], weights: readonly number[]): Float32Array {
  const sum = new Float32Array(DIMENSION);
  vectors.forEach((vector, which) => {
    const weight = weights[which]!;
    for (let at = 0; at < DIMENSION; at += 1) sum[at]! += weight * vector[at]!;
  });
  return unit(sum);
}

function unit(vector: Float32Array): Float32Array {
  const length = Math.sqrt(dot(vector, vector));
  for (let at = 0; at < DIMENSION; at += 1) vector[at]! /= length;
  return vector;
}
