import { planesPerPass } from './code-kernels.js';
import { rotated } from './vector-rotation.js';

/** A component of 1 in `CodedCue.components`. */
export const componentScale = 32_000;

/** The vector of a cue, rotated like the stored ones, in the forms that the kernels read. */
export interface CodedCue {
  /** The components whose signs are summed: the largest, the smallest, the second largest, and so on. */
  readonly planes: Uint16Array;
  /** So many of the first count twice. */
  readonly heavyPlanes: number;
  /** How much the expected cosine grows when the sum of the signs grows by 1. */
  readonly cosinePerSum: number;
  readonly components: Int16Array;
  readonly componentSum: number;
}

/** The half of the components that is furthest from 0 has 93 % of a cue's squared length, so the other half is not read. */
export function planesOf(width: number): number {
  return planesPerPass * Math.ceil(width / 2 / planesPerPass);
}

/** The mean of the absolute value of a standard normal variable. */
const meanMagnitude = Math.sqrt(2 / Math.PI);

/** @param cue Of length 1. The next call overwrites the result. */
export function codedCue(cue: Float32Array): CodedCue {
  const values = rotated(cue);
  const width = values.length;
  if (shared.components.length !== width) shared = arraysFor(width);
  const { components, order, planes } = shared;
  let componentSum = 0;
  for (let i = 0; i < width; i++) {
    components[i] = Math.floor(values[i]! * componentScale + 0.5);
    componentSum += components[i]!;
    order[i] = (components[i]! << 16) | i;
  }
  order.sort();
  const heavyPlanes = planesPerPass * Math.round(planes.length / 3 / planesPerPass);
  let product = 0;
  for (let i = 0; i < planes.length; i += 2) {
    planes[i] = order[width - 1 - i / 2]!;
    planes[i + 1] = order[i / 2]!;
    product += (i < heavyPlanes ? 2 : 1) * (values[planes[i]!]! - values[planes[i + 1]!]!);
  }
  // It is 0 if all components are equal. Such a cue has a large error in the sample, and its scan goes deep.
  const cosinePerSum = 2 / (Math.sqrt(width) * meanMagnitude * Math.max(product, 1));
  return { planes, heavyPlanes, cosinePerSum, components, componentSum };
}

const arraysFor = (width: number) => ({
  components: new Int16Array(width),
  /** Each component above its index. */
  order: new Int32Array(width),
  planes: new Uint16Array(planesOf(width)),
});
let shared = arraysFor(0);
