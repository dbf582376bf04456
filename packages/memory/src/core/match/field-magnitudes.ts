import { grown } from '../growable.js';
import type { ImagePart, ImageReader, ImageWriter } from '../table-image.js';
import { textIn } from './fields.js';
import { magnitudeOf, type Range } from './magnitude.js';

/** The numbers and times in the fields of a vocabulary, by term, so that a range parses no text. Empty while there is none. */
export class FieldMagnitudes implements ImagePart {
  /** 0 for any other term. */
  #scales = new Uint8Array(0);
  #sizes = new Float64Array(0);

  added(term: number, field: string): void {
    const magnitude = magnitudeOf(textIn(field));
    if (magnitude === undefined) return;
    this.#sizes = grown(this.#sizes, term + 1);
    this.#scales = grown(this.#scales, term + 1);
    this.#scales[term] = magnitude.scale;
    this.#sizes[term] = magnitude.size;
  }

  removed(term: number): void {
    if (term < this.#scales.length) this.#scales[term] = this.#sizes[term] = 0;
  }

  /** Visits the terms in a range, whatever their keys. */
  eachIn(range: Range, visit: (term: number) => void): void {
    const [scales, sizes] = [this.#scales, this.#sizes];
    for (let term = 0; term < scales.length; term++)
      if (scales[term] === range.scale && range.includes(sizes[term]!)) visit(term);
  }

  get bytes(): number {
    return this.#scales.byteLength + this.#sizes.byteLength;
  }

  writeTo(image: ImageWriter): void {
    image.addArrays(this.#scales, this.#sizes);
  }

  readFrom(image: ImageReader): void {
    [this.#scales, this.#sizes] = [image.array(this.#scales), image.array(this.#sizes)];
  }
}
