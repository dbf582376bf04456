const slabBytes = 32 * 1024;
const sliceBytesMax = 4 * 1024;

/**
 * Zeroed memory for the operations of one log. An array of its own for each costs more than the rest of an append. The pool of
 * `Buffer` is shared with the whole process, so there each cached entry could keep a slab alive.
 */
export class Slabs {
  #slab = new ArrayBuffer(0);
  #used = 0;

  allocate(bytes: number): Uint8Array {
    if (bytes > sliceBytesMax) return new Uint8Array(bytes);
    if (this.#used + bytes > this.#slab.byteLength) {
      this.#slab = new ArrayBuffer(slabBytes);
      this.#used = 0;
    }
    const slice = new Uint8Array(this.#slab, this.#used, bytes);
    this.#used += bytes;
    return slice;
  }
}
