import { grown } from '../growable.js';
import type { ImagePart, ImageReader, ImageWriter } from '../table/table-image.js';

/** The removed memories whose postings may still be in lists, and those lists. */
export class Marks implements ImagePart {
  /** By ordinal: 1 for such a memory. It covers every ordinal that has a posting. */
  flags = new Uint8Array(0);
  #ordinals = new Uint32Array(0);
  #size = 0;
  /** By term: how many postings of its list are marked. */
  #postings = new Uint32Array(0);
  /** Has every term with marked postings, and may have others. */
  #terms = new Uint32Array(0);
  #termsEnd = 0;

  /** The number of memories. */
  get size(): number {
    return this.#size;
  }

  cover(ordinal: number): void {
    if (ordinal >= this.flags.length) this.flags = grown(this.flags, ordinal + 1);
  }

  add(ordinal: number): void {
    this.cover(ordinal);
    this.#ordinals = grown(this.#ordinals, this.#size + 1);
    this.#ordinals[this.#size++] = ordinal;
    this.flags[ordinal] = 1;
  }

  postingsOf(term: number): number {
    return term < this.#postings.length ? this.#postings[term]! : 0;
  }

  setPostingsOf(term: number, count: number): void {
    const before = this.postingsOf(term);
    if (count === before) return;
    if (before === 0) {
      this.#postings = grown(this.#postings, term + 1);
      this.#terms = grown(this.#terms, this.#termsEnd + 1);
      this.#terms[this.#termsEnd++] = term;
    }
    this.#postings[term] = count;
  }

  /** The caller must take the marked postings out of its list. Undefined once no list has any. */
  takeTerm(): number | undefined {
    while (this.#termsEnd > 0) {
      const term = this.#terms[--this.#termsEnd]!;
      this.#terms[this.#termsEnd] = 0;
      if (this.#postings[term] !== 0) return term;
    }
    return undefined;
  }

  /** Must follow the last `takeTerm`. Visits the highest ordinal first. */
  clear(visit: (ordinal: number) => void): void {
    const ordinals = this.#ordinals.subarray(0, this.#size).sort();
    for (; this.#size > 0; this.#size--) {
      const ordinal = ordinals[this.#size - 1]!;
      this.flags[ordinal] = 0;
      visit(ordinal);
    }
  }

  get bytes(): number {
    return this.flags.byteLength + this.#ordinals.byteLength + this.#postings.byteLength + this.#terms.byteLength;
  }

  writeTo(image: ImageWriter): void {
    image.addNumbers(this.#size, this.#termsEnd);
    image.addArrays(this.flags, this.#ordinals, this.#postings, this.#terms);
  }

  readFrom(image: ImageReader): void {
    [this.#size, this.#termsEnd] = [image.number(), image.number()];
    [this.flags, this.#ordinals] = [image.array(this.flags), image.array(this.#ordinals)];
    [this.#postings, this.#terms] = [image.array(this.#postings), image.array(this.#terms)];
  }
}
