/** A queue of frames that wait for their stream, and their size in bytes. */
export class SendQueue {
  #frames: Buffer[] = [];
  /** Index of the oldest frame. Entries before it were taken. */
  #head = 0;
  #bytes = 0;

  get frames(): number {
    return this.#frames.length - this.#head;
  }

  get bytes(): number {
    return this.#bytes;
  }

  push(frame: Buffer): void {
    this.#frames.push(frame);
    this.#bytes += frame.byteLength;
  }

  /** Takes the oldest frames that fit into `bytesMax`, at least one, and joins them. */
  take(bytesMax: number): { readonly bytes: Buffer; readonly frames: number } | undefined {
    const first = this.shift();
    if (first === undefined) return undefined;
    const taken = [first];
    let left = bytesMax - first.byteLength;
    for (
      let next = this.#frames[this.#head];
      next !== undefined && next.byteLength <= left;
      next = this.#frames[this.#head]
    ) {
      left -= next.byteLength;
      taken.push(this.shift()!);
    }
    return { bytes: taken.length === 1 ? first : Buffer.concat(taken), frames: taken.length };
  }

  /** Takes the oldest frame. */
  shift(): Buffer | undefined {
    const frame = this.#frames[this.#head];
    if (frame === undefined) return undefined;
    // Moving all frames on every call would cost quadratic time.
    this.#frames[this.#head] = Buffer.alloc(0);
    this.#head += 1;
    this.#bytes -= frame.byteLength;
    if (this.#head === this.#frames.length || this.#head >= 1_024) {
      this.#frames = this.#frames.slice(this.#head);
      this.#head = 0;
    }
    return frame;
  }

  clear(): void {
    this.#frames = [];
    this.#head = 0;
    this.#bytes = 0;
  }
}
