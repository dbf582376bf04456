import { mix32 } from '@engram/kernel/internal/core';
import { grown, isShared, zeros } from '../growable.js';
import type { ImagePart, ImageReader, ImageWriter } from '../table/table-image.js';

/** The end of a chain. */
export const noTerm = -1;

/** Each added term moves the keys of this many slots to the larger table. Moving millions in one turn would cost a node its leases. */
const slotsPerStep = 256;

/** Terms grouped by a key, each in one group. Doubly linked, so that adding and removing take constant time. */
export class TermChains implements ImagePart {
  /** A hash table with linear probing. Two words per slot: a key, and the first term of its group plus 1. */
  #slots: Int32Array = new Int32Array(8);
  /** While the table doubles, it has the keys whose home in `#slots` lies before `#moved`. No key is in both. */
  #larger: Int32Array | undefined;
  #moved = 0;
  #keys = 0;
  /** For each term, the next and the previous one of its group. */
  #links = new Int32Array(0);

  add(key: number, term: number): void {
    if (this.#larger !== undefined || 4 * this.#keys >= this.#slots.length) this.#doubleSome();
    const links = (this.#links = grown(this.#links, 2 * term + 2));
    const slots = this.#tableOf(key);
    const slot = slotOf(slots, key);
    const next = slots[slot + 1]! - 1;
    links[2 * term] = next;
    links[2 * term + 1] = noTerm;
    if (next === noTerm) this.#keys++;
    else links[2 * next + 1] = term;
    slots[slot] = key;
    slots[slot + 1] = term + 1;
  }

  remove(key: number, term: number): void {
    const links = this.#links;
    const next = links[2 * term]!;
    const previous = links[2 * term + 1]!;
    if (next !== noTerm) links[2 * next + 1] = previous;
    if (previous !== noTerm) {
      links[2 * previous] = next;
      return;
    }
    const slots = this.#tableOf(key);
    const slot = slotOf(slots, key);
    if (next !== noTerm) {
      slots[slot + 1] = next + 1;
      return;
    }
    empty(slots, slot);
    this.#keys--;
  }

  first(key: number): number {
    const slots = this.#tableOf(key);
    return slots[slotOf(slots, key) + 1]! - 1;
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
    return this.#links.byteLength + this.#slots.byteLength + (this.#larger?.byteLength ?? 0);
  }

  writeTo(image: ImageWriter): void {
    image.addNumbers(this.#keys, this.#moved);
    image.addArrays(this.#slots, this.#links);
    if (this.#larger !== undefined) image.addArrays(this.#larger);
  }

  readFrom(image: ImageReader): void {
    this.#keys = image.number();
    this.#moved = image.number();
    [this.#slots, this.#links] = [image.array(this.#slots), image.array(this.#links)];
    this.#larger = this.#moved === 0 ? undefined : image.array(this.#slots);
  }

  #tableOf(key: number): Int32Array {
    const slots = this.#slots;
    if (this.#larger === undefined) return slots;
    return homeOf(key, slots.length - 1) < this.#moved ? this.#larger : slots;
  }

  #doubleSome(): void {
    const slots = this.#slots;
    const larger = (this.#larger ??= zeros(Int32Array, 2 * slots.length, isShared(slots)));
    const end = Math.min(slots.length, this.#moved + 2 * slotsPerStep);
    for (let home = this.#moved; home < end; home += 2) moveKeys(slots, home, larger);
    this.#moved = end;
    if (end < slots.length) return;
    this.#slots = larger;
    this.#larger = undefined;
    this.#moved = 0;
  }
}

/** The slot that has the key, or the empty one where it belongs. */
function slotOf(slots: Int32Array, key: number): number {
  const mask = slots.length - 1;
  let slot = homeOf(key, mask);
  while (slots[slot + 1] !== 0 && slots[slot] !== key) slot = (slot + 2) & mask;
  return slot;
}

/** Moves up the later keys that a search would not reach across the gap. */
function empty(slots: Int32Array, slot: number): void {
  const mask = slots.length - 1;
  let gap = slot;
  for (let later = (gap + 2) & mask; slots[later + 1] !== 0; later = (later + 2) & mask) {
    if (((later - homeOf(slots[later]!, mask)) & mask) < ((later - gap) & mask)) continue;
    slots[gap] = slots[later]!;
    slots[gap + 1] = slots[later + 1]!;
    gap = later;
  }
  slots[gap] = slots[gap + 1] = 0;
}

/** Moves all keys with this home to another table. */
function moveKeys(from: Int32Array, home: number, to: Int32Array): void {
  const mask = from.length - 1;
  let at = home;
  while (from[at + 1] !== 0) {
    const key = from[at]!;
    if (homeOf(key, mask) !== home) {
      at = (at + 2) & mask;
      continue;
    }
    const slot = slotOf(to, key);
    to[slot] = key;
    to[slot + 1] = from[at + 1]!;
    empty(from, at);
  }
}

const homeOf = (key: number, mask: number): number => (mix32(key) << 1) & mask;

/** What `group` returned last. */
let gathered = new Int32Array(0);
