import { planesPerPass } from './code-kernels.js';
import { rotated } from './vector-rotation.js';

/** A component of 1 in `CodedCue.components`. */
export const componentScale = 32_000;

/** The vector of a cue, rotated like the stored ones, in the form that the kernels read. */
export interface CodedCue {
  readonly components: Int16Array;
  readonly componentSum: number;
}

/** Which signs a scan sums. */
export interface SignPlan {
  /** Components of the cue: the largest, the smallest, the second largest, and so on. */
  readonly planes: Uint16Array;
  /** So many of the first count twice. */
  readonly heavyPlanes: number;
  /** How much the expected cosine grows when the sum of the signs grows by 1. */
  readonly cosinePerSum: number;
}

/** The mean of the absolute value of a standard normal variable. */
const meanMagnitude = Math.sqrt(2 / Math.PI);

/** @param cue Of length 1. The next call overwrites the result. */
export function codedCue(cue: Float32Array): CodedCue {
  const values = rotated(cue);
  if (shared.components.length !== values.length) shared = arraysFor(values.length);
  const { components } = shared;
  let componentSum = 0;
  for (let i = 0; i < values.length; i++) {
    components[i] = Math.floor(values[i]! * componentScale + 0.5);
    componentSum += components[i]!;
  }
  return { components, componentSum };
}

/**
 * Takes the components that are furthest from 0: a third of them have 82 % of a cue's squared length, and half 93 %.
 *
 * @param cue The latest one. The next call overwrites the result.
 * @param share Of all components; at most a half.
 */
export function signPlan({ components }: CodedCue, share: number): SignPlan {
  const width = components.length;
  const { order } = shared;
  for (let i = 0; i < width; i++) order[i] = (components[i]! << 16) | i;
  order.sort();
  const passes = Math.ceil((share * width) / planesPerPass);
  const planes = shared.planes.subarray(0, passes * planesPerPass);
  const heavyPlanes = planesPerPass * Math.round(passes / 3);
  let product = 0;
  for (let i = 0; i < planes.length; i += 2) {
    planes[i] = order[width - 1 - i / 2]!;
    planes[i + 1] = order[i / 2]!;
    product += (i < heavyPlanes ? 2 : 1) * (components[planes[i]!]! - components[planes[i + 1]!]!);
  }
  // It is 0 if all components are equal. Such a cue has a large error in the sample, and its scan goes deep.
  const cosinePerSum = 2 / (Math.sqrt(width) * meanMagnitude * Math.max(product / componentScale, 1));
  return { planes, heavyPlanes, cosinePerSum };
}

const arraysFor = (width: number) => ({
  components: new Int16Array(width),
  /** Each component above its index. */
  order: new Int32Array(width),
  planes: new Uint16Array(width),
});
let shared = arraysFor(0);
