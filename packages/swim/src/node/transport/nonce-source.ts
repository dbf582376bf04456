/** The nonce size of GCM: 96 bits. */
export const nonceBytes = 12;
const prefixBytes = 8;

/** The parts of a received nonce: the sender, which is different for each start of a node, and its counter. */
export interface Nonce {
  readonly sender: string;
  readonly counter: number;
  readonly bytes: Uint8Array;
}

/**
 * Creates nonces that never repeat under one key, without storing anything on disk: 64 random bits, drawn at the
 * start, and a 32-bit counter. When the counter is used up, new random bits are drawn, so it never wraps around.
 * With a million starts under one key, the chance that two share their random bits is below one in thirty million.
 */
export class NonceSource {
  readonly #randomBytes: (count: number) => Uint8Array;
  #prefix: Uint8Array;
  #next: number;

  constructor(randomBytes: (count: number) => Uint8Array, first = 0) {
    this.#randomBytes = randomBytes;
    this.#prefix = randomBytes(prefixBytes);
    this.#next = first;
  }

  /** True if this source made the nonce, and has not drawn new random bits since. */
  made({ bytes }: Nonce): boolean {
    return this.#prefix.every((byte, i) => byte === bytes[i]);
  }

  writeNext(into: Uint8Array, at: number): void {
    if (this.#next > 0xffff_ffff) {
      this.#prefix = this.#randomBytes(prefixBytes);
      this.#next = 0;
    }
    into.set(this.#prefix, at);
    new DataView(into.buffer, into.byteOffset + at + prefixBytes).setUint32(0, this.#next);
    this.#next += 1;
  }
}
