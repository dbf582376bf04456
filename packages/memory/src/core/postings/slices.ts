import { assert } from '@engram/kernel/internal/core';
import { isShared, zeros } from '../growable.js';
import type { ImagePart, ImageReader, ImageWriter } from '../table/table-image.js';

const pageBits = 16;
export const pageWordsMax = 1 << pageBits;
const pageMask = pageWordsMax - 1;
/** Enough for one or two short memories: a node can have a hundred thousand spaces, most of them tiny. */
const firstPageWords = 32;

/** Slices come in sizes 2^1 to 2^14 words; the class is the exponent. */
export const sliceClassMax = 14;

/**
 * A heap of 32-bit words, allocated in slices whose sizes are powers of two. Slices never move. Freed slices are kept
 * per size and reused first. The heap grows by pages: the first has 128 bytes, each next one twice the size, up to
 * 256 KiB. So a small heap needs little memory, a large one wastes little, and growing never copies data. An address
 * is `page << 16 | offset`; 0 is not a valid address.
 */
export class Slices implements ImagePart {
  readonly pages: Uint32Array[] = [new Uint32Array(firstPageWords)];
  #pageWords = firstPageWords;
  #words = firstPageWords;
  /** First free slice of each class; a free slice's first word is the address of the next. */
  #free = new Uint32Array(sliceClassMax + 1);
  /** Next unused word of the last page. Starts above 0, because 0 is not a valid address. */
  #next = 2;

  /** Allocates a slice of 2^`sliceClass` words with unspecified content. */
  allocate(sliceClass: number): number {
    assert(sliceClass >= 1 && sliceClass <= sliceClassMax, 'a slice class is from 1 to 14', { sliceClass });
    const reused = this.#free[sliceClass]!;
    if (reused !== 0) {
      this.#free[sliceClass] = this.pageOf(reused)[offsetOf(reused)]!;
      return reused;
    }
    const words = 1 << sliceClass;
    if (this.#next + words > this.#pageWords) this.#turnPage(words);
    const address = (this.pages.length - 1) * pageWordsMax + this.#next;
    this.#next += words;
    return address;
  }

  free(address: number, sliceClass: number): void {
    this.pageOf(address)[offsetOf(address)] = this.#free[sliceClass]!;
    this.#free[sliceClass] = address;
  }

  pageOf(address: number): Uint32Array {
    return this.pages[address >>> pageBits]!;
  }

  get bytes(): number {
    return this.#words * 4;
  }

  writeTo(image: ImageWriter): void {
    image.addNumbers(this.#pageWords, this.#words, this.#next, this.pages.length);
    image.addArrays(this.#free);
    for (const page of this.pages) image.arrays.push(page);
  }

  readFrom(image: ImageReader): void {
    [this.#pageWords, this.#words, this.#next] = [image.number(), image.number(), image.number()];
    this.#free = image.array(this.#free);
    this.pages.length = image.number();
    for (let page = 0; page < this.pages.length; page++) this.pages[page] = image.array(this.#free);
  }

  /**
   * Begins a new page, after the rest of the current one has become free slices, largest first. The page size doubles
   * up to the maximum, and faster if the requested slice needs more.
   */
  #turnPage(wordsNeeded: number): void {
    const base = (this.pages.length - 1) * pageWordsMax;
    for (let sliceClass = sliceClassMax; sliceClass >= 1; sliceClass--) {
      while (this.#next + (1 << sliceClass) <= this.#pageWords) {
        this.free(base + this.#next, sliceClass);
        this.#next += 1 << sliceClass;
      }
    }
    assert(this.pages.length < 65_536, 'a space index addresses at most 16 GiB of postings');
    this.#pageWords = Math.min(pageWordsMax, Math.max(2 * this.#pageWords, wordsNeeded));
    this.pages.push(zeros(Uint32Array, this.#pageWords, isShared(this.pages[0]!)));
    this.#words += this.#pageWords;
    this.#next = 0;
  }
}

export function offsetOf(address: number): number {
  return address & pageMask;
}

/** The smallest class whose slice holds this many words. */
export function sliceClassFor(words: number): number {
  let sliceClass = 1;
  while (1 << sliceClass < words) sliceClass++;
  return sliceClass;
}
