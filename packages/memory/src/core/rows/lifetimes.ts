import { Ages } from './ages.js';
import type { Due, Lifetime } from '../due.js';
import type { ImagePart, ImageReader, ImageWriter } from '../table/table-image.js';

/** The `Lifetime` of each memory of a table. */
export class Lifetimes implements ImagePart {
  readonly ages = new Ages();
  /** Empty until a memory names a time. */
  readonly #expiries = new Ages();

  added(ordinal: number, { agesFromMs, expiresAtMs }: Lifetime): void {
    this.ages.added(ordinal, agesFromMs);
    this.#expiries.added(ordinal, expiresAtMs);
  }

  removed(ordinal: number): void {
    this.ages.removed(ordinal);
    this.#expiries.removed(ordinal);
  }

  isDue(ordinal: number, { nowMs, storedUntilMs }: Due): boolean {
    return this.#expiries.at(ordinal) <= nowMs || this.ages.at(ordinal) <= storedUntilMs;
  }

  /** The first ordinal from this one on that is due, or -1. */
  nextDue(from: number, due: Due): number {
    const end = Math.max(due.storedUntilMs === -Infinity ? 0 : this.ages.end, this.#expiries.end);
    for (let ordinal = from; ordinal < end; ordinal++) {
      if (this.#expiries.earliestNear(ordinal) > due.nowMs && this.ages.earliestNear(ordinal) > due.storedUntilMs)
        ordinal = Ages.lastNear(ordinal);
      else if (this.isDue(ordinal, due)) return ordinal;
    }
    return -1;
  }

  countDue(due: Due): number {
    let count = 0;
    for (let ordinal = this.nextDue(0, due); ordinal >= 0; ordinal = this.nextDue(ordinal + 1, due)) count++;
    return count;
  }

  get bytes(): number {
    return this.ages.bytes + this.#expiries.bytes;
  }

  writeTo(image: ImageWriter): void {
    this.ages.writeTo(image);
    this.#expiries.writeTo(image);
  }

  readFrom(image: ImageReader): void {
    this.ages.readFrom(image);
    this.#expiries.readFrom(image);
  }
}
