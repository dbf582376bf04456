import { mix32 } from '@engram/kernel';
import { grown, isShared, zeros } from '../growable.js';
import type { ImagePart, ImageReader, ImageWriter } from '../table-image.js';

/** The end of a chain. */
export const noTerm = -1;

/** Terms grouped by a key, each in one group. Doubly linked, so that adding and removing take constant time. */
export class TermChains implements ImagePart {
  /** A hash table with linear probing. Two words per slot: a key, and the first term of its group plus 1. */
  #slots = new Int32Array(8);
  #keys = 0;
  /** For each term, the next and the previous one of its group. */
  #links = new Int32Array(0);

  add(key: number, term: number): void {
    if (4 * this.#keys >= this.#slots.length) this.#double();
    const links = (this.#links = grown(this.#links, 2 * term + 2));
    const slot = this.#slotOf(key);
    const next = this.#slots[slot + 1]! - 1;
    links[2 * term] = next;
    links[2 * term + 1] = noTerm;
    if (next === noTerm) this.#keys++;
    else links[2 * next + 1] = term;
    this.#slots[slot] = key;
    this.#slots[slot + 1] = term + 1;
  }

  remove(key: number, term: number): void {
    const links = this.#links;
    const next = links[2 * term]!;
    const previous = links[2 * term + 1]!;
    if (next !== noTerm) links[2 * next + 1] = previous;
    if (previous !== noTerm) links[2 * previous] = next;
    else if (next !== noTerm) this.#slots[this.#slotOf(key) + 1] = next + 1;
    else this.#empty(this.#slotOf(key));
  }

  first(key: number): number {
    return this.#slots[this.#slotOf(key) + 1]! - 1;
  }

  next(term: number): number {
    return this.#links[2 * term]!;
  }

  /** All terms of a group, or none if it has more than `max`. Their order carries no meaning. Valid until the next call. */
  group(key: number, max: number): Int32Array {
    const links = this.#links;
    const terms = (gathered = grown(gathered, max));
    let count = 0;
    for (let term = this.first(key); term !== noTerm; term = links[2 * term]!) {
      if (count === max) return terms.subarray(0, 0);
      terms[count++] = term;
    }
    return terms.subarray(0, count);
  }

  get bytes(): number {
    return this.#links.byteLength + this.#slots.byteLength;
  }

  writeTo(image: ImageWriter): void {
    image.addNumbers(this.#keys);
    image.addArrays(this.#slots, this.#links);
  }

  readFrom(image: ImageReader): void {
    this.#keys = image.number();
    [this.#slots, this.#links] = [image.array(this.#slots), image.array(this.#links)];
  }

  /** The slot that has the key, or the empty one where it belongs. */
  #slotOf(key: number): number {
    const slots = this.#slots;
    const mask = slots.length - 1;
    let slot = homeOf(key, mask);
    while (slots[slot + 1] !== 0 && slots[slot] !== key) slot = (slot + 2) & mask;
    return slot;
  }

  /** Moves up the later keys that a search would not reach across the gap. */
  #empty(slot: number): void {
    const slots = this.#slots;
    const mask = slots.length - 1;
    let gap = slot;
    for (let later = (gap + 2) & mask; slots[later + 1] !== 0; later = (later + 2) & mask) {
      if (((later - homeOf(slots[later]!, mask)) & mask) < ((later - gap) & mask)) continue;
      slots[gap] = slots[later]!;
      slots[gap + 1] = slots[later + 1]!;
      gap = later;
    }
    slots[gap] = slots[gap + 1] = 0;
    this.#keys--;
  }

  #double(): void {
    const before = this.#slots;
    this.#slots = zeros(Int32Array, 2 * before.length, isShared(before));
    for (let at = 0; at < before.length; at += 2) {
      if (before[at + 1] === 0) continue;
      const slot = this.#slotOf(before[at]!);
      this.#slots[slot] = before[at]!;
      this.#slots[slot + 1] = before[at + 1]!;
    }
  }
}

const homeOf = (key: number, mask: number): number => (mix32(key) << 1) & mask;

/** What `group` returned last. */
let gathered = new Int32Array(0);
