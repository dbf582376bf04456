import { grown } from '../growable.js';
import type { ImagePart, ImageReader, ImageWriter } from '../table/table-image.js';
import { offsetOf, sliceClassFor, type Slices } from './slices.js';

/** A forward index for the memories of keys, which are replaced often. They leave the postings without another analysis of their text. */
export class TermLists implements ImagePart {
  readonly #slices: Slices;
  /** By ordinal, a slice with the length of the list and its terms, or 0. */
  #addresses = new Uint32Array(0);

  constructor(slices: Slices) {
    this.#slices = slices;
  }

  has(ordinal: number): boolean {
    return ordinal < this.#addresses.length && this.#addresses[ordinal] !== 0;
  }

  set(ordinal: number, terms: readonly number[]): void {
    this.#addresses = grown(this.#addresses, ordinal + 1);
    const address = (this.#addresses[ordinal] = this.#slices.allocate(sliceClassFor(terms.length + 1)));
    const page = this.#slices.pageOf(address);
    const start = offsetOf(address);
    page[start] = terms.length;
    for (let at = 0; at < terms.length; at++) page[start + 1 + at] = terms[at]!;
  }

  each(ordinal: number, visit: (term: number, ordinal: number) => void): void {
    const address = this.#addresses[ordinal]!;
    const page = this.#slices.pageOf(address);
    const start = offsetOf(address);
    for (let at = 1; at <= page[start]!; at++) visit(page[start + at]!, ordinal);
  }

  clear(ordinal: number): void {
    if (!this.has(ordinal)) return;
    const address = this.#addresses[ordinal]!;
    const page = this.#slices.pageOf(address);
    const start = offsetOf(address);
    const words = page[start]! + 1;
    page.fill(0, start, start + words);
    this.#slices.free(address, sliceClassFor(words));
    this.#addresses[ordinal] = 0;
  }

  /** Without the slices. */
  get bytes(): number {
    return this.#addresses.byteLength;
  }

  writeTo(image: ImageWriter): void {
    image.addArrays(this.#addresses);
  }

  readFrom(image: ImageReader): void {
    this.#addresses = image.array(this.#addresses);
  }
}
