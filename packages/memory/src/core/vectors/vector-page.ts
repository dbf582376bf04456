import { fourDots, type FourDots } from './four-dots.js';

/** Larger pages are in the memory of a WebAssembly module. */
const smallPageBytesMax = 2 ** 20;

/**
 * Consecutive vectors of one dimension, and their dot products with a cue. Those of a large page are computed by a
 * WebAssembly module, as fast as the machine reads. They are the same to the last bit.
 */
export class VectorPage {
  /** The number of vectors for which the page has a place. */
  readonly places: number;
  readonly components: Float32Array;
  readonly #dimension: number;
  readonly #fast: FourDots | undefined;
  /** For the module: the cue, followed by the four results. */
  readonly #shared: Float64Array;

  /** A test can pass a low `smallBytesMax`. */
  constructor(places: number, dimension: number, smallBytesMax = smallPageBytesMax) {
    this.places = places;
    this.#dimension = dimension;
    const components = places * dimension;
    const bytes = components * Float32Array.BYTES_PER_ELEMENT;
    const sharedAt = Math.ceil(bytes / 8) * 8;
    const shared = dimension + 4;
    this.#fast = bytes > smallBytesMax && dimension % 4 === 0 ? fourDots(sharedAt + 8 * shared) : undefined;
    this.components = new Float32Array(this.#fast?.memory ?? new ArrayBuffer(bytes), 0, components);
    this.#shared = this.#fast ? new Float64Array(this.#fast.memory, sharedAt, shared) : new Float64Array(0);
  }

  /** Writes the dot product of the cue with the vector at each of these places of the page. */
  dots(places: Uint32Array, cue: Float32Array, products: Float64Array): void {
    // Four distant vectors at a time: the processor fetches from memory ahead of a reader, but not of two in one page.
    const quarter = this.#fast ? Math.floor(places.length / 4) : 0;
    if (this.#fast && quarter > 0) this.#fourAtATime(this.#fast, quarter, places, cue, products);
    for (let i = 4 * quarter; i < places.length; i++) {
      products[i] = dot(this.components, places[i]! * this.#dimension, cue);
    }
  }

  #fourAtATime(
    { run }: FourDots,
    quarter: number,
    places: Uint32Array,
    cue: Float32Array,
    products: Float64Array,
  ): void {
    const shared = this.#shared;
    const results = cue.length;
    const cueAt = shared.byteOffset;
    const cueEnd = cueAt + results * Float64Array.BYTES_PER_ELEMENT;
    const vectorBytes = this.#dimension * Float32Array.BYTES_PER_ELEMENT;
    shared.set(cue);
    for (let a = 0, b = quarter, c = 2 * quarter, d = 3 * quarter; a < quarter; a++, b++, c++, d++) {
      run(
        places[a]! * vectorBytes,
        places[b]! * vectorBytes,
        places[c]! * vectorBytes,
        places[d]! * vectorBytes,
        cueAt,
        cueEnd,
      );
      products[a] = shared[results]!;
      products[b] = shared[results + 1]!;
      products[c] = shared[results + 2]!;
      products[d] = shared[results + 3]!;
    }
  }
}

/** Four running sums in a fixed order: fast, and the same bits wherever the vector is stored. */
export function dot(page: Float32Array, at: number, cue: Float32Array): number {
  const dimension = cue.length;
  const whole = dimension - (dimension % 4);
  let s0 = 0;
  let s1 = 0;
  let s2 = 0;
  let s3 = 0;
  for (let i = 0; i < whole; i += 4) {
    s0 += page[at + i]! * cue[i]!;
    s1 += page[at + i + 1]! * cue[i + 1]!;
    s2 += page[at + i + 2]! * cue[i + 2]!;
    s3 += page[at + i + 3]! * cue[i + 3]!;
  }
  let sum = s0 + s1 + (s2 + s3);
  for (let i = whole; i < dimension; i++) sum += page[at + i]! * cue[i]!;
  return sum;
}
