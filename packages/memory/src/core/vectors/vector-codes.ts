import { blockSize } from './code-kernels.js';
import { codeBytesOf, CodePage, type CodeColumn } from './code-page.js';
import type { CodedCue, SignPlan } from './coded-cue.js';
import { admitsAll, type Filter } from '../filters.js';
import { grown, zeros } from '../growable.js';
import type { ImagePart, ImageReader, ImageWriter } from '../table/table-image.js';
import { rotated, widthOf } from './vector-rotation.js';

/** A page has at most this many components, which take 20 MiB. The CPU reads long planes faster than short ones. */
const pageComponentsMax = 2 ** 25;
/** The scratch areas of a page grow with its slots, however short the codes. */
const pageSlotsMax = 2 ** 16;

/** Slots of codes, and what was estimated for them. */
export class Found {
  count = 0;
  slots = new Uint32Array(64);
  cosines = new Float64Array(64);

  makeRoom(more: number): void {
    this.slots = grown(this.slots, this.count + more);
    this.cosines = grown(this.cosines, this.count + more);
  }
}

/**
 * Short codes for the vectors of a large space: five bits for each component (`code-page.ts`). A code depends only on its
 * vector. The slots in use have no gaps: the last code takes the place of one that is removed.
 */
export class VectorCodes implements ImagePart {
  readonly width: number;
  readonly #pageSlots: number;
  readonly #isFast: boolean;
  #pages: CodePage[] = [];
  /** Per ordinal: its slot plus one, so that 0 means none. */
  #slotPlusOne: Uint32Array;
  #ordinals: Uint32Array;
  /** Per ordinal: a hash of all bits of its vector. */
  #hashes: Uint32Array;
  #size = 0;

  /** `shared` is for a table in shared memory. A test can ask for small pages, and for the kernels in JavaScript. */
  constructor(dimension: number, { shared = false, pageComponents = pageComponentsMax, isFast = true } = {}) {
    this.width = widthOf(dimension);
    this.#pageSlots = Math.max(blockSize, 2 ** (31 - Math.clz32(Math.min(pageSlotsMax, pageComponents / this.width))));
    this.#isFast = isFast;
    this.#slotPlusOne = this.#ordinals = this.#hashes = zeros(Uint32Array, 0, shared);
  }

  get size(): number {
    return this.#size;
  }

  /** The system provides memory for the part of a page that is in use. */
  get bytes(): number {
    const columns = this.#slotPlusOne.byteLength + this.#ordinals.byteLength + this.#hashes.byteLength;
    return this.#size * Math.ceil(codeBytesOf(this.width) + 2) + columns;
  }

  /** -1 for a memory without a vector. */
  slotOf(ordinal: number): number {
    return ordinal < this.#slotPlusOne.length ? this.#slotPlusOne[ordinal]! - 1 : -1;
  }

  ordinalAt(slot: number): number {
    return this.#ordinals[slot]!;
  }

  /** Whether the code of the memory was made of this vector. */
  isOf(ordinal: number, vector: Float32Array): boolean {
    return this.#hashes[ordinal] === hashOf(vector);
  }

  /** @param vector Of length 1. @param lot Below `columnEnd`, evenly distributed, and the same on every replica. */
  add(ordinal: number, vector: Float32Array, lot: number): void {
    const slot = this.#size;
    if (slot === this.#pages.length * this.#pageSlots) this.#pages.push(this.#newPage());
    this.#slotPlusOne = grown(this.#slotPlusOne, ordinal + 1);
    this.#ordinals = grown(this.#ordinals, slot + 1);
    this.#hashes = grown(this.#hashes, ordinal + 1);
    this.#pageOf(slot).write(slot % this.#pageSlots, rotated(vector), lot);
    this.#slotPlusOne[ordinal] = slot + 1;
    this.#ordinals[slot] = ordinal;
    this.#hashes[ordinal] = hashOf(vector);
    this.#size++;
  }

  /** The memory must have a vector. */
  remove(ordinal: number): void {
    const slot = this.slotOf(ordinal);
    const last = this.#size - 1;
    this.#pageOf(slot).take(slot % this.#pageSlots, this.#pageOf(last), last % this.#pageSlots);
    this.#ordinals[slot] = this.#ordinals[last]!;
    this.#slotPlusOne[this.#ordinals[slot]] = slot + 1;
    this.#slotPlusOne[ordinal] = this.#hashes[ordinal] = 0;
    this.#size--;
    // Not at once, so that a space at the end of a page does not allocate one for every second write.
    if (this.#size <= (this.#pages.length - 1.25) * this.#pageSlots) this.#pages.pop();
  }

  /** Sets the cue of `estimate`. */
  begin(cue: CodedCue): void {
    for (let first = 0; first < this.#size; first += this.#pageSlots) this.#pageOf(first).begin(cue);
  }

  /** Reads signs of all vectors. */
  sumSigns(plan: SignPlan): void {
    for (let first = 0; first < this.#size; first += this.#pageSlots)
      this.#pageOf(first).sumSigns(this.#usedAt(first), plan);
  }

  /** What `sumSigns` has found. */
  signSum(slot: number): number {
    return this.#pageOf(slot).signSums[slot & (this.#pageSlots - 1)]!;
  }

  /** Appends the slots whose value is in `[low, high)`, and whose memory passes the filter. */
  select(column: CodeColumn, low: number, high: number, admits: Filter, found: Found): void {
    const ordinals = this.#ordinals;
    for (let first = 0; first < this.#size; first += this.#pageSlots) {
      const places = this.#pageOf(first).select(column, this.#usedAt(first), low, high);
      found.makeRoom(places.length);
      const { slots } = found;
      let { count } = found;
      for (let i = 0; i < places.length; i++)
        if (admits === admitsAll || admits(ordinals[first + places[i]!]!)) slots[count++] = first + places[i]!;
      found.count = count;
    }
  }

  /** Replaces what was found by the slots of those of the memories that have a vector. */
  findAll(ordinals: Uint32Array, found: Found): void {
    found.count = 0;
    found.makeRoom(ordinals.length);
    const { slots } = found;
    let count = 0;
    for (let at = 0; at < ordinals.length; at++) {
      const slot = this.slotOf(ordinals[at]!);
      if (slot >= 0) slots[count++] = slot;
    }
    found.count = count;
    // `estimate` calls a kernel for each run of slots in one page.
    let runs = 0;
    for (let at = 1; at < count; at++) if ((slots[at]! ^ slots[at - 1]!) >= this.#pageSlots) runs++;
    if (4 * runs > count) slots.subarray(0, count).sort();
  }

  /** Estimates the cosines of the slots from `from` on by their levels. */
  estimate({ slots, cosines, count }: Found, from: number): void {
    for (let at = from; at < count;) {
      const first = slots[at]! & -this.#pageSlots;
      at = this.#pageOf(first).estimate(first, slots, at, count, cosines);
    }
  }

  /** @param hasWholePages Such arrays stay the same as the space grows, so a thread gets them once. */
  writeTo(image: ImageWriter, hasWholePages = false): void {
    image.addNumbers(this.#size, this.#pages.length);
    const pages = this.#pages.map((page, at) =>
      page.codes(hasWholePages ? this.#pageSlots : this.#usedAt(at * this.#pageSlots)),
    );
    image.addArrays(this.#slotPlusOne, this.#ordinals, this.#hashes, ...pages);
  }

  readFrom(image: ImageReader): void {
    this.#size = image.number();
    this.#slotPlusOne = image.array(this.#slotPlusOne);
    this.#ordinals = image.array(this.#ordinals);
    this.#hashes = image.array(this.#hashes);
    this.#pages = Array.from({ length: image.number() }, () => this.#newPage(image.array(new Uint8Array(0))));
  }

  #usedAt(first: number): number {
    return Math.max(0, Math.min(this.#pageSlots, this.#size - first));
  }

  #pageOf(slot: number): CodePage {
    return this.#pages[slot >>> (31 - Math.clz32(this.#pageSlots))]!;
  }

  #newPage(codes?: Uint8Array): CodePage {
    return new CodePage(this.#pageSlots, this.width, this.#isFast, codes);
  }
}

function hashOf({ buffer, byteOffset, length }: Float32Array): number {
  const words = new Int32Array(buffer, byteOffset, length);
  let hash = 0;
  for (let i = 0; i < length; i++) {
    hash = Math.imul(hash ^ words[i]!, 0x85eb_ca6b);
    hash = Math.imul(hash ^ (hash >>> 15), 0xc2b2_ae35);
  }
  return hash >>> 0;
}
