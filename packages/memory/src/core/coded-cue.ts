import { listWeights, planeBytes, planesAtOnce, planHeadWords } from './code-kernels.js';
import { rotated } from './vector-rotation.js';

/** A component of 1 in `CodedCue.components`. */
export const componentScale = 32_000;

/** The vector of a cue, rotated like the stored ones, in the forms that the kernels read. */
export interface CodedCue {
  /** The components rounded to −2 … 2, see `CodeKernels.sumSigns`. No sum is below 0. */
  readonly plan: Uint32Array;
  /** How much the expected cosine grows when the sum of the signs grows by 1. */
  readonly cosinePerSum: number;
  readonly components: Int16Array;
  readonly componentSum: number;
}

/** The most that a plan takes. */
export function planWordsOf(width: number): number {
  return planHeadWords + width + 4 * planesAtOnce;
}

/** The mean of the absolute value of a standard normal variable. */
const meanMagnitude = Math.sqrt(2 / Math.PI);
/** The best distance of five levels, in standard deviations (Max 1960). A third of the components get the weight 0. */
const weightStep = 0.843;

/** @param cue Of length 1. The next call overwrites the result. */
export function codedCue(cue: Float32Array): CodedCue {
  const values = rotated(cue);
  const width = values.length;
  if (shared.components.length !== width) shared = arraysFor(width);
  const { components, weights, plan } = shared;
  const scale = Math.sqrt(width) / weightStep;
  let [componentSum, product, negative] = [0, 0, 0];
  for (let i = 0; i < width; i++) {
    components[i] = Math.floor(values[i]! * componentScale + 0.5);
    componentSum += components[i]!;
    weights[i] = Math.max(-2, Math.min(2, Math.floor(values[i]! * scale + 0.5)));
    product += weights[i]! * values[i]!;
    negative -= Math.min(0, weights[i]!);
  }
  plan[0] = Math.ceil(negative / 2);
  let end = planHeadWords;
  for (const [list, weight] of listWeights.entries()) {
    const start = end;
    for (let i = 0; i < width; i++) {
      plan[end] = i * planeBytes;
      end += +(weights[i] === weight);
    }
    while (end === start || (end - start) % planesAtOnce !== 0) plan[end++] = width * planeBytes;
    plan[1 + list] = 4 * (end - start);
  }
  return { plan, cosinePerSum: 2 / (Math.sqrt(width) * meanMagnitude * product), components, componentSum };
}

const arraysFor = (width: number) => ({
  components: new Int16Array(width),
  weights: new Int8Array(width),
  plan: new Uint32Array(planWordsOf(width)),
});
let shared = arraysFor(0);
