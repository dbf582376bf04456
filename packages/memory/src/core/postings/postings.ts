import { BlockLists, type RunVisitor } from './block-lists.js';
import { CountColumn } from './count-column.js';
import { FreeNumbers } from '../free-numbers.js';
import { grown, isShared, rowsAtFirst } from '../growable.js';
import { Marks } from './marks.js';
import type { OrdinalSet } from '../ordinal-set.js';
import { offsetOf, type Slices } from './slices.js';
import type { ImagePart, ImageReader, ImageWriter } from '../table/table-image.js';

/**
 * A posting is one 32-bit word: the ordinal of the memory in the upper 24 bits, the count of the term in that memory,
 * up to 255, in the lower 8.
 */
export const ordinalsMax = 2 ** 24;
export const termCountMax = 255;

export function packPosting(ordinal: number, count: number): number {
  return ((ordinal << 8) | (count < termCountMax ? count : termCountMax)) >>> 0;
}

export function ordinalIn(posting: number): number {
  return posting >>> 8;
}

export function countIn(posting: number): number {
  return posting & termCountMax;
}

/** A longer list is divided into blocks. */
const chainMax = heldThrough(11);
/** A shorter one becomes a chain again. */
const blocksMin = 3_000;
/** A list in blocks may become a column whenever it has grown by so many postings. */
const columnStep = 4_096;

/** A term with fewer memories always has a list, which is read in microseconds. */
export const columnHoldersMin = 1_000;
/** A term gets a column if more than this share of the memories contain it. All columns then take less than lists. */
const columnShare = 1 / 8;
/** It gets a list again if less than this share of its column is in use. */
const listShare = 1 / 32;
/** A step of a sweep reads about so many postings, and each list counts as a few. */
const sweep = { postingsPerStep: 131_072, postingsPerList: 64 } as const;

/**
 * For each term, the memories that contain it. The postings of a term are stored in a chain of slices that double in
 * size (2, 4, 8 … 2048 words), so a rare term needs only 8 bytes. The
 * first word of a slice is the address of the previous slice. The order of postings carries no meaning.
 *
 * A frequent term has one of the `BlockLists`, which takes little more than its postings. A common term has a `CountColumn` instead,
 * which recalls can search without reading all of it.
 *
 * A removal lowers the count of a term, and leaves a marked posting in its list. A sweep takes many of them out in one pass.
 */
export class Postings implements ImagePart {
  readonly marks = new Marks();
  readonly #slices: Slices;
  readonly #blocks: BlockLists;
  readonly #wordCount: (ordinal: number) => number;
  readonly #holdersMin: number;
  /**
   * Two words per term, next to each other because they are read together: the number of its postings, marked ones
   * included, and the address of its newest slice or its directory, 0 if there is none. Addresses of slices are even. For a term with a
   * column, the second word is odd: twice the number of the column, plus 1.
   */
  #heads = new Uint32Array(2 * rowsAtFirst);
  readonly #columns: CountColumn[] = [];
  readonly #columnNumbers = new FreeNumbers();
  /** About the number of memories: one more than the largest ordinal with which a list or a column grew. */
  #ordinalsEnd = 0;

  /** `wordCount` returns the length of a memory. */
  constructor(slices: Slices, wordCount: (ordinal: number) => number, holdersMin: number) {
    this.#slices = slices;
    this.#blocks = new BlockLists(slices);
    this.#wordCount = wordCount;
    this.#holdersMin = holdersMin;
  }

  /** The column of a common term; undefined for any other. */
  column(term: number): CountColumn | undefined {
    const address = this.#heads[2 * term + 1]!;
    return isColumn(address) ? this.#columns[address >>> 1] : undefined;
  }

  /** Exact number of memories that contain the term. */
  count(term: number): number {
    return this.length(term) - this.marks.postingsOf(term);
  }

  /** `count`, and the marked postings. */
  length(term: number): number {
    return this.#heads[2 * term] ?? 0;
  }

  /** Adds a posting of a memory with `words` words. */
  append(term: number, posting: number, words: number): void {
    const head = 2 * term;
    if (head >= this.#heads.length) this.#heads = grown(this.#heads, head + 2);
    this.marks.cover(ordinalIn(posting));
    const heads = this.#heads;
    const count = heads[head]! + 1;
    let tail = heads[head + 1]!;
    if (isColumn(tail)) {
      const column = this.#columns[tail >>> 1]!;
      const ordinal = ordinalIn(posting);
      if (ordinal >= column.counts.length) {
        this.#ordinalsEnd = Math.max(this.#ordinalsEnd, ordinal + 1);
        if (count < listShare * ordinal) {
          this.#toList(term);
          return this.append(term, posting, words);
        }
      }
      heads[head] = count;
      return column.set(ordinal, countIn(posting), words);
    }
    const hasBlocks = this.#hasBlocks(count - 1, tail);
    const sliceClass = newestClass(count);
    const fill = newestFill(count, sliceClass);
    if (hasBlocks ? count % columnStep === 0 : fill === 1) {
      this.#ordinalsEnd = Math.max(this.#ordinalsEnd, ordinalIn(posting) + 1);
      const holders = count - this.marks.postingsOf(term);
      if (holders >= this.#holdersMin && holders > columnShare * this.#ordinalsEnd) {
        this.#toColumn(term);
        return this.append(term, posting, words);
      }
    }
    if (hasBlocks || count > chainMax) {
      heads[head + 1] = this.#blocks.add(hasBlocks ? tail : this.#toBlocks(term), posting);
      heads[head] = count;
      return;
    }
    if (fill === 1) {
      const next = this.#slices.allocate(sliceClass);
      this.#slices.pageOf(next)[offsetOf(next)] = tail;
      heads[head + 1] = tail = next;
    }
    this.#slices.pageOf(tail)[offsetOf(tail) + fill] = posting;
    heads[head] = count;
  }

  /** Removes a memory from a term that it contains. The memory must be among the `marks`. */
  remove(term: number, ordinal: number): void {
    if (isColumn(this.#heads[2 * term + 1]!)) this.#removeFromColumn(term, ordinal);
    else if (this.count(term) === 1) this.#freeList(term);
    else this.marks.setPostingsOf(term, this.marks.postingsOf(term) + 1);
  }

  /** The same for memories that may not contain the term. It reads a list once. */
  removeAll(term: number, ordinals: readonly number[]): void {
    for (let at = 0; at < ordinals.length && this.column(term) !== undefined; at++)
      if (this.column(term)!.count(ordinals[at]!) !== 0) this.#removeFromColumn(term, ordinals[at]!);
    if (this.column(term) !== undefined) return;
    const { flags } = this.marks;
    let marked = 0;
    this.eachRun(term, (words, from, to) => {
      let found = 0;
      for (let i = from; i < to; i++) found += flags[ordinalIn(words[i]!)]!;
      marked += found;
    });
    if (marked === this.length(term)) this.#freeList(term);
    else this.marks.setPostingsOf(term, marked);
  }

  /** Takes the marked postings out of some lists. Returns whether all are gone. No removal may be under way. */
  sweepSome(): boolean {
    for (let read = 0; read < sweep.postingsPerStep; read += sweep.postingsPerList) {
      const term = this.marks.takeTerm();
      if (term === undefined) return true;
      read += this.length(term);
      this.#sweep(term);
    }
    return false;
  }

  /**
   * The postings of a term without the marked ones, in no particular order; none for an undefined term. Valid until the next call.
   * A copy, because a loop over one array is several times as fast as a function call for each posting.
   */
  of(term: number | undefined): Uint32Array {
    const length = term === undefined ? 0 : this.length(term);
    if (term === undefined || length === 0) return copied.subarray(0, 0);
    const column = this.column(term);
    if (column === undefined && this.marks.postingsOf(term) === 0) return this.#withMarked(term);
    copied = grown(copied, length);
    let next = 0;
    if (column === undefined) {
      this.eachRun(term, (words, from, to) => (next = copyUnflagged(words, from, to, this.marks.flags, next)));
    } else {
      for (let ordinal = 0; next < length; ordinal++) {
        if (column.counts[ordinal] !== 0) copied[next++] = packPosting(ordinal, column.counts[ordinal]!);
      }
    }
    return copied.subarray(0, next);
  }

  /** Like `of`, for only these memories. */
  among(term: number, members: OrdinalSet): Uint32Array {
    const { ordinals, bits } = members;
    copied = grown(copied, ordinals.length);
    let next = 0;
    const column = this.column(term);
    if (column === undefined)
      this.eachRun(term, (words, from, to) => (next = copyMembers(words, from, to, bits, next)));
    else
      for (let at = 0; at < ordinals.length; at++) {
        const count = column.count(ordinals[at]!);
        if (count !== 0) copied[next++] = packPosting(ordinals[at]!, count);
      }
    return copied.subarray(0, next);
  }

  get bytes(): number {
    return this.#columns.reduce((sum, column) => sum + column.bytes, this.#heads.byteLength + this.marks.bytes);
  }

  /** Without the slices. */
  writeTo(image: ImageWriter): void {
    image.addNumbers(this.#ordinalsEnd);
    image.addArrays(this.#heads);
    this.marks.writeTo(image);
    this.#columnNumbers.writeTo(image);
    for (const column of this.#columns) column.writeTo(image);
  }

  readFrom(image: ImageReader): void {
    this.#ordinalsEnd = image.number();
    this.#heads = image.array(this.#heads);
    this.marks.readFrom(image);
    this.#columnNumbers.readFrom(image);
    this.#columns.length = this.#columnNumbers.end;
    for (let at = 0; at < this.#columns.length; at++) (this.#columns[at] ??= new CountColumn()).readFrom(image);
  }

  /** `of` for a list, with the marked postings. */
  #withMarked(term: number): Uint32Array {
    copied = grown(copied, this.length(term));
    let next = 0;
    this.eachRun(term, (words, from, to) => {
      for (let i = from; i < to; i++) copied[next++] = words[i]!;
    });
    return copied.subarray(0, next);
  }

  #sweep(term: number): void {
    const head = 2 * term;
    const left = this.count(term);
    if (this.#hasBlocks(left, this.#heads[head + 1]!)) {
      this.#heads[head + 1] = this.#blocks.removeAll(this.#heads[head + 1]!, this.marks.flags);
      this.marks.setPostingsOf(term, 0);
    } else {
      const postings = this.of(term);
      this.#freeList(term);
      this.#heads[head + 1] = this.#chainOf(postings);
    }
    this.#heads[head] = left;
  }

  /** Returns the address of its newest slice. */
  #chainOf(postings: Uint32Array): number {
    let tail = 0;
    for (let sliceClass = 1, from = 0; from < postings.length; sliceClass++) {
      const address = this.#slices.allocate(sliceClass);
      const words = this.#slices.pageOf(address);
      const to = Math.min(postings.length, heldThrough(sliceClass));
      let at = offsetOf(address);
      words[at++] = tail;
      while (from < to) words[at++] = postings[from++]!;
      tail = address;
    }
    return tail;
  }

  #hasBlocks(count: number, address: number): boolean {
    return count >= blocksMin && this.#blocks.isList(address);
  }

  /** The caller sets the head of the term. */
  #toBlocks(term: number): number {
    const postings = this.#withMarked(term);
    this.#freeSlices(term);
    return this.#blocks.create(postings);
  }

  #removeFromColumn(term: number, ordinal: number): void {
    const column = this.column(term)!;
    column.remove(ordinal, this.#wordCount);
    const left = --this.#heads[2 * term]!;
    if (left < listShare * column.counts.length) this.#toList(term);
  }

  #toColumn(term: number): void {
    const column = new CountColumn(isShared(this.#heads));
    const postings = this.of(term);
    for (const posting of postings) {
      column.set(ordinalIn(posting), countIn(posting), this.#wordCount(ordinalIn(posting)));
    }
    this.#freeList(term);
    const number = this.#columnNumbers.take();
    this.#columns[number] = column;
    this.#heads[2 * term] = postings.length;
    this.#heads[2 * term + 1] = 2 * number + 1;
  }

  /** Leaves the term without postings. */
  #freeList(term: number): void {
    this.#freeSlices(term);
    this.#heads[2 * term] = 0;
    this.marks.setPostingsOf(term, 0);
  }

  #freeSlices(term: number): void {
    const head = 2 * term;
    if (this.#hasBlocks(this.#heads[head]!, this.#heads[head + 1]!)) {
      this.#blocks.free(this.#heads[head + 1]!);
      this.#heads[head + 1] = 0;
      return;
    }
    for (let left = this.#heads[head]!; left > 0;) {
      const address = this.#heads[head + 1]!;
      const sliceClass = newestClass(left);
      left -= newestFill(left, sliceClass);
      this.#heads[head + 1] = this.#slices.pageOf(address)[offsetOf(address)]!;
      this.#slices.free(address, sliceClass);
    }
  }

  #toList(term: number): void {
    const postings = this.of(term).slice();
    const head = 2 * term;
    const number = this.#heads[head + 1]! >>> 1;
    this.#columns[number] = new CountColumn(isShared(this.#heads));
    this.#columnNumbers.giveBack(number);
    this.#heads.fill(0, head, head + 2);
    for (const posting of postings) this.append(term, posting, this.#wordCount(ordinalIn(posting)));
  }

  /** Visits the postings of a list, marked ones too, in runs: `words[from]` up to but not including `words[to]`. */
  eachRun(term: number, visit: RunVisitor): void {
    let left = this.length(term);
    let address = this.#heads[2 * term + 1] ?? 0;
    if (this.#hasBlocks(left, address)) return this.#blocks.eachRun(address, visit);
    while (left > 0) {
      const fill = newestFill(left, newestClass(left));
      const words = this.#slices.pageOf(address);
      const offset = offsetOf(address);
      visit(words, offset + 1, offset + 1 + fill);
      address = words[offset]!;
      left -= fill;
    }
  }
}

function isColumn(address: number): boolean {
  return (address & 1) === 1;
}

/** What `of` returned last. */
let copied = new Uint32Array(64);

/** Adds the postings of a run whose memories have their bit set to `copied`. Returns its new length. */
function copyMembers(words: Uint32Array, from: number, to: number, bits: Int32Array, length: number): number {
  for (let at = from; at < to; at++) {
    const ordinal = words[at]! >>> 8;
    if ((bits[ordinal >>> 5]! & (1 << ordinal)) !== 0) copied[length++] = words[at]!;
  }
  return length;
}

/** Adds those whose memories have no flag. A branch would be mispredicted at each of the others. */
function copyUnflagged(words: Uint32Array, from: number, to: number, flags: Uint8Array, length: number): number {
  for (let at = from; at < to; at++) {
    copied[length] = words[at]!;
    length += 1 - flags[words[at]! >>> 8]!;
  }
  return length;
}

/** The capacity of all slices up to and including a class: the sum of 2^c − 1 over the classes. */
function heldThrough(sliceClass: number): number {
  return (1 << (sliceClass + 1)) - 2 - sliceClass;
}

/** The class of the newest slice in a chain of `count` postings, 1 or more. */
function newestClass(count: number): number {
  // Up to a class, the slices hold 2^(class + 1) − 2 − class postings. The logarithm of the count is the class or 1 less.
  return 31 - Math.clz32(count + 32 - Math.clz32(count));
}

/** How many postings the newest slice of such a chain holds, 1 or more; all before it are full. */
function newestFill(count: number, sliceClass: number): number {
  return count - heldThrough(sliceClass - 1);
}
