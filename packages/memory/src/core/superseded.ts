import type { MemoryId } from '@engram/kernel';
import { grown } from './growable.js';
import { StringTable } from './postings/string-table.js';
import type { ImagePart, ImageReader, ImageWriter } from './table-image.js';

/**
 * The memories of a space that another one supersedes. It depends only on which memories exist: the newer one may arrive
 * first, and when it is removed, the older one counts again.
 */
export class Superseded implements ImagePart {
  readonly #ordinalOf: (id: MemoryId) => number | undefined;
  /** The ids that are superseded. Those memories need not exist. */
  readonly #ids = new StringTable();
  /** By the number of such an id, how many memories supersede it. */
  #counts = new Uint32Array(0);
  /** By the ordinal of a newer memory, the number of the older id plus 1. */
  #older = new Uint32Array(0);
  #flags = new Uint8Array(0);

  constructor(ordinalOf: (id: MemoryId) => number | undefined) {
    this.#ordinalOf = ordinalOf;
  }

  get areNone(): boolean {
    return this.#ids.size === 0;
  }

  has(ordinal: number): boolean {
    return ordinal < this.#flags.length && this.#flags[ordinal] === 1;
  }

  hasId(id: MemoryId): boolean {
    return !this.areNone && this.#ids.find(0, id) !== undefined;
  }

  /** @param older The memory that the added one supersedes. */
  added(ordinal: number, id: MemoryId, older: MemoryId | undefined): void {
    if (this.hasId(id)) this.#flag(ordinal, 1);
    if (older === undefined) return;
    const number = this.#ids.find(0, older) ?? this.#ids.add(0, older);
    this.#older = grown(this.#older, ordinal + 1);
    this.#older[ordinal] = number + 1;
    this.#counts = grown(this.#counts, number + 1);
    this.#counts[number]!++;
    this.#flag(this.#ordinalOf(older), 1);
  }

  removed(ordinal: number): void {
    if (this.has(ordinal)) this.#flag(ordinal, 0);
    const number = (this.#older[ordinal] ?? 0) - 1;
    if (number < 0) return;
    this.#older[ordinal] = 0;
    if (--this.#counts[number]! > 0) return;
    this.#flag(this.#ordinalOf(this.#ids.text(number) as MemoryId), 0);
    this.#ids.remove(number);
  }

  writeTo(image: ImageWriter): void {
    this.#ids.writeTo(image);
    image.addArrays(this.#counts, this.#older, this.#flags);
  }

  readFrom(image: ImageReader): void {
    this.#ids.readFrom(image);
    this.#counts = image.array(this.#counts);
    this.#older = image.array(this.#older);
    this.#flags = image.array(this.#flags);
  }

  #flag(ordinal: number | undefined, value: 0 | 1): void {
    if (ordinal === undefined) return;
    this.#flags = grown(this.#flags, ordinal + 1);
    this.#flags[ordinal] = value;
  }
}
