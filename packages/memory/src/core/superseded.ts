import type { MemoryId } from '@engram/kernel';
import { grown } from './growable.js';

/**
 * The memories of a space that another one supersedes. It depends only on which memories exist: the newer one may arrive
 * first, and when it is removed, the older one counts again.
 */
export class Superseded {
  readonly #ordinalOf: (id: MemoryId) => number | undefined;
  /** By the ordinal of a newer memory, the id of the older one. */
  readonly #older = new Map<number, MemoryId>();
  /** By id, how many memories supersede it. That memory need not exist. */
  readonly #counts = new Map<MemoryId, number>();
  #flags = new Uint8Array(0);

  constructor(ordinalOf: (id: MemoryId) => number | undefined) {
    this.#ordinalOf = ordinalOf;
  }

  get areNone(): boolean {
    return this.#counts.size === 0;
  }

  has(ordinal: number): boolean {
    return ordinal < this.#flags.length && this.#flags[ordinal] === 1;
  }

  hasId(id: MemoryId): boolean {
    return this.#counts.has(id);
  }

  /** @param older The memory that the added one supersedes. */
  added(ordinal: number, id: MemoryId, older: MemoryId | undefined): void {
    if (!this.areNone && this.#counts.has(id)) this.#flag(ordinal, 1);
    if (older === undefined) return;
    this.#older.set(ordinal, older);
    this.#count(older, 1);
  }

  removed(ordinal: number): void {
    const older = this.#older.get(ordinal);
    this.#older.delete(ordinal);
    if (older !== undefined) this.#count(older, -1);
    // Last, because a memory that names itself is flagged again by the count. The next one with this ordinal would inherit that.
    if (this.has(ordinal)) this.#flag(ordinal, 0);
  }

  #count(id: MemoryId, by: 1 | -1): void {
    const count = (this.#counts.get(id) ?? 0) + by;
    if (count === 0) this.#counts.delete(id);
    else this.#counts.set(id, count);
    const ordinal = this.#ordinalOf(id);
    if (ordinal !== undefined) this.#flag(ordinal, count === 0 ? 0 : 1);
  }

  #flag(ordinal: number, value: 0 | 1): void {
    this.#flags = grown(this.#flags, ordinal + 1);
    this.#flags[ordinal] = value;
  }
}
