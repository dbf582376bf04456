/** Splits a stream of JSON into its outermost objects, whether they are in an array or on lines. Holds one object in memory. */

export type Found =
  | { readonly kind: 'object'; readonly bytes: Buffer }
  | { readonly kind: 'too-long' }
  /** The stream has ended inside an object or an array. */
  | { readonly kind: 'cut-off' };

const [quote, backslash, openBrace, closeBrace, openBracket, closeBracket] = Buffer.from('"\\{}[]');

export async function* outermostObjects(source: AsyncIterable<Buffer>, bytesMax: number): AsyncGenerator<Found> {
  const splitter = new Splitter(bytesMax);
  for await (const piece of source) yield* splitter.push(piece);
  if (splitter.isOpen) yield { kind: 'cut-off' };
}

class Splitter {
  readonly #bytesMax: number;
  #braces = 0;
  /** Only those outside of objects. */
  #brackets = 0;
  #isInString = false;
  #isEscaped = false;
  /** Of the open object. Empty once that is too long. */
  #pieces: Buffer[] = [];
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get isOpen(): boolean {
    return this.#braces > 0 || this.#brackets > 0;
  }

  /** Returns the objects that end in this piece. */
  push(piece: Buffer): Found[] {
    const found: Found[] = [];
    let start = 0;
    for (let at = 0; at < piece.length; at++) {
      const byte = piece[at];
      if (this.#isInString) {
        this.#isInString = this.#isEscaped || byte !== quote;
        this.#isEscaped = !this.#isEscaped && byte === backslash;
      } else if (this.#braces === 0) {
        start = at;
        if (byte === openBrace) this.#braces = 1;
        else if (byte === openBracket) this.#brackets += 1;
        else if (byte === closeBracket) this.#brackets -= 1;
      } else if (byte === quote) this.#isInString = true;
      else if (byte === openBrace) this.#braces += 1;
      else if (byte === closeBrace) {
        this.#braces -= 1;
        if (this.#braces === 0) found.push(this.#close(piece.subarray(start, at + 1)));
      }
    }
    if (this.#braces > 0) this.#hold(piece.subarray(start));
    return found;
  }

  #hold(piece: Buffer): void {
    this.#bytes += piece.length;
    if (this.#bytes > this.#bytesMax) this.#pieces = [];
    else this.#pieces.push(piece);
  }

  #close(last: Buffer): Found {
    this.#hold(last);
    const pieces = this.#pieces;
    this.#pieces = [];
    this.#bytes = 0;
    return pieces.length === 0 ? { kind: 'too-long' } : { kind: 'object', bytes: Buffer.concat(pieces) };
  }
}
