import { mix32 } from '@engram/kernel/internal/core';
import { grown } from '../growable.js';
import type { StringTable } from '../postings/string-table.js';
import type { ImagePart, ImageReader, ImageWriter } from '../table/table-image.js';
import { fractionsField, hasFractions, keyIn, textIn } from './fields.js';
import { hasFractionWithin } from './fractions.js';
import { isWithin, magnitudeOf, type Range } from './magnitude.js';

/** The fields of one key whose values are in a range. Valid until the vocabulary changes. */
export interface FieldsInRange {
  readonly includes: (term: number) => boolean;
  /** The first of their terms from this number on, or -1. */
  readonly next: (from: number) => number;
}

/** In place of a `Magnitude`. */
const packedFractions = { scale: 3, size: 0 } as const;

/** The numbers and times in the fields of a vocabulary, by term, so that a range parses no text. Empty while there is none. */
export class FieldMagnitudes implements ImagePart {
  readonly #terms: StringTable;
  /** See `markOf`. 0 for any other term. */
  #marks = new Uint16Array(0);
  #sizes = new Float64Array(0);

  constructor(terms: StringTable) {
    this.#terms = terms;
  }

  added(term: number, field: string): void {
    const magnitude = hasFractions(field) ? packedFractions : magnitudeOf(textIn(field));
    if (magnitude === undefined) return;
    this.#sizes = grown(this.#sizes, term + 1);
    this.#marks = grown(this.#marks, term + 1);
    this.#marks[term] = markOf(keyIn(field), magnitude.scale);
    this.#sizes[term] = magnitude.size;
  }

  removed(term: number): void {
    if (this.has(term)) this.#marks[term] = this.#sizes[term] = 0;
  }

  has(term: number): boolean {
    return term < this.#marks.length && this.#marks[term] !== 0;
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

  /** The packed fractions of a key that have a member in one of the ranges. */
  withFractionsIn(key: string, ranges: readonly Range[]): FieldsInRange {
    const [marks, mark] = [this.#marks, markOf(key, packedFractions.scale)];
    const beginning = fractionsField(key, '');
    const includes = (term: number): boolean =>
      marks[term] === mark &&
      this.#beginsWith(term, beginning) &&
      ranges.some((range) => hasFractionWithin(this.#terms.letters(term), beginning.length, range));
    const next = (from: number): number => {
      let term = marks.indexOf(mark, from);
      while (term >= 0 && !includes(term)) term = marks.indexOf(mark, term + 1);
      return term;
    };
    return { includes, next };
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

/** The scale in two bits, below a hash of the key. So a range seldom reads the text of a field of another key. */
function markOf(key: string, scale: number): number {
  let hash = 0;
  for (let at = 0; at < key.length; at++) hash = mix32(hash ^ key.charCodeAt(at));
  return (hash & 0xfffc) | scale;
}
