import { grown } from '../growable.js';
import { offsetOf, sliceClassFor, type Slices } from '../postings/slices.js';
import type { ImagePart, ImageReader, ImageWriter } from '../table/table-image.js';

/** A term, and the address of the next cell or 0. */
const cellClass = sliceClassFor(2);

/**
 * For each memory, the terms of its fields that are numbers or times, or else those of its packs. A range can cover most terms of a
 * space, so testing a few memories must not go through the postings. Empty while no memory has such a field.
 */
export class ComparableFields implements ImagePart {
  readonly #slices: Slices;
  /** By ordinal, the address of its first cell or 0. */
  #firsts = new Uint32Array(0);

  constructor(slices: Slices) {
    this.#slices = slices;
  }

  add(ordinal: number, term: number): void {
    this.#firsts = grown(this.#firsts, ordinal + 1);
    const cell = this.#slices.allocate(cellClass);
    const page = this.#slices.pageOf(cell);
    page[offsetOf(cell)] = term;
    page[offsetOf(cell) + 1] = this.#firsts[ordinal]!;
    this.#firsts[ordinal] = cell;
  }

  clear(ordinal: number): void {
    for (let cell = this.#firstOf(ordinal); cell !== 0; cell = this.#firstOf(ordinal)) {
      this.#firsts[ordinal] = this.#nextOf(cell);
      this.#slices.free(cell, cellClass);
    }
  }

  some(ordinal: number, isWanted: (term: number) => boolean): boolean {
    for (let cell = this.#firstOf(ordinal); cell !== 0; cell = this.#nextOf(cell))
      if (isWanted(this.#slices.pageOf(cell)[offsetOf(cell)]!)) return true;
    return false;
  }

  /** Without the cells, which are in the slices. */
  get bytes(): number {
    return this.#firsts.byteLength;
  }

  writeTo(image: ImageWriter): void {
    image.addArrays(this.#firsts);
  }

  readFrom(image: ImageReader): void {
    this.#firsts = image.array(this.#firsts);
  }

  #firstOf(ordinal: number): number {
    return ordinal < this.#firsts.length ? this.#firsts[ordinal]! : 0;
  }

  #nextOf(cell: number): number {
    return this.#slices.pageOf(cell)[offsetOf(cell) + 1]!;
  }
}
