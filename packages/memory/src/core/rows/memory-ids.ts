import type { MemoryId } from '@engram/kernel';
import { mix32 } from '@engram/kernel/internal/core';
import { TextMap } from '@engram/kernel/internal/text-map';
import { grown, isShared, rowsAtFirst, zeros } from '../growable.js';
import { offsetOf, sliceClassFor, type Slices } from '../postings/slices.js';
import type { ImagePart, ImageReader, ImageWriter } from '../table/table-image.js';

/** An id has at most 128 ASCII characters. A zero follows them. */
const idWordsMax = 33;
/** An id is in one of this many slots, starting at its hash. That bounds the time of a look-up for any choice of ids. */
const slotsOfId = 32;
const slotsAtFirst = 16;
/** In place of an ordinal. */
const free = 0;
const removed = 0xffff_ffff;

/**
 * The ids of the memories of a space by ordinal, and the ordinals by id. Characters are stored in words, so that ids are
 * compared without creating strings. A map of a million strings would take twice the memory, and the garbage collector
 * would have to visit each of them.
 */
export class MemoryIds implements ImagePart {
  readonly #slices: Slices;
  readonly #slotsOfId: number;
  /** Where the characters of an id begin, by ordinal. 0 for an ordinal without a memory. */
  #addresses = new Uint32Array(rowsAtFirst);
  /** Two words for each slot: the hash of an id, and its ordinal plus 1. */
  #slots = new Uint32Array(2 * slotsAtFirst);
  /** Slots that are not free. */
  #used = 0;
  /** Ids that found no place among their slots. */
  #others: TextMap<MemoryId, number> | undefined;
  #size = 0;

  /** A test can pass fewer slots, so that some ids find no place. */
  constructor(slices: Slices, slots = slotsOfId) {
    this.#slices = slices;
    this.#slotsOfId = slots;
  }

  get size(): number {
    return this.#size;
  }

  /** The ordinal of an id. Undefined if it has none. */
  find(id: MemoryId): number | undefined {
    const words = write(id);
    return this.#find(id, words, hashOf(words));
  }

  /** The id is in `written`. */
  #find(id: MemoryId, words: number, hash: number): number | undefined {
    const slot = this.#slotOf(words, hash);
    if (slot !== undefined) return this.#slots[slot + 1]! - 1;
    return this.#others?.get(id);
  }

  /** Gives an ordinal that is not in use to an id. Returns false, without a change, if the id has one already. */
  add(id: MemoryId, ordinal: number): boolean {
    const words = write(id);
    const hash = hashOf(words);
    if (this.#find(id, words, hash) !== undefined) return false;
    const address = this.#slices.allocate(sliceClassFor(words));
    const page = this.#slices.pageOf(address);
    for (let i = 0; i < words; i++) page[offsetOf(address) + i] = written[i]!;
    if (ordinal >= this.#addresses.length) this.#addresses = grown(this.#addresses, ordinal + 1);
    this.#addresses[ordinal] = address;
    this.#size++;
    if (8 * this.#used >= 3 * this.#slots.length) this.#makeRoom();
    this.#place(hash, ordinal);
    return true;
  }

  /** Returns the ordinal that the id had. */
  remove(id: MemoryId): number | undefined {
    const words = write(id);
    const slot = this.#slotOf(words, hashOf(words));
    const ordinal = slot === undefined ? this.#others?.get(id) : this.#slots[slot + 1]! - 1;
    if (ordinal === undefined) return undefined;
    if (slot === undefined) this.#others!.delete(id);
    else this.#slots[slot + 1] = removed;
    this.#slices.free(this.#addresses[ordinal]!, sliceClassFor(words));
    this.#addresses[ordinal] = 0;
    this.#size--;
    return ordinal;
  }

  isInUse(ordinal: number): boolean {
    return (this.#addresses[ordinal] ?? 0) !== 0;
  }

  of(ordinal: number): MemoryId {
    const address = this.#addresses[ordinal]!;
    const page = this.#slices.pageOf(address);
    const characters: number[] = [];
    for (let i = 0; ; i++) {
      const character = (page[offsetOf(address) + (i >> 2)]! >>> (24 - 8 * (i & 3))) & 0xff;
      if (character === 0) return String.fromCharCode(...characters) as MemoryId;
      characters.push(character);
    }
  }

  /** Orders two memories by id: below 0 if the first one precedes the other, 0 only for the same memory. */
  compare(a: number, b: number): number {
    if (a === b) return 0;
    const addressA = this.#addresses[a]!;
    const addressB = this.#addresses[b]!;
    const pageA = this.#slices.pageOf(addressA);
    const pageB = this.#slices.pageOf(addressB);
    for (let atA = offsetOf(addressA), atB = offsetOf(addressB); ; atA++, atB++) {
      if (pageA[atA] !== pageB[atB]) return pageA[atA]! - pageB[atB]!;
    }
  }

  /** Like `compare`, with an id in place of the second memory. */
  comparingTo(id: MemoryId): (ordinal: number) => number {
    const words = written.slice(0, write(id));
    return (ordinal) => {
      const address = this.#addresses[ordinal]!;
      const page = this.#slices.pageOf(address);
      for (let i = 0, at = offsetOf(address); i < words.length; i++, at++)
        if (page[at] !== words[i]) return page[at]! - words[i]!;
      return 0;
    };
  }

  /** Without the characters, which are in the slices. */
  get bytes(): number {
    return this.#addresses.byteLength + this.#slots.byteLength;
  }

  /** Without the slices, which must be read first. */
  writeTo(image: ImageWriter): void {
    image.addNumbers(this.#used, this.#size, this.#others?.size ?? 0);
    for (const ordinal of this.#others?.values() ?? []) image.addNumbers(ordinal);
    image.addArrays(this.#addresses, this.#slots);
  }

  readFrom(image: ImageReader): void {
    [this.#used, this.#size] = [image.number(), image.number()];
    [this.#addresses, this.#slots] = [image.array(this.#addresses), image.array(this.#slots)];
    this.#others = undefined;
    for (let left = image.number(); left > 0; left--) this.#addOther(image.number());
  }

  /** The slot of the id in `written`. */
  #slotOf(words: number, hash: number): number | undefined {
    const slots = this.#slots;
    for (let probe = 0; probe < this.#slotsOfId; probe++) {
      const slot = this.#slotAt(hash, probe);
      const entry = slots[slot + 1]!;
      if (entry === free) return undefined;
      if (slots[slot] === hash && entry !== removed && this.#isWritten(entry - 1, words)) return slot;
    }
    return undefined;
  }

  #slotAt(hash: number, probe: number): number {
    return (2 * (hash + probe)) & (this.#slots.length - 1);
  }

  #isWritten(ordinal: number, words: number): boolean {
    const address = this.#addresses[ordinal]!;
    const page = this.#slices.pageOf(address);
    const first = offsetOf(address);
    for (let i = 0; i < words; i++) if (page[first + i] !== written[i]) return false;
    return true;
  }

  #place(hash: number, ordinal: number): void {
    for (let probe = 0; probe < this.#slotsOfId; probe++) {
      const slot = this.#slotAt(hash, probe);
      const entry = this.#slots[slot + 1]!;
      if (entry !== free && entry !== removed) continue;
      if (entry === free) this.#used++;
      this.#slots[slot] = hash;
      this.#slots[slot + 1] = ordinal + 1;
      return;
    }
    this.#addOther(ordinal);
  }

  #addOther(ordinal: number): void {
    (this.#others ??= new TextMap()).set(this.of(ordinal), ordinal);
  }

  /** Drops the slots of removed ids, and doubles the number of slots unless that is enough. */
  #makeRoom(): void {
    const before = this.#slots;
    this.#slots = zeros(Uint32Array, (4 * this.#size > before.length ? 2 : 1) * before.length, isShared(before));
    this.#used = 0;
    for (let slot = 0; slot < before.length; slot += 2) {
      const entry = before[slot + 1]!;
      if (entry !== free && entry !== removed) this.#place(before[slot]!, entry - 1);
    }
  }
}

/** The id that is looked up: four characters in each word, the first one in the upper bits. */
const written = new Uint32Array(idWordsMax);
/** A write looks up its id several times in a row. */
let writtenId: MemoryId | undefined;

/** Returns the number of words. The last one ends in a zero. */
function write(id: MemoryId): number {
  if (id === writtenId) return (id.length >> 2) + 1;
  writtenId = id;
  let words = 0;
  let word = 0;
  for (let i = 0; i < id.length; i++) {
    word = (word << 8) | id.charCodeAt(i);
    if ((i & 3) === 3) {
      written[words++] = word;
      word = 0;
    }
  }
  written[words++] = word << (8 * (4 - (id.length & 3)));
  return words;
}

function hashOf(words: number): number {
  let hash = 0;
  for (let i = 0; i < words; i++) {
    hash = Math.imul(hash ^ written[i]!, 0x9e3779b1);
    hash ^= hash >>> 15;
  }
  return mix32(hash);
}
