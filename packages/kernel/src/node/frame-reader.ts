/** Every frame on a stream is preceded by its length: four bytes, big-endian. */
export const framePrefixBytes = 4;
/** Shorter chunks are joined when they arrive, because each one costs about a hundred bytes beside its content. */
const joinedBytesMax = 1_024;

/**
 * Assembles frames from the chunks that a socket delivers. RAM grows with the received bytes, not with an announced
 * length or with the number of chunks. A frame within one chunk is a view of that chunk, and a frame across chunks is
 * copied once. The reader never changes a frame or a chunk, and the caller must not change a chunk that it has pushed.
 */
export class FrameReader {
  readonly #chunks: Buffer[] = [];
  /** Where the unread bytes of the first chunk begin. */
  #at = 0;
  #held = 0;

  /** The bytes that were pushed and not yet read. */
  get held(): number {
    return this.#held;
  }

  push(bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    const chunk = Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    const last = this.#chunks.at(-1);
    this.#held += chunk.length;
    if (last === undefined || last.length + chunk.length > joinedBytesMax) return void this.#chunks.push(chunk);
    // Memory from the shared pool would keep a whole block of it alive.
    const joined = Buffer.allocUnsafeSlow(last.length + chunk.length);
    joined.set(last);
    joined.set(chunk, last.length);
    this.#chunks[this.#chunks.length - 1] = joined;
  }

  /**
   * The next frame, or undefined until it is whole. A length above `bytesMax` gives `'too-large'` as soon as its four
   * bytes are known. The stream cannot be read any further then, and the caller must end it.
   */
  next(bytesMax: number): Buffer | 'too-large' | undefined {
    if (this.#held < framePrefixBytes) return undefined;
    const length = this.#front(framePrefixBytes).readUInt32BE(this.#at);
    if (length > bytesMax) return 'too-large';
    if (this.#held < framePrefixBytes + length) return undefined;
    this.#drop(framePrefixBytes);
    return this.take(length);
  }

  /** Exactly `count` bytes, or undefined until enough have arrived. For data before the first frame. */
  take(count: number): Buffer | undefined {
    if (this.#held < count) return undefined;
    if (count === 0) return Buffer.alloc(0);
    const taken = this.#front(count).subarray(this.#at, this.#at + count);
    this.#drop(count);
    return taken;
  }

  /** The first chunk, after making it hold the next `count` bytes. */
  #front(count: number): Buffer {
    const chunks = this.#chunks;
    if (chunks[0]!.length - this.#at >= count) return chunks[0]!;
    const joined = Buffer.allocUnsafe(count);
    let index = 0;
    let from = this.#at;
    for (let filled = 0; filled < count;) {
      const copied = chunks[index]!.copy(joined, filled, from);
      filled += copied;
      from += copied;
      if (from < chunks[index]!.length) break;
      index += 1;
      from = 0;
    }
    if (from > 0) chunks[index] = chunks[index]!.subarray(from);
    chunks.splice(0, index, joined);
    this.#at = 0;
    return joined;
  }

  /** The first chunk must hold these bytes. */
  #drop(count: number): void {
    this.#held -= count;
    this.#at += count;
    if (this.#at < this.#chunks[0]!.length) return;
    this.#chunks.shift();
    this.#at = 0;
  }
}

/** Encodes frames, each with its length in front. */
export function framed(frames: readonly Uint8Array[]): Buffer {
  let length = 0;
  for (const frame of frames) length += framePrefixBytes + frame.length;
  const bytes = Buffer.allocUnsafe(length);
  let at = 0;
  for (const frame of frames) {
    bytes.writeUInt32BE(frame.length, at);
    bytes.set(frame, at + framePrefixBytes);
    at += framePrefixBytes + frame.length;
  }
  return bytes;
}
