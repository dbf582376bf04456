/** Every frame on a stream is preceded by its length: four bytes, big-endian. */
export const framePrefixBytes = 4;

export type FramesRead =
  | { readonly kind: 'frames'; readonly frames: readonly Uint8Array[] }
  | { readonly kind: 'too-large'; readonly bytes: number };

/**
 * Assembles frames from the chunks that a socket delivers. A length above the limit is refused as soon as its four
 * bytes are known. Memory grows with the received bytes, at most twofold, not with the announced length, and does
 * not depend on the size of the chunks.
 */
export class FrameReader {
  readonly #frameBytesMax: number;
  #buffer = new Uint8Array(0);
  #length = 0;

  constructor(frameBytesMax: number) {
    this.#frameBytesMax = frameBytesMax;
  }

  /** Bytes of an incomplete frame. */
  get held(): number {
    return this.#length;
  }

  /** After `too-large` the stream cannot be decoded any further, and the caller must end it. */
  read(piece: Uint8Array): FramesRead {
    // Most pieces hold whole frames, and need not pass through the buffer.
    const isBuffered = this.#length > 0;
    if (isBuffered) this.#append(piece);
    const bytes = isBuffered ? this.#buffer.subarray(0, this.#length) : piece;
    const frames: Uint8Array[] = [];
    let at = 0;
    while (bytes.length - at >= framePrefixBytes) {
      const length = ((bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!) >>> 0;
      if (length > this.#frameBytesMax) return { kind: 'too-large', bytes: length };
      const end = at + framePrefixBytes + length;
      if (end > bytes.length) break;
      // Copy the frame: the buffer is reused, and the receiver may keep the frame.
      frames.push(new Uint8Array(bytes.subarray(at + framePrefixBytes, end)));
      at = end;
    }
    if (isBuffered) this.#drop(at);
    else if (at < piece.length) this.#append(piece.subarray(at));
    return { kind: 'frames', frames };
  }

  /** Returns exactly `bytes` bytes, or undefined until enough have arrived. For data before the first frame. */
  readExactly(piece: Uint8Array, bytes: number): Uint8Array | undefined {
    this.#append(piece);
    if (this.#length < bytes) return undefined;
    const taken = this.#buffer.slice(0, bytes);
    this.#drop(bytes);
    return taken;
  }

  #append(piece: Uint8Array): void {
    const needed = this.#length + piece.length;
    if (needed > this.#buffer.length) {
      const grown = new Uint8Array(Math.max(needed, 2 * this.#length));
      grown.set(this.#buffer.subarray(0, this.#length));
      this.#buffer = grown;
    }
    this.#buffer.set(piece, this.#length);
    this.#length = needed;
  }

  #drop(bytes: number): void {
    this.#buffer.copyWithin(0, bytes, this.#length);
    this.#length -= bytes;
    // A large buffer is not kept for small frames that may follow.
    if (this.#length === 0) this.#buffer = new Uint8Array(0);
  }
}

/** Encodes a frame with its length in front. */
export function framed(
  frame: Uint8Array,
  allocate = (length: number): Uint8Array => new Uint8Array(length),
): Uint8Array {
  const bytes = allocate(framePrefixBytes + frame.length);
  for (let at = 0; at < framePrefixBytes; at++) bytes[at] = frame.length >>> (24 - 8 * at);
  bytes.set(frame, framePrefixBytes);
  return bytes;
}
