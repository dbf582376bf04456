import { grown } from '../growable.js';
import type { StringTable } from '../postings/string-table.js';
import type { ImagePart, ImageReader, ImageWriter } from '../table/table-image.js';
import { hashOfName, isPack, keyIn, labelIn, textIn } from './fields.js';
import { isWithin, magnitudeOf, type Range } from './magnitude.js';
import { findsInPack, hashesInPack, type PackSearch } from './packs.js';

/** The fields of one key whose values are in a range. Valid until the vocabulary changes. */
export interface FieldsInRange {
  readonly includes: (term: number) => boolean;
  /** The first of their terms from this number on, or -1. */
  readonly next: (from: number) => number;
}

/** In place of the scale of a `Magnitude`. */
const packScale = 3;
const scaleBits = 0b11;

/** The numbers, times and packs among the fields of a vocabulary, by term, so that a filter parses no text. Empty while there is none. */
export class FieldMagnitudes implements ImagePart {
  readonly #terms: StringTable;
  /** See `markOf`. 0 for any other term. */
  #marks = new Uint16Array(0);
  #sizes = new Float64Array(0);

  constructor(terms: StringTable) {
    this.#terms = terms;
  }

  added(term: number, field: string): void {
    if (isPack(field)) return this.#mark(term, markOf(labelIn(field), packScale));
    const magnitude = magnitudeOf(textIn(field));
    if (magnitude === undefined) return;
    this.#sizes = grown(this.#sizes, term + 1);
    this.#mark(term, markOf(keyIn(field), magnitude.scale));
    this.#sizes[term] = magnitude.size;
  }

  removed(term: number): void {
    if (!this.has(term)) return;
    if (!this.isPack(term)) this.#sizes[term] = 0;
    this.#marks[term] = 0;
  }

  /** Whether the term is a number, a time or a pack. */
  has(term: number): boolean {
    return term < this.#marks.length && this.#marks[term] !== 0;
  }

  isPack(term: number): boolean {
    return (this.#marks[term]! & scaleBits) === packScale;
  }

  inRange(key: string, range: Range): FieldsInRange {
    const [marks, sizes, mark] = [this.#marks, this.#sizes, markOf(key, range.scale)];
    const beginning = `${key}=`;
    const includes = (term: number): boolean =>
      marks[term] === mark && isWithin(range, sizes[term]!) && this.#beginsWith(term, beginning);
    const next = (from: number): number => {
      let term = nextWithin(marks, sizes, mark, range, from);
      while (term >= 0 && !this.#beginsWith(term, beginning)) term = nextWithin(marks, sizes, mark, range, term + 1);
      return term;
    };
    return { includes, next };
  }

  /** Returns `findsInPack` for a term. Valid until the vocabulary changes. */
  packTest(searches: readonly PackSearch[]): (term: number, only?: number) => boolean {
    const marks = this.#marks;
    const sought = searches.map(({ label }) => markOf(label, packScale));
    return (term, only) => {
      if (!sought.includes(marks[term]!)) return false;
      const { characters, start } = this.#terms.letters(term);
      return findsInPack(searches, characters, start, only);
    };
  }

  /** See `hashesInPack`. */
  hashesOfPack(term: number): Int32Array | undefined {
    const { characters, start } = this.#terms.letters(term);
    return hashesInPack(characters, start);
  }

  get bytes(): number {
    return this.#marks.byteLength + this.#sizes.byteLength;
  }

  writeTo(image: ImageWriter): void {
    image.addArrays(this.#marks, this.#sizes);
  }

  readFrom(image: ImageReader): void {
    [this.#marks, this.#sizes] = [image.array(this.#marks), image.array(this.#sizes)];
  }

  #mark(term: number, mark: number): void {
    this.#marks = grown(this.#marks, term + 1);
    this.#marks[term] = mark;
  }

  #beginsWith(term: number, text: string): boolean {
    const letters = this.#terms.letters(term);
    for (let at = 0; at < text.length; at++) if (letters.charCodeAt(at) !== text.charCodeAt(at)) return false;
    return true;
  }
}

/** A loop outside of a closure is several times as fast. */
function nextWithin(marks: Uint16Array, sizes: Float64Array, mark: number, range: Range, from: number): number {
  for (let term = from; term < marks.length; term++)
    if (marks[term] === mark && isWithin(range, sizes[term]!)) return term;
  return -1;
}

/** The scale in two bits, below a hash of the key or label. So a filter seldom reads the text of a field that it does not seek. */
function markOf(name: string, scale: number): number {
  return (hashOfName(name) & 0xfffc) | scale;
}
