import { admitsAll, type Filter } from '../filters.js';
import { grown } from '../growable.js';
import type { ImagePart, ImageReader, ImageWriter } from '../table/table-image.js';
import { VectorPage } from './vector-page.js';

/** Components of the first page when it is full: 1 MiB, or one vector if that is larger. */
const firstPageComponents = 2 ** 18;
/** No page is more than 2^4 times as large as the first: a data rlimit counts a page as a whole, used or not. */
const doublingsMax = 4;
const noSlot = -1;
const noOrdinal = -1;

/**
 * Vectors in RAM with all their bits, of one dimension and of length 1, so the cosine is a dot product. The first page
 * grows to 1 MiB by doubling from a single vector. Each further page is as large as all before it, up to 16 MiB, and
 * growing never copies more than half a MiB. The system provides memory for the part of a page that is in use. Freed
 * slots are reused.
 */
export class FloatVectors implements ImagePart {
  #dimension: number | undefined;
  #firstPageSlots = 0;
  #pages: VectorPage[] = [];
  /** Per ordinal: its slot plus one, so that 0 means none. */
  #slotPlusOne = new Uint32Array(0);
  /** Per slot: its ordinal plus one, so that 0 means none. */
  #ordinalPlusOne = new Uint32Array(0);
  readonly #freeSlots: number[] = [];
  #slots = 0;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  add(ordinal: number, embedding: Float32Array): void {
    if (this.#dimension === undefined) this.#begin(embedding.length);
    const slot = this.#freeSlots.pop() ?? this.#slots++;
    const number = this.#pageNumber(slot);
    const place = slot - this.#firstSlot(number);
    const page = this.#pageWith(number, place, embedding.length);
    page.components.set(embedding, place * embedding.length);
    this.#slotPlusOne = grown(this.#slotPlusOne, ordinal + 1);
    this.#slotPlusOne[ordinal] = slot + 1;
    this.#ordinalPlusOne = grown(this.#ordinalPlusOne, slot + 1);
    this.#ordinalPlusOne[slot] = ordinal + 1;
    this.#size++;
  }

  has(ordinal: number): boolean {
    return (this.#slotPlusOne[ordinal] ?? 0) !== 0;
  }

  /** The vector itself, not a copy. */
  of(ordinal: number): Float32Array | undefined {
    return this.has(ordinal) ? this.#at(this.#slotPlusOne[ordinal]! - 1) : undefined;
  }

  /** The memories that have a vector, in no particular order. */
  ordinals(): number[] {
    return Array.from(this.#ordinalPlusOne.subarray(0, this.#slots), (plusOne) => plusOne - 1).filter(
      (ordinal) => ordinal !== noOrdinal,
    );
  }

  /** Does nothing for a memory without a vector. */
  remove(ordinal: number): void {
    const slot = (this.#slotPlusOne[ordinal] ?? 0) - 1;
    if (slot === noSlot) return;
    this.#slotPlusOne[ordinal] = 0;
    this.#ordinalPlusOne[slot] = 0;
    this.#size--;
    // An image is written to the disk, where nothing may remain of a memory that was purged.
    this.#at(slot).fill(0);
    if (this.#size === 0) this.#reset();
    else this.#freeSlots.push(slot);
  }

  /**
   * The cosine between a normalised cue and each vector whose memory passes the filter, -1 to 1 up to rounding. The
   * memories are in no particular order. The next call overwrites the result.
   */
  cosines(cue: Float32Array, admits: Filter): Cosines {
    const filters = admits !== admitsAll;
    const ordinalPlusOne = this.#ordinalPlusOne;
    const ordinals = (result.ordinals = grown(result.ordinals, this.#size));
    const cosines = (result.cosines = grown(result.cosines, this.#size));
    let count = 0;
    for (const [number, page] of this.#pages.entries()) {
      const first = this.#firstSlot(number);
      const end = Math.min(page.places, this.#slots - first);
      for (let place = 0; place < end;) {
        let found = 0;
        for (const stop = Math.min(end, place + places.length); place < stop; place++) {
          const ordinal = ordinalPlusOne[first + place]! - 1;
          if (ordinal === noOrdinal || (filters && !admits(ordinal))) continue;
          places[found] = place;
          ordinals[count + found++] = ordinal;
        }
        page.dots(places.subarray(0, found), cue, cosines.subarray(count));
        count += found;
      }
    }
    result.count = count;
    return result;
  }

  get bytes(): number {
    const columns = this.#slotPlusOne.byteLength + this.#ordinalPlusOne.byteLength;
    return this.#pages.reduce((sum, page) => sum + page.components.byteLength, columns);
  }

  writeTo(image: ImageWriter): void {
    image.addNumbers(this.#dimension ?? 0, this.#slots, this.#size, this.#pages.length);
    image.addArrays(this.#slotPlusOne, this.#ordinalPlusOne, ...this.#pages.map(({ components }) => components));
  }

  readFrom(image: ImageReader): void {
    this.#reset();
    const dimension = image.number();
    if (dimension !== 0) this.#begin(dimension);
    [this.#slots, this.#size] = [image.number(), image.number()];
    this.#slotPlusOne = image.array(this.#slotPlusOne);
    this.#ordinalPlusOne = image.array(this.#ordinalPlusOne);
    this.#pages = Array.from({ length: image.number() }, () => {
      const components = image.array(new Float32Array(0));
      const page = new VectorPage(components.length / dimension, dimension);
      page.components.set(components);
      return page;
    });
    for (let slot = 0; slot < this.#slots; slot++) if (this.#ordinalPlusOne[slot] === 0) this.#freeSlots.push(slot);
  }

  #at(slot: number): Float32Array {
    const number = this.#pageNumber(slot);
    const from = (slot - this.#firstSlot(number)) * this.#dimension!;
    return this.#pages[number]!.components.subarray(from, from + this.#dimension!);
  }

  #pageNumber(slot: number): number {
    const firstPages = Math.floor(slot / this.#firstPageSlots);
    return firstPages < 2 ** doublingsMax ? 32 - Math.clz32(firstPages) : doublingsMax + (firstPages >> doublingsMax);
  }

  #firstSlot(page: number): number {
    if (page > doublingsMax) return this.#firstPageSlots * 2 ** doublingsMax * (page - doublingsMax);
    return page === 0 ? 0 : this.#firstPageSlots * 2 ** (page - 1);
  }

  /** Creates the page, or enlarges the first, if it does not have this place yet. */
  #pageWith(number: number, place: number, dimension: number): VectorPage {
    const page = this.#pages[number];
    if (page !== undefined && place < page.places) return page;
    const places =
      number === 0
        ? Math.min(this.#firstPageSlots, Math.max(1, 2 * (page?.places ?? 0)))
        : this.#firstSlot(number + 1) - this.#firstSlot(number);
    const bigger = new VectorPage(places, dimension);
    if (page !== undefined) bigger.components.set(page.components);
    return (this.#pages[number] = bigger);
  }

  #begin(dimension: number): void {
    this.#dimension = dimension;
    this.#firstPageSlots = Math.max(1, Math.floor(firstPageComponents / dimension));
  }

  #reset(): void {
    this.#dimension = undefined;
    this.#pages = [];
    this.#freeSlots.length = 0;
    this.#slots = 0;
  }
}

/** The cosines of the first `count` memories in `ordinals`. */
export interface Cosines {
  readonly count: number;
  readonly ordinals: Uint32Array;
  readonly cosines: Float64Array;
}

/** All spaces share it: the system takes as long to provide new arrays as a tenth of the cosines. */
const result = { count: 0, ordinals: new Uint32Array(0), cosines: new Float64Array(0) };
const places = new Uint32Array(4_096);
