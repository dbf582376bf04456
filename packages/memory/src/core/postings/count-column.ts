import { longer, zeros } from '../growable.js';
import type { ImagePart, ImageReader, ImageWriter } from '../table/table-image.js';

/** Ordinals are divided into ranges of this size. */
const rangeBits = 4;
export const rangeSize = 1 << rangeBits;

/**
 * How often one term occurs in each memory, as one byte for each ordinal. For a common term, this takes less memory
 * than a list of postings, and the count of any memory can be read or removed without a search.
 *
 * Each range also has an upper bound for the weight of the term (`saturation` in `bm25.ts`), which holds for any mean
 * length: no memory of the range gives the term more weight than one with the count `most` and `words` words would.
 * This is so because `words / most` is never above the quotient of length and count of such a memory.
 */
export class CountColumn implements ImagePart {
  /** Complete ranges. Memories beyond the end do not contain the term. */
  counts: Uint8Array;
  /** 0 only if no memory of the range contains the term. */
  most: Uint8Array;
  /** At most 255, also for longer memories. */
  words: Uint8Array;

  /** @param shared Whether its arrays are in shared memory. */
  constructor(shared = false) {
    this.counts = this.most = this.words = zeros(Uint8Array, 0, shared);
  }

  count(ordinal: number): number {
    return ordinal < this.counts.length ? this.counts[ordinal]! : 0;
  }

  set(ordinal: number, count: number, words: number): void {
    const range = ordinal >> rangeBits;
    if (ordinal >= this.counts.length) this.#grow(range + 1);
    this.counts[ordinal] = count;
    this.#raiseBound(range, count, words);
  }

  /** If the memory may have set the bound of the range, that is calculated again from the lengths of the others. */
  remove(ordinal: number, wordCount: (ordinal: number) => number): void {
    const range = ordinal >> rangeBits;
    const count = this.counts[ordinal]!;
    const most = this.most[range]!;
    this.counts[ordinal] = 0;
    const hasMost = count === most && most > 1;
    if (!hasMost && Math.min(wordCount(ordinal), 255) * most >= (this.words[range]! + 1) * count) return;
    this.most[range] = 0;
    const from = range << rangeBits;
    for (let other = from; other < from + rangeSize; other++) {
      if (this.counts[other] !== 0) this.#raiseBound(range, this.counts[other]!, wordCount(other));
    }
  }

  get bytes(): number {
    return this.counts.byteLength + this.most.byteLength + this.words.byteLength;
  }

  writeTo(image: ImageWriter): void {
    image.addArrays(this.counts, this.most, this.words);
  }

  readFrom(image: ImageReader): void {
    [this.counts, this.most, this.words] = [image.array(this.counts), image.array(this.most), image.array(this.words)];
  }

  /** Grows by an eighth, not to twice the length: a space has a dozen or two of these columns. */
  #grow(rangesNeeded: number): void {
    const ranges = rangesNeeded + (rangesNeeded >> 3);
    this.counts = longer(this.counts, ranges << rangeBits);
    this.most = longer(this.most, ranges);
    this.words = longer(this.words, ranges);
  }

  /** A byte stores a fraction rounded down. That can only make the bound higher. */
  #raiseBound(range: number, count: number, words: number): void {
    const most = this.most[range]!;
    const known = this.words[range]!;
    if (count === most) {
      if (words < known) this.words[range] = words;
    } else if (count < most) {
      if (words * most < known * count) this.words[range] = (words * most) / count;
    } else {
      this.most[range] = count;
      this.words[range] = Math.min(words, most === 0 ? 255 : (known * count) / most, 255);
    }
  }
}
