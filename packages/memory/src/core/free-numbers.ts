import { grown } from './growable.js';
import type { ImagePart, ImageReader, ImageWriter } from './table/table-image.js';

/** Hands out small numbers, those that were given back first. */
export class FreeNumbers implements ImagePart {
  #returned = new Uint32Array(0);
  #count = 0;
  #end = 0;

  /** One more than the largest number ever taken. */
  get end(): number {
    return this.#end;
  }

  /** How many are in use. */
  get taken(): number {
    return this.#end - this.#count;
  }

  take(): number {
    return this.#count === 0 ? this.#end++ : this.#returned[--this.#count]!;
  }

  giveBack(number: number): void {
    this.#returned = grown(this.#returned, this.#count + 1);
    this.#returned[this.#count++] = number;
  }

  writeTo(image: ImageWriter): void {
    image.addNumbers(this.#count, this.#end);
    image.addArrays(this.#returned);
  }

  readFrom(image: ImageReader): void {
    [this.#count, this.#end] = [image.number(), image.number()];
    this.#returned = image.array(this.#returned);
  }
}
