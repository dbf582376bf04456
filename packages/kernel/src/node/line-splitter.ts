/** One line of a stream of bytes. */
export interface Line {
  /** Counts from 1. */
  readonly number: number;
  /** Position after the line, in bytes from the start of the stream. */
  readonly end: number;
  /** Without the LF. Undefined when the line is too long: its bytes were skipped. */
  readonly bytes: Buffer | undefined;
}

/** Splits the chunks of a stream at each LF. Holds at most `lineBytesMax` bytes between chunks. */
export class LineSplitter {
  readonly #lineBytesMax: number;
  #begun: Buffer[] = [];
  #begunBytes = 0;
  #number = 0;
  #position = 0;

  constructor(lineBytesMax: number) {
    this.#lineBytesMax = lineBytesMax;
  }

  /** Whether the line that has not ended yet is over the limit already. */
  get isTooLong(): boolean {
    return this.#begunBytes > this.#lineBytesMax;
  }

  /** Yields the lines that the chunk completes. They may share its memory. */
  *push(chunk: Buffer): Generator<Line, void> {
    let start = 0;
    for (let end = chunk.indexOf(0x0a); end !== -1; end = chunk.indexOf(0x0a, start)) {
      this.#add(chunk.subarray(start, end));
      start = end + 1;
      yield this.#take(1);
    }
    this.#add(chunk.subarray(start));
  }

  /** Yields the last line, if the stream does not end with LF. */
  *end(): Generator<Line, void> {
    if (this.#begunBytes > 0) yield this.#take(0);
  }

  #add(part: Buffer): void {
    this.#begunBytes += part.length;
    if (this.isTooLong) this.#begun = [];
    else if (part.length > 0) this.#begun.push(part);
  }

  #take(endBytes: number): Line {
    const begun = this.#begun;
    const bytes = this.isTooLong ? undefined : begun.length === 1 ? begun[0] : Buffer.concat(begun);
    this.#position += this.#begunBytes + endBytes;
    this.#begun = [];
    this.#begunBytes = 0;
    return { number: ++this.#number, end: this.#position, bytes };
  }
}
