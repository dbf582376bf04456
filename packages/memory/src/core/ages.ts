import { grown } from './growable.js';
import type { Memory } from './memory.js';
import { pinnedTag } from './reserved-names.js';
import type { ImagePart, ImageReader, ImageWriter } from './table-image.js';

const blockBits = 8;

/** From when a time to live counts for a memory. */
export const agesFromMs = ({ tags, storedAtMs }: Memory): number => (tags.includes(pinnedTag) ? Infinity : storedAtMs);

/** `agesFromMs` by ordinal, and the earliest for each block of ordinals, so that expiry passes over the blocks without old memories. */
export class Ages implements ImagePart {
  #fromMs = new Float64Array(0);
  #earliestMs = new Float64Array(0);
  #end = 0;

  /** Ordinals come into use without gaps. @param fromMs -Infinity if it is unknown. */
  added(ordinal: number, fromMs: number): void {
    const block = ordinal >> blockBits;
    if (ordinal >= this.#fromMs.length) this.#fromMs = grown(this.#fromMs, ordinal + 1);
    if (block >= this.#earliestMs.length) this.#earliestMs = grown(this.#earliestMs, block + 1);
    if (block << blockBits >= this.#end || fromMs < this.#earliestMs[block]!) this.#earliestMs[block] = fromMs;
    this.#fromMs[ordinal] = fromMs;
    this.#end = Math.max(this.#end, ordinal + 1);
  }

  removed(ordinal: number): void {
    const block = ordinal >> blockBits;
    const wasEarliest = this.#fromMs[ordinal] === this.#earliestMs[block];
    this.#fromMs[ordinal] = Infinity;
    if (!wasEarliest) return;
    let earliestMs = Infinity;
    for (let other = block << blockBits, end = this.#endOf(block); other < end; other++)
      if (this.#fromMs[other]! < earliestMs) earliestMs = this.#fromMs[other]!;
    this.#earliestMs[block] = earliestMs;
  }

  /** The next `limit` ordinals whose time is `untilMs` or earlier, and the earliest time of those that it has passed over. */
  until(untilMs: number, from: number, limit: number): { readonly ordinals: number[]; readonly laterMs: number } {
    const ordinals: number[] = [];
    let laterMs = Infinity;
    for (let ordinal = from; ordinal < this.#end && ordinals.length < limit; ) {
      const block = ordinal >> blockBits;
      const skipsBlock = this.#earliestMs[block]! > untilMs;
      const ms = skipsBlock ? this.#earliestMs[block]! : this.#fromMs[ordinal]!;
      if (ms <= untilMs) ordinals.push(ordinal);
      else if (ms < laterMs) laterMs = ms;
      ordinal = skipsBlock ? this.#endOf(block) : ordinal + 1;
    }
    return { ordinals, laterMs };
  }

  get bytes(): number {
    return this.#fromMs.byteLength + this.#earliestMs.byteLength;
  }

  writeTo(image: ImageWriter): void {
    image.addNumbers(this.#end);
    image.addArrays(this.#fromMs, this.#earliestMs);
  }

  readFrom(image: ImageReader): void {
    this.#end = image.number();
    [this.#fromMs, this.#earliestMs] = [image.array(this.#fromMs), image.array(this.#earliestMs)];
  }

  #endOf(block: number): number {
    return Math.min(this.#end, (block + 1) << blockBits);
  }
}
