import { assert } from '@engram/kernel/internal/core';
import { FreeNumbers } from '../free-numbers.js';
import { grown } from '../growable.js';
import type { ImagePart, ImageReader, ImageWriter } from '../table/table-image.js';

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
  /** For the chunks in order: where they begin in `members`. */
  #starts = new Uint32Array(0);
  /** By block: the length of its chunk. */
  #lengths = new Uint16Array(0);
  /** By ordinal: where it was put in `members`. Other memories may have shifted it since, within its block. */
  #homes = new Uint32Array(0);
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
    let { chunk, slot } = isLast ? this.#placeBehindLast() : this.#placeBeforeLast(ordinal);
    if (this.#length(chunk) === chunkMax) {
      this.#split(chunk);
      if (slot > chunkMax / 2) [chunk, slot] = [chunk + 1, slot - chunkMax / 2];
    }
    const start = this.#starts[chunk]!;
    const end = start + this.#lengths[start / chunkMax]!++;
    this.#members = grown(this.#members, end + 1);
    if (!isLast) this.#members.copyWithin(start + slot + 1, start + slot, end);
    this.#members[start + slot] = ordinal;
    this.#homes = grown(this.#homes, ordinal + 1);
    this.#homes[ordinal] = start + slot;
    this.#size++;
  }

  /** A full last chunk stays full instead of being split in half. */
  #placeBehindLast(): Place {
    if (this.#chunks === 0 || this.#length(this.#chunks - 1) === chunkMax) this.#addChunk(this.#chunks);
    return { chunk: this.#chunks - 1, slot: this.#length(this.#chunks - 1) };
  }

  /** Memories of one millisecond arrive in any order of their ids, so most that are not the last are close to it. */
  #placeBeforeLast(ordinal: number): Place {
    const chunk = this.#chunks - 1;
    const last = this.#length(chunk) - 1;
    for (let slot = last; slot > Math.max(0, last - 8); slot--)
      if (this.#order(this.#at(chunk, slot - 1), ordinal) < 0) return { chunk, slot };
    return this.placeOf(ordinal);
  }

  #split(chunk: number): void {
    this.#addChunk(chunk + 1);
    const [from, to] = [this.#starts[chunk]!, this.#starts[chunk + 1]!];
    this.#members = grown(this.#members, to + chunkMax);
    this.#members.copyWithin(to, from + chunkMax / 2, from + chunkMax);
    this.#lengths[from / chunkMax] = this.#lengths[to / chunkMax] = chunkMax / 2;
    for (let at = to; at < to + chunkMax / 2; at++) this.#homes[this.#members[at]!] = at;
  }

  #addChunk(chunk: number): void {
    const chunks = this.#chunks;
    this.#starts = grown(this.#starts, chunks + 1).copyWithin(chunk + 1, chunk, chunks);
    const block = this.#blocks.take();
    this.#starts[chunk] = block * chunkMax;
    this.#lengths = grown(this.#lengths, block + 1);
    this.#lengths[block] = 0;
  }

  remove(ordinal: number): void {
    const block = Math.floor(this.#homes[ordinal]! / chunkMax);
    const start = block * chunkMax;
    const end = start + this.#lengths[block]!;
    const at = this.#members.indexOf(ordinal, start);
    assert(at >= 0 && at < end, 'a memory is on the timeline until it is removed', { ordinal });
    this.#members.copyWithin(at, at + 1, end);
    this.#size--;
    if (--this.#lengths[block]! !== 0) return;
    const chunk = this.#starts.indexOf(start);
    this.#starts.copyWithin(chunk, chunk + 1, this.#chunks);
    this.#blocks.giveBack(block);
  }

  #length(chunk: number): number {
    return this.#lengths[this.#starts[chunk]! / chunkMax]!;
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
    const chunk = bisect(this.#chunks, (i) => reached(this.#at(i, this.#length(i) - 1)));
    return {
      chunk,
      slot: chunk === this.#chunks ? 0 : bisect(this.#length(chunk), (i) => reached(this.#at(chunk, i))),
    };
  }

  /** The number of members from one position up to a later one. */
  countBetween(from: Place, to: Place): number {
    let count = to.slot - from.slot;
    for (let chunk = from.chunk; chunk < to.chunk; chunk++) count += this.#length(chunk);
    return count;
  }

  /** The ordinals before a position, latest first. */
  *backwardFrom(place: Place): Generator<number, void> {
    for (let chunk = Math.min(place.chunk, this.#chunks - 1); chunk >= 0; chunk--) {
      for (let slot = (chunk === place.chunk ? place.slot : this.#length(chunk)) - 1; slot >= 0; slot--)
        yield this.#at(chunk, slot);
    }
  }

  /** The ordinals at and after a position, earliest first. */
  *forwardFrom(place: Place): Generator<number, void> {
    for (let chunk = place.chunk; chunk < this.#chunks; chunk++) {
      for (let slot = chunk === place.chunk ? place.slot : 0; slot < this.#length(chunk); slot++)
        yield this.#at(chunk, slot);
    }
  }

  /** A member with up to `reach` neighbours on each side, ordered by time, and its index in that list. */
  around(ordinal: number, reach: number): { readonly ordinals: readonly number[]; readonly at: number } {
    const members = this.#members;
    const home = this.#homes[ordinal]!;
    const start = home - (home % chunkMax);
    const end = start + this.#lengths[start / chunkMax]!;
    const found = nearest(members, ordinal, Math.min(home, end - 1), start, end);
    const ordinals: number[] = [];
    // Nearly always, one chunk has them all.
    if (found - reach >= start && found + reach < end) {
      for (let at = found - reach; at <= found + reach; at++) ordinals.push(members[at]!);
      return { ordinals, at: reach };
    }
    const place = this.placeOf(ordinal);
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
    return this.#size === 0 ? undefined : this.#at(this.#chunks - 1, this.#length(this.#chunks - 1) - 1);
  }

  /** The position after the last member. */
  get end(): Place {
    return { chunk: this.#chunks, slot: 0 };
  }

  get bytes(): number {
    return this.#members.byteLength + this.#starts.byteLength + this.#lengths.byteLength + this.#homes.byteLength;
  }

  writeTo(image: ImageWriter): void {
    this.#blocks.writeTo(image);
    image.addNumbers(this.#size);
    image.addArrays(this.#members, this.#starts, this.#lengths, this.#homes);
  }

  readFrom(image: ImageReader): void {
    this.#blocks.readFrom(image);
    this.#size = image.number();
    this.#members = image.array(this.#members);
    this.#starts = image.array(this.#starts);
    this.#lengths = image.array(this.#lengths);
    this.#homes = image.array(this.#homes);
  }
}

/** Where a value is between `start` and `end`, searched in both directions from a guess. -1 if it is not there. */
function nearest(values: Uint32Array, value: number, guess: number, start: number, end: number): number {
  for (let up = guess, down = guess - 1; up < end || down >= start; up++, down--) {
    if (up < end && values[up] === value) return up;
    if (down >= start && values[down] === value) return down;
  }
  return -1;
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
