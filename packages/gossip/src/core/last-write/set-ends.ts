import { LargeMap } from '../large-map.js';
import { Timetable } from './timetable.js';

/**
 * When sets end by the present time of the map, where their deadlines are later than that. A deadline only rises, so it stays
 * behind at a step back, and a peer may postpone it for a step that this process has not made.
 */
export class SetEnds {
  readonly #ends = new LargeMap<number>();
  /** Only a writer is sure by which time it gave a deadline, so only it ends a set before that. */
  readonly #own = new Timetable();

  /** The earliest end of a set of this process, or Infinity. */
  get next(): number {
    return this.#own.next;
  }

  /** The keys that end at `next`. */
  first(): readonly string[] {
    return this.#own.first();
  }

  get(key: string): number | undefined {
    return this.#ends.get(key);
  }

  set(key: string, endMs: number, isOwn: boolean): void {
    this.delete(key);
    this.#ends.set(key, endMs);
    if (isOwn) this.#own.add(endMs, key);
  }

  delete(key: string): void {
    const endMs = this.#ends.get(key);
    if (endMs === undefined) return;
    this.#ends.delete(key);
    this.#own.remove(endMs, key);
  }
}
