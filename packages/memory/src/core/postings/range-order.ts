import { grown } from '../growable.js';

/** Ranges are sorted into this many classes. */
export const rangeClasses = 256;

/** The end of a class. */
export const noRange = -1;

/**
 * Ranges, or single memories, in the order of their bounds, roughly: each range of a class has a higher bound than all of the next class.
 * Sorting them exactly would take longer than the search that follows.
 */
export class RangeOrder {
  /** By class: its first range. */
  readonly first = new Int32Array(rangeClasses);
  /** By range: the next one of its class. */
  next = new Int32Array(0);

  /** Leaves out bounds that are 0. Few bounds should be above `most`. */
  sort(bounds: Float64Array, most: number): void {
    const first = this.first.fill(noRange);
    const next = (this.next = grown(this.next, bounds.length));
    const scale = (rangeClasses - 1) / most;
    for (let range = bounds.length - 1; range >= 0; range--) {
      const bound = bounds[range]!;
      if (bound === 0) continue;
      const ofClass = bound < most ? ((most - bound) * scale) | 0 : 0;
      next[range] = first[ofClass]!;
      first[ofClass] = range;
    }
  }
}
