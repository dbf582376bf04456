import { stopWords } from '../text/english.js';
import { grown } from '../growable.js';
import type { ImagePart, ImageReader, ImageWriter } from '../table/table-image.js';

/** Number of 32-bit words per memory, with one bit for each stop word. */
export const stopWordSetWords = Math.ceil(stopWords.length / 32);

/**
 * The stop words that each memory contains. Nearly every memory has some, so postings for them would take a third of
 * the index for words that are rarely searched. A bit set takes 24 bytes per memory, and is read only for a cue that
 * consists of stop words.
 */
export class StopWordSets implements ImagePart {
  #rows = new Uint32Array(0);

  /** @param bits One for each stop word. */
  set(ordinal: number, bits: ArrayLike<number>): void {
    const first = ordinal * stopWordSetWords;
    if (first + stopWordSetWords > this.#rows.length) this.#rows = grown(this.#rows, first + stopWordSetWords);
    for (let i = 0; i < stopWordSetWords; i++) this.#rows[first + i] = bits[i]!;
  }

  /** Visits the memories that contain a stop word. Reads the sets of all memories. */
  eachHolder(stopWord: number, visit: (ordinal: number) => void): void {
    const bit = 1 << (stopWord & 31);
    for (let at = stopWord >>> 5; at < this.#rows.length; at += stopWordSetWords) {
      if ((this.#rows[at]! & bit) !== 0) visit((at - (stopWord >>> 5)) / stopWordSetWords);
    }
  }

  count(stopWord: number): number {
    let holders = 0;
    this.eachHolder(stopWord, () => {
      holders++;
    });
    return holders;
  }

  clear(ordinal: number): void {
    this.#rows.fill(0, ordinal * stopWordSetWords, (ordinal + 1) * stopWordSetWords);
  }

  get bytes(): number {
    return this.#rows.byteLength;
  }

  writeTo(image: ImageWriter): void {
    image.addArrays(this.#rows);
  }

  readFrom(image: ImageReader): void {
    this.#rows = image.array(this.#rows);
  }
}
