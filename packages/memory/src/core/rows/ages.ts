import { grown } from '../growable.js';
import type { ImagePart, ImageReader, ImageWriter } from '../table/table-image.js';

const blockBits = 8;

/** A time by ordinal, and the earliest for each block of ordinals, so that expiry passes over the blocks without old memories. */
export class Ages implements ImagePart {
  #fromMs = new Float64Array(0);
  #earliestMs = new Float64Array(0);
  #end = 0;

  /** The last ordinal of the same block. */
  static lastNear(ordinal: number): number {
    return ordinal | ((1 << blockBits) - 1);
  }

  /** No ordinal from here on has a time. */
  get end(): number {
    return this.#end;
  }

  /** Infinity for an ordinal without a time. */
  at(ordinal: number): number {
    return ordinal < this.#end ? this.#fromMs[ordinal]! : Infinity;
  }

  /** A lower bound for the times from this ordinal to the end of its block. */
  earliestNear(ordinal: number): number {
    return ordinal < this.#end ? this.#earliestMs[ordinal >> blockBits]! : Infinity;
  }

  added(ordinal: number, fromMs: number): void {
    if (fromMs === Infinity) return;
    const block = ordinal >> blockBits;
    if (ordinal >= this.#end) this.#extendTo(ordinal);
    if (fromMs < this.#earliestMs[block]!) this.#earliestMs[block] = fromMs;
    this.#fromMs[ordinal] = fromMs;
  }

  #extendTo(ordinal: number): void {
    const lastBlock = ordinal >> blockBits;
    this.#fromMs = grown(this.#fromMs, ordinal + 1);
    this.#earliestMs = grown(this.#earliestMs, lastBlock + 1);
    for (let block = ((this.#end - 1) >> blockBits) + 1; block <= lastBlock; block++)
      this.#earliestMs[block] = Infinity;
    while (this.#end <= ordinal) this.#fromMs[this.#end++] = Infinity;
  }

  removed(ordinal: number): void {
    if (this.at(ordinal) === Infinity) return;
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
    for (let ordinal = from; ordinal < this.#end && ordinals.length < limit;) {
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
