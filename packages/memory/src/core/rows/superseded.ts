import type { MemoryId } from '@engram/kernel';
import { FreeNumbers } from '../free-numbers.js';
import { grown } from '../growable.js';
import type { Memory } from '../memory.js';
import { allSupersededBy } from '../metadata.js';
import { StringTable } from '../postings/string-table.js';
import { noTerm, TermChains } from '../postings/term-chains.js';
import type { ImagePart, ImageReader, ImageWriter } from '../table/table-image.js';

/** A memory, and the ones that it supersedes. */
export interface Correction {
  readonly id: MemoryId;
  readonly older: readonly MemoryId[];
}

export const correctionOf = (memory: Memory): Correction => ({ id: memory.id, older: allSupersededBy(memory) });

/**
 * The memories of a space that another one supersedes. It depends only on which memories exist: the newer one may arrive
 * first, and when it is removed, the older one counts again.
 */
export class Superseded implements ImagePart {
  readonly #ordinalOf: (id: MemoryId) => number | undefined;
  /** The ids that are superseded. Those memories need not exist. */
  readonly #ids = new StringTable();
  /** By the number of such an id, its links. */
  readonly #linksOfOlder = new TermChains();
  /** A newer memory has a list with a link for each id that it supersedes. */
  readonly #links = new FreeNumbers();
  /** By ordinal, the first link plus 1. */
  #firstLinks = new Uint32Array(0);
  /** By link, the next one plus 1. */
  #nextLinks = new Uint32Array(0);
  /** By link, the number of the older id. */
  #older = new Uint32Array(0);
  /** By link, the ordinal of the newer memory. */
  #newer = new Uint32Array(0);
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

  /** @param counts Which newer memories count, by ordinal. @default all */
  hasId(id: MemoryId, counts?: (newer: number) => boolean): boolean {
    const number = this.areNone ? undefined : this.#ids.find(0, id);
    if (number === undefined || counts === undefined) return number !== undefined;
    for (let link = this.#linksOfOlder.first(number); link !== noTerm; link = this.#linksOfOlder.next(link))
      if (counts(this.#newer[link]!)) return true;
    return false;
  }

  /** @yields the memories that supersede any */
  *corrections(idOf: (ordinal: number) => MemoryId): Iterable<Correction> {
    for (let ordinal = 0; ordinal < this.#firstLinks.length; ordinal++) {
      if (this.#firstLinks[ordinal] === 0) continue;
      const older: MemoryId[] = [];
      for (let next = this.#firstLinks[ordinal]!; next > 0; next = this.#nextLinks[next - 1]!)
        older.push(this.#ids.text(this.#older[next - 1]!) as MemoryId);
      yield { id: idOf(ordinal), older };
    }
  }

  /** @param older The memories that the added one supersedes. */
  added(ordinal: number, id: MemoryId, older: readonly MemoryId[]): void {
    if (this.hasId(id)) this.#flag(ordinal, 1);
    for (const olderId of older) {
      const number = this.#ids.find(0, olderId) ?? this.#ids.add(0, olderId);
      const link = this.#links.take();
      this.#firstLinks = grown(this.#firstLinks, ordinal + 1);
      this.#nextLinks = grown(this.#nextLinks, link + 1);
      this.#older = grown(this.#older, link + 1);
      this.#nextLinks[link] = this.#firstLinks[ordinal]!;
      this.#firstLinks[ordinal] = link + 1;
      this.#older[link] = number;
      this.#newer = grown(this.#newer, link + 1);
      this.#newer[link] = ordinal;
      this.#linksOfOlder.add(number, link);
      this.#flag(this.#ordinalOf(olderId), 1);
    }
  }

  removed(ordinal: number): void {
    if (this.has(ordinal)) this.#flag(ordinal, 0);
    while ((this.#firstLinks[ordinal] ?? 0) > 0) {
      const link = this.#firstLinks[ordinal]! - 1;
      const number = this.#older[link]!;
      this.#firstLinks[ordinal] = this.#nextLinks[link]!;
      this.#links.giveBack(link);
      this.#linksOfOlder.remove(number, link);
      if (this.#linksOfOlder.first(number) !== noTerm) continue;
      this.#flag(this.#ordinalOf(this.#ids.text(number) as MemoryId), 0);
      this.#ids.remove(number);
    }
  }

  writeTo(image: ImageWriter): void {
    this.#ids.writeTo(image);
    this.#links.writeTo(image);
    this.#linksOfOlder.writeTo(image);
    image.addArrays(this.#newer, this.#firstLinks, this.#nextLinks, this.#older, this.#flags);
  }

  readFrom(image: ImageReader): void {
    this.#ids.readFrom(image);
    this.#links.readFrom(image);
    this.#linksOfOlder.readFrom(image);
    this.#newer = image.array(this.#newer);
    this.#firstLinks = image.array(this.#firstLinks);
    this.#nextLinks = image.array(this.#nextLinks);
    this.#older = image.array(this.#older);
    this.#flags = image.array(this.#flags);
  }

  #flag(ordinal: number | undefined, value: 0 | 1): void {
    if (ordinal === undefined) return;
    this.#flags = grown(this.#flags, ordinal + 1);
    this.#flags[ordinal] = value;
  }
}
