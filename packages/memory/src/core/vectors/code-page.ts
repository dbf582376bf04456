import { blockSize, type CodeKernels } from './code-kernels.js';
import { kernelsOf, newKernels } from './code-memory.js';
import { componentScale, type CodedCue, type SignPlan } from './coded-cue.js';
import { ownScratchArea, scratchAreas } from './scratch-areas.js';

/** The distance of the 16 levels, in standard deviations of a component: the best for a normal distribution (Max 1960). */
const levelStep = 0.3352;
const middleLevel = 7.5;
/** Planes that are a power of two apart would compete for the same few lines of the CPU's cache. */
const planeGapBytes = 64;
const cacheLineBytes = 64;

/** A column of 16-bit numbers, all below `columnEnd`. */
export type CodeColumn = 'signSums' | 'lots';
export const columnEnd = 2 ** 15;

/**
 * The codes of consecutive vectors. Each has, of its rotated components,
 * - the signs, from which a recall estimates all cosines roughly,
 * - one of 16 levels each, from which it estimates some cosines seven times as closely,
 * - a factor that makes that estimate unbiased, and exact for the vector itself (RaBitQ: Gao & Long 2024),
 * and a lot, which decides whether it is in a sample. The same memory has the `scratchAreas` of the kernels.
 */
export class CodePage {
  readonly signSums: Uint16Array;
  readonly #codes: Uint8Array;
  readonly #width: number;
  readonly #planeBytes: number;
  readonly #kernels: CodeKernels;
  readonly #signs: Uint16Array;
  readonly #levels: Uint16Array;
  readonly #factors: Float32Array;
  readonly #lots: Uint16Array;
  readonly #plan: Uint32Array;
  readonly #cue: Int16Array;
  readonly #levelSums: Int32Array;
  readonly #placeCount: Uint32Array;
  readonly #places: Uint32Array;
  #componentSum = 0;
  /** The places whose lot is below `high`. All recalls ask for the same ones until the space changes. */
  #drawn: { readonly high: number; readonly places: Uint32Array } | undefined;

  /**
   * @param places A multiple of `blockSize`.
   * @param isFast A test can ask for the kernels in JavaScript.
   * @param codes Of a page with the same places and width. They are copied unless they are in a memory of kernels.
   */
  constructor(places: number, width: number, isFast = true, codes: Uint8Array = new Uint8Array(0)) {
    const codeBytes = places * codeBytesOf(width) + width * planeGapBytes;
    const scratchBytes = 6 * places + 6 * width + 4 * estimatedAtOnce + cacheLineBytes;
    this.#width = width;
    this.#planeBytes = places / 8 + planeGapBytes;
    const given = kernelsOf(codes);
    this.#kernels = given ?? newKernels(codeBytes + scratchAreas * scratchBytes, isFast);
    const { memory } = this.#kernels;
    const after = (view: ArrayBufferView): number => view.byteOffset + view.byteLength;
    this.#codes = new Uint8Array(memory, 0, codeBytes);
    if (given === undefined) this.#codes.set(codes);
    this.#factors = new Float32Array(memory, 0, places);
    this.#lots = new Uint16Array(memory, after(this.#factors), places);
    this.#signs = new Uint16Array(memory, after(this.#lots), (this.#planeBytes * width) / 2);
    this.#levels = new Uint16Array(memory, after(this.#signs), (places * width) / 4);
    this.signSums = new Uint16Array(memory, codeBytes + ownScratchArea() * scratchBytes, places);
    this.#cue = new Int16Array(memory, after(this.signSums), width);
    this.#plan = new Uint32Array(memory, after(this.#cue), width);
    this.#levelSums = new Int32Array(memory, after(this.#plan), estimatedAtOnce);
    this.#placeCount = new Uint32Array(memory, after(this.#levelSums), 1);
    this.#places = new Uint32Array(memory, after(this.#placeCount), places);
  }

  /** The whole state of a page of which so many places are in use. The system provides no memory for the rest. */
  codes(used: number): Uint8Array {
    return this.#codes.subarray(0, this.#levels.byteOffset + (used * this.#width) / 2);
  }

  /** @param place An empty one. @param values A rotated vector of length 1. */
  write(place: number, values: Float64Array, lot: number): void {
    const signs = this.#signs;
    const levels = this.#levels;
    const width = this.#width;
    const scale = Math.sqrt(width) / levelStep;
    const signsAt = shortOf(place);
    const planeShorts = this.#planeBytes >> 1;
    const bit = bitOf(place);
    const levelsAt = (place * width) >> 2;
    let product = 0;
    for (let i = 0; i < width; i++) {
      const shifted = values[i]! * scale + 8;
      const level = shifted < 0 ? 0 : shifted > 15 ? 15 : shifted | 0;
      product += (level - middleLevel) * values[i]!;
      signs[signsAt + planeShorts * i]! |= (level >> 3) << bit;
      // Four levels in 16 bits are eight components apart, as the lanes of the kernel need them.
      levels[levelsAt + 8 * (i >> 5) + (i & 7)]! |= level << ((i & 24) >> 1);
    }
    this.#factors[place] = 1 / (product * componentScale);
    this.#lots[place] = lot;
    this.#drawn = undefined;
  }

  /** Moves a code here, and leaves nothing of it where it was. If both places are the same, it is gone. */
  take(place: number, from: CodePage, fromPlace: number): void {
    const [to, at] = [shortOf(place), shortOf(fromPlace)];
    const [toBit, bit] = [bitOf(place), bitOf(fromPlace)];
    for (let i = 0; i < this.#signs.length; i += this.#planeBytes >> 1) {
      this.#signs[to + i] = (this.#signs[to + i]! & ~(1 << toBit)) | (((from.#signs[at + i]! >> bit) & 1) << toBit);
      from.#signs[at + i]! &= ~(1 << bit);
    }
    const length = this.#width / 4;
    const levels = from.#levels.subarray(fromPlace * length, (fromPlace + 1) * length);
    this.#levels.set(levels, place * length);
    levels.fill(0);
    this.#factors[place] = from.#factors[fromPlace]!;
    this.#lots[place] = from.#lots[fromPlace]!;
    from.#factors[fromPlace] = from.#lots[fromPlace] = 0;
    this.#drawn = from.#drawn = undefined;
  }

  /** Sets the cue of `estimate`. */
  begin({ components, componentSum }: CodedCue): void {
    this.#cue.set(components);
    this.#componentSum = componentSum;
  }

  /** Fills `signSums` for the first `used` places. */
  sumSigns(used: number, { planes, heavyPlanes }: SignPlan): void {
    const signs = this.#signs.byteOffset;
    for (let i = 0; i < planes.length; i++) this.#plan[i] = signs + planes[i]! * this.#planeBytes;
    const plan = this.#plan.byteOffset;
    const sums = this.signSums.byteOffset;
    this.#kernels.sumSigns(plan, plan + 4 * heavyPlanes, plan + 4 * planes.length, sums, sums + 2 * inBlocks(used));
  }

  /** Those of the first `used` places whose value is in `[low, high)`, in order. Valid until the next call. */
  select(column: CodeColumn, used: number, low: number, high: number): Uint32Array {
    if (column === 'signSums') return this.#select(this.signSums, used, low, high);
    if (low > 0) return this.#select(this.#lots, used, low, high);
    if (this.#drawn?.high !== high) this.#drawn = { high, places: this.#select(this.#lots, used, 0, high).slice() };
    return this.#drawn.places;
  }

  #select({ byteOffset: values }: Uint16Array, used: number, low: number, high: number): Uint32Array {
    this.#kernels.select(values, values + 2 * inBlocks(used), low, high, this.#places.byteOffset);
    let count = this.#placeCount[0]!;
    while (count > 0 && this.#places[count - 1]! >= used) count--;
    return this.#places.subarray(0, count);
  }

  /**
   * Estimates the cosines of the slots from `from` on by their levels, as far as they are in this page. Returns where that ends.
   *
   * @param first The slot of the first place.
   */
  estimate(first: number, slots: Uint32Array, from: number, end: number, cosines: Float64Array): number {
    const places = this.#places;
    const sums = this.#levelSums;
    let count = 0;
    for (const most = Math.min(end - from, estimatedAtOnce, places.length); count < most; count++) {
      const place = slots[from + count]! - first;
      if (place < 0 || place >= places.length) break;
      places[count] = place;
    }
    const at = places.byteOffset;
    const levels = this.#levels.byteOffset;
    this.#kernels.sumLevels(at, at + 4 * count, levels, this.#width, this.#cue.byteOffset, sums.byteOffset);
    const factors = this.#factors;
    const middle = middleLevel * this.#componentSum;
    for (let i = 0; i < count; i++) cosines[from + i] = (sums[i]! - middle) * factors[places[i]!]!;
    return from + count;
  }
}

/** Which 16 bits of a plane have the sign of a place. */
function shortOf(place: number): number {
  return ((place & -blockSize) >> 4) + (place & 7);
}

function bitOf(place: number): number {
  return (place >> 3) & 15;
}

/** Their levels stay in the caches of the processor between the two loops of the kernel. */
const estimatedAtOnce = 256;

export function codeBytesOf(width: number): number {
  return width / 8 + width / 2 + 4 + 2;
}

function inBlocks(places: number): number {
  return Math.ceil(places / blockSize) * blockSize;
}
