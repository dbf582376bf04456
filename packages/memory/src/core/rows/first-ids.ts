import { grown } from '../growable.js';
import type { ImagePart, ImageReader, ImageWriter } from '../table/table-image.js';

/** A small block has 64 ordinals, a large one 64 small blocks. */
const bits = 6;
const blockSize = 1 << bits;
const none = -1;

export interface OrderedIds {
  isInUse(ordinal: number): boolean;
  /** Below 0 if the id of the first memory precedes that of the second. */
  compare(a: number, b: number): number;
}

/** For blocks of ordinals, the memory with the first id. Among equal matches, the first ids win. */
export class FirstIds implements ImagePart {
  readonly #ids: OrderedIds;
  /** Ordinals plus 1. */
  #small = new Uint32Array(0);
  #large = new Uint32Array(0);

  constructor(ids: OrderedIds) {
    this.#ids = ids;
  }

  added(ordinal: number): void {
    this.#small = grown(this.#small, (ordinal >> bits) + 1);
    this.#large = grown(this.#large, (ordinal >> (2 * bits)) + 1);
    if (this.#lower(this.#small, ordinal >> bits, ordinal)) this.#lower(this.#large, ordinal >> (2 * bits), ordinal);
  }

  /** Must be called once the ordinal is not in use. */
  removed(ordinal: number): void {
    const [small, large] = [ordinal >> bits, ordinal >> (2 * bits)];
    if (this.#small[small] !== ordinal + 1) return;
    this.#small[small] = 0;
    for (let other = small << bits; other < (small << bits) + blockSize; other++)
      if (this.#ids.isInUse(other)) this.#lower(this.#small, small, other);
    if (this.#large[large] !== ordinal + 1) return;
    this.#large[large] = 0;
    for (const first of this.#small.subarray(large << bits, (large << bits) + blockSize))
      if (first !== 0) this.#lower(this.#large, large, first - 1);
  }

  /** An ordinal before which all memories from `from` on have ids after that of `than`. `from` if that is not certain for any. */
  endOfLater(from: number, than: number): number {
    if (this.#areLater(this.#large, from >> (2 * bits), than)) return ((from >> (2 * bits)) + 1) << (2 * bits);
    return this.#areLater(this.#small, from >> bits, than) ? ((from >> bits) + 1) << bits : from;
  }

  writeTo(image: ImageWriter): void {
    image.addArrays(this.#small, this.#large);
  }

  readFrom(image: ImageReader): void {
    [this.#small, this.#large] = [image.array(this.#small), image.array(this.#large)];
  }

  #areLater(firsts: Uint32Array, block: number, than: number): boolean {
    const first = (firsts[block] ?? 0) - 1;
    return first === none || this.#ids.compare(first, than) > 0;
  }

  /** Returns whether the memory is the first of its block now. */
  #lower(firsts: Uint32Array, block: number, ordinal: number): boolean {
    if (!this.#areLater(firsts, block, ordinal)) return false;
    firsts[block] = ordinal + 1;
    return true;
  }
}
