import { mix32 } from '@engram/kernel/internal/core';
import { grown } from '../growable.js';
import { offsetOf, sliceClassFor, type Slices } from '../postings/slices.js';
import type { ImagePart, ImageReader, ImageWriter } from '../table/table-image.js';

/** A group has a lane for each bit of a word. */
const lanes = 32;
const allLanes = -1;
/** With these, about 4 in 1 000 packs at most are named for a value that they lack. */
const bitsPerValueMin = 12;
const bitsMin = 256;
const probes = 6;
/** The first groups have no words and name all their packs, so that a few packs do not pay for a whole group. */
const groupsWithoutWords = 2;

/** A pack that may have a sought value. */
export interface Candidate {
  readonly term: number;
  /** If the pack can have only one of the hashes, its index. */
  readonly only: number | undefined;
}

/**
 * Names the packs that may have a value, so that a filter reads few of them. Each pack has a Bloom filter. Those of one length are
 * bit-sliced in groups, so that one word answers a probe for 32 packs (signature files; Faloutsos and Christodoulakis).
 */
export class PackSignatures implements ImagePart {
  readonly #slices: Slices;
  #groups = 0;
  /** By group: one bit for each lane in use, and the address and class of its slice. Without a slice, the class is 0. */
  #used = new Int32Array(0);
  #addresses = new Uint32Array(0);
  #classes = new Uint8Array(0);
  /** By place, which is `group * lanes + lane`. */
  #terms = new Uint32Array(0);
  /** By term, its place plus 1, or 0. */
  #places = new Uint32Array(0);

  constructor(slices: Slices) {
    this.#slices = slices;
  }

  has(term: number): boolean {
    return term < this.#places.length && this.#places[term] !== 0;
  }

  /** @param hashes One for each value of the pack. */
  add(term: number, hashes: Int32Array): void {
    const group = this.#groupWithRoom(sliceClassFor(Math.max(hashes.length * bitsPerValueMin, bitsMin)));
    const lane = 31 - Math.clz32(~this.#used[group]!);
    this.#places = grown(this.#places, term + 1);
    this.#places[term] = group * lanes + lane + 1;
    this.#terms[group * lanes + lane] = term;
    this.#used[group]! |= 1 << lane;
    if (this.#classes[group] === 0) return;
    const words = this.#wordsOf(group);
    for (const hash of hashes) {
      const step = stepOf(hash);
      for (let probe = 0; probe < probes; probe++) words[(hash + probe * step) & (words.length - 1)]! |= 1 << lane;
    }
  }

  /** Leaves nothing of the pack. Does nothing for any other term. */
  remove(term: number): void {
    if (!this.has(term)) return;
    const place = this.#places[term]! - 1;
    const group = Math.floor(place / lanes);
    const others = ~(1 << (place % lanes));
    this.#places[term] = 0;
    this.#used[group]! &= others;
    if (this.#classes[group] === 0) return;
    const words = this.#wordsOf(group);
    for (let at = 0; at < words.length; at++) words[at]! &= others;
    if (this.#used[group] !== 0) return;
    this.#slices.free(this.#addresses[group]!, this.#classes[group]!);
    this.#classes[group] = 0;
  }

  /** All packs that have one of the hashes, and a few others. Undefined if they are more than `countMax`. */
  candidates(hashes: readonly number[], countMax: number): Candidate[] | undefined {
    const steps = hashes.map(stepOf);
    const onlyByLane = new Array<number | undefined>(lanes).fill(undefined);
    const candidates: Candidate[] = [];
    for (let group = 0; group < this.#groups; group++) {
      const hasWords = this.#classes[group] !== 0;
      let left = hasWords ? this.#lanesWith(group, hashes, steps, onlyByLane) : this.#used[group]!;
      for (; left !== 0; left &= left - 1) {
        const lane = lowestLane(left);
        candidates.push({ term: this.#terms[group * lanes + lane]!, only: hasWords ? onlyByLane[lane] : undefined });
      }
      if (candidates.length > countMax + groupsWithoutWords * lanes) return undefined;
    }
    return candidates;
  }

  /** Without the slices. */
  get bytes(): number {
    const arrays = [this.#used, this.#addresses, this.#classes, this.#terms, this.#places];
    return arrays.reduce((sum, { byteLength }) => sum + byteLength, 0);
  }

  writeTo(image: ImageWriter): void {
    image.addNumbers(this.#groups);
    image.addArrays(this.#used, this.#addresses, this.#classes, this.#terms, this.#places);
  }

  readFrom(image: ImageReader): void {
    this.#groups = image.number();
    this.#used = image.array(this.#used);
    this.#addresses = image.array(this.#addresses);
    this.#classes = image.array(this.#classes);
    this.#terms = image.array(this.#terms);
    this.#places = image.array(this.#places);
  }

  /** @param onlyByLane Gets the `only` of each lane in the result. */
  #lanesWith(
    group: number,
    hashes: readonly number[],
    steps: readonly number[],
    onlyByLane: Candidate['only'][],
  ): number {
    const page = this.#slices.pageOf(this.#addresses[group]!);
    const start = offsetOf(this.#addresses[group]!);
    const mask = (1 << this.#classes[group]!) - 1;
    let found = 0;
    for (let at = 0; at < hashes.length; at++) {
      let having = allLanes;
      for (let probe = 0; probe < probes; probe++) having &= page[start + ((hashes[at]! + probe * steps[at]!) & mask)]!;
      for (let left = having; left !== 0; left &= left - 1) {
        const lane = lowestLane(left);
        onlyByLane[lane] = (found & (1 << lane)) === 0 ? at : undefined;
      }
      found |= having;
    }
    return found;
  }

  #wordsOf(group: number): Uint32Array {
    const address = this.#addresses[group]!;
    return this.#slices.pageOf(address).subarray(offsetOf(address), offsetOf(address) + (1 << this.#classes[group]!));
  }

  #groupWithRoom(sliceClass: number): number {
    let empty: number | undefined;
    for (let group = this.#groups - 1; group >= 0; group--) {
      const takesIt = group < groupsWithoutWords || this.#classes[group] === sliceClass;
      if (takesIt && this.#used[group] !== allLanes) return group;
      if (this.#used[group] === 0) empty = group;
    }
    const group = empty ?? this.#addGroup();
    if (group < groupsWithoutWords) return group;
    this.#addresses[group] = this.#slices.allocate(sliceClass);
    this.#classes[group] = sliceClass;
    this.#wordsOf(group).fill(0);
    return group;
  }

  #addGroup(): number {
    const groups = this.#groups + 1;
    this.#used = grown(this.#used, groups);
    this.#addresses = grown(this.#addresses, groups);
    this.#classes = grown(this.#classes, groups);
    this.#terms = grown(this.#terms, groups * lanes);
    return this.#groups++;
  }
}

function lowestLane(bits: number): number {
  return 31 - Math.clz32(bits & -bits);
}

/** The distance between the probes of a hash. An odd one reaches no word twice. */
function stepOf(hash: number): number {
  return (mix32(hash) & 0xffff) | 1;
}
