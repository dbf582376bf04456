import { assert } from '@engram/kernel';
import { FreeNumbers } from './free-numbers.js';
import { grown } from './growable.js';
import type { ImagePart, ImageReader, ImageWriter } from './table-image.js';

const chunkMax = 512;

/** Orders two ordinals by (whenMs, id); 0 only for the same memory. */
export type TimeOrder = (a: number, b: number) => number;

/** The position of a memory on the timeline; valid until the next insertion or removal. */
export interface Place {
  readonly chunk: number;
  readonly slot: number;
}

/**
 * All memories of a space ordered by time, then by id. Stored as sorted chunks of up to 512 ordinals, so inserting an
 * older memory moves only the end of one chunk; inserting in order only appends.
 */
export class Timeline implements ImagePart {
  readonly #order: TimeOrder;
  /** Each block of `chunkMax` places holds one chunk. */
  #members = new Uint32Array(0);
  readonly #blocks = new FreeNumbers();
  /** For the chunks in order: where they begin in `members`, and their lengths. */
  #starts = new Uint32Array(0);
  #lengths = new Uint16Array(0);
  #size = 0;

  constructor(order: TimeOrder) {
    this.#order = order;
  }

  get size(): number {
    return this.#size;
  }

  get #chunks(): number {
    return this.#blocks.taken;
  }

  insert(ordinal: number): void {
    const last = this.last();
    const isLast = last === undefined || this.#order(last, ordinal) < 0;
    let { chunk, slot } = isLast ? this.#placeBehindLast() : this.placeOf(ordinal);
    if (this.#lengths[chunk] === chunkMax) {
      this.#split(chunk);
      if (slot > chunkMax / 2) [chunk, slot] = [chunk + 1, slot - chunkMax / 2];
    }
    const start = this.#starts[chunk]!;
    const end = start + this.#lengths[chunk]!++;
    this.#members = grown(this.#members, end + 1);
    if (!isLast) this.#members.copyWithin(start + slot + 1, start + slot, end);
    this.#members[start + slot] = ordinal;
    this.#size++;
  }

  /** A full last chunk stays full instead of being split in half. */
  #placeBehindLast(): Place {
    if (this.#chunks === 0 || this.#lengths[this.#chunks - 1] === chunkMax) this.#addChunk(this.#chunks);
    return { chunk: this.#chunks - 1, slot: this.#lengths[this.#chunks - 1]! };
  }

  #split(chunk: number): void {
    this.#addChunk(chunk + 1);
    const [from, to] = [this.#starts[chunk]!, this.#starts[chunk + 1]!];
    this.#members = grown(this.#members, to + chunkMax);
    this.#members.copyWithin(to, from + chunkMax / 2, from + chunkMax);
    this.#lengths[chunk] = this.#lengths[chunk + 1] = chunkMax / 2;
  }

  #addChunk(chunk: number): void {
    const chunks = this.#chunks;
    this.#starts = grown(this.#starts, chunks + 1).copyWithin(chunk + 1, chunk, chunks);
    this.#lengths = grown(this.#lengths, chunks + 1).copyWithin(chunk + 1, chunk, chunks);
    this.#starts[chunk] = this.#blocks.take() * chunkMax;
    this.#lengths[chunk] = 0;
  }

  remove(ordinal: number): void {
    const { chunk, slot } = this.placeOf(ordinal);
    const isThere = chunk < this.#chunks && this.#at(chunk, slot) === ordinal;
    assert(isThere, 'a memory is on the timeline until it is removed', { ordinal });
    const start = this.#starts[chunk]!;
    this.#members.copyWithin(start + slot, start + slot + 1, start + this.#lengths[chunk]!--);
    this.#size--;
    if (this.#lengths[chunk] !== 0) return;
    this.#starts.copyWithin(chunk, chunk + 1, this.#chunks);
    this.#lengths.copyWithin(chunk, chunk + 1, this.#chunks);
    this.#blocks.giveBack(start / chunkMax);
  }

  #at(chunk: number, slot: number): number {
    return this.#members[this.#starts[chunk]! + slot]!;
  }

  /** The position of the memory, or the position to insert it. */
  placeOf(ordinal: number): Place {
    return this.firstWhere((member) => this.#order(member, ordinal) >= 0);
  }

  /**
   * The position of the first member for which `reached` is true. It must be true for all later members too. The
   * position after the last member if it is true for none.
   */
  firstWhere(reached: (ordinal: number) => boolean): Place {
    const chunk = bisect(this.#chunks, (i) => reached(this.#at(i, this.#lengths[i]! - 1)));
    return {
      chunk,
      slot: chunk === this.#chunks ? 0 : bisect(this.#lengths[chunk]!, (i) => reached(this.#at(chunk, i))),
    };
  }

  /** The ordinals before a position, latest first. */
  *backwardFrom(place: Place): Generator<number, void> {
    for (let chunk = Math.min(place.chunk, this.#chunks - 1); chunk >= 0; chunk--) {
      for (let slot = (chunk === place.chunk ? place.slot : this.#lengths[chunk]!) - 1; slot >= 0; slot--)
        yield this.#at(chunk, slot);
    }
  }

  /** The ordinals at and after a position, earliest first. */
  *forwardFrom(place: Place): Generator<number, void> {
    for (let chunk = place.chunk; chunk < this.#chunks; chunk++) {
      for (let slot = chunk === place.chunk ? place.slot : 0; slot < this.#lengths[chunk]!; slot++)
        yield this.#at(chunk, slot);
    }
  }

  /** The memory with up to `reach` neighbours on each side, ordered by time, and its index in that list. */
  around(ordinal: number, reach: number): { readonly ordinals: readonly number[]; readonly at: number } {
    const place = this.placeOf(ordinal);
    const first = place.slot - reach;
    const end = place.slot + reach + 1;
    const ordinals: number[] = [];
    // Nearly always, one chunk has them all.
    if (place.chunk < this.#chunks && first >= 0 && end <= this.#lengths[place.chunk]!) {
      for (let slot = first; slot < end; slot++) ordinals.push(this.#at(place.chunk, slot));
      return { ordinals, at: reach };
    }
    for (const before of this.backwardFrom(place)) if (ordinals.push(before) === reach) break;
    ordinals.reverse();
    const at = ordinals.length;
    for (const after of this.forwardFrom(place)) if (ordinals.push(after) > at + reach) break;
    return { ordinals, at };
  }

  first(): number | undefined {
    return this.#size === 0 ? undefined : this.#at(0, 0);
  }

  last(): number | undefined {
    return this.#size === 0 ? undefined : this.#at(this.#chunks - 1, this.#lengths[this.#chunks - 1]! - 1);
  }

  /** The position after the last member. */
  get end(): Place {
    return { chunk: this.#chunks, slot: 0 };
  }

  get bytes(): number {
    return this.#members.byteLength + this.#starts.byteLength + this.#lengths.byteLength;
  }

  writeTo(image: ImageWriter): void {
    this.#blocks.writeTo(image);
    image.addNumbers(this.#size);
    image.addArrays(this.#members, this.#starts, this.#lengths);
  }

  readFrom(image: ImageReader): void {
    this.#blocks.readFrom(image);
    this.#size = image.number();
    this.#members = image.array(this.#members);
    this.#starts = image.array(this.#starts);
    this.#lengths = image.array(this.#lengths);
  }
}

/** The smallest index for which `reached` is true; `length` if it is true for none. */
function bisect(length: number, reached: (index: number) => boolean): number {
  let low = 0;
  let high = length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (reached(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}
