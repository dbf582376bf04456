import { grown } from './growable.js';

/** Memories of one table, as a list and as one bit for each ordinal. It keeps its arrays from one use to the next. */
export class OrdinalSet {
  bits = new Int32Array(0);
  #ordinals = new Uint32Array(0);
  #size = 0;

  /** In no particular order. */
  get ordinals(): Uint32Array {
    return this.#ordinals.subarray(0, this.#size);
  }

  /** Empties it, and makes room for `sizeMax` memories. */
  begin(ordinalsEnd: number, sizeMax: number): void {
    for (let at = 0; at < this.#size; at++) this.bits[this.#ordinals[at]! >>> 5] = 0;
    this.#size = 0;
    this.bits = grown(this.bits, (ordinalsEnd >>> 5) + 1);
    this.#ordinals = grown(this.#ordinals, sizeMax);
  }

  /** It must not have the memory yet. */
  add(ordinal: number): void {
    this.bits[ordinal >>> 5]! |= 1 << ordinal;
    this.#ordinals[this.#size++] = ordinal;
  }

  /** Removes the memories that fail the test. */
  keep(test: (ordinal: number) => boolean): void {
    let kept = 0;
    for (let at = 0; at < this.#size; at++) {
      const ordinal = this.#ordinals[at]!;
      if (test(ordinal)) this.#ordinals[kept++] = ordinal;
      else this.bits[ordinal >>> 5]! &= ~(1 << ordinal);
    }
    this.#size = kept;
  }

  has(ordinal: number): boolean {
    return (this.bits[ordinal >>> 5]! & (1 << ordinal)) !== 0;
  }
}
