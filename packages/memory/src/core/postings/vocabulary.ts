import { LookAlikes } from './look-alikes.js';
import { FieldMagnitudes } from '../match/field-magnitudes.js';
import { stringLengthMax, StringTable } from './string-table.js';
import type { ImagePart, ImageReader, ImageWriter } from '../table/table-image.js';
import type { Word } from '../text/words.js';

/** What a term stands for. A field is a key of the metadata with its value. */
export type TermKind = 'word' | 'tag' | 'field';

/** All kinds share one numbering. A prefix that no analysed word can begin with keeps their keys apart. */
const prefixes: Record<TermKind, string> = { word: '', tag: '\u0001', field: '\u0002' };
const codes: Record<TermKind, number> = { word: 0, tag: 1, field: 2 };

let editions = 0;

/** A small vocabulary retires at most half as many numbers as it has terms. */
const retiredMax = 16_384;

/**
 * Numbers the distinct terms of a space. A number is reused after the last memory with its term is removed, so the
 * vocabulary does not grow far beyond the terms in use.
 *
 * Words and tags remember their numbers, and all of them must be looked up again when one is reused. So their numbers are first
 * *retired*, and then reused many at once.
 */
export class Vocabulary implements ImagePart {
  readonly #terms = new StringTable();
  readonly lookAlikes = new LookAlikes(this.#terms, codes.word);
  readonly magnitudes = new FieldMagnitudes(this.#terms);
  /** Unique among all vocabularies. */
  #edition = ++editions;

  get size(): number {
    return this.#terms.size;
  }

  /** Changes whenever the number of a word or tag may come to mean another term. No other vocabulary ever has the same. */
  get edition(): number {
    return this.#edition;
  }

  /** One more than the largest number ever used. */
  get end(): number {
    return this.#terms.end;
  }

  /** Whether the first `count` numbers that were remembered in this edition still have their terms. */
  hasAll(numbers: ArrayLike<number | undefined>, count: number): boolean {
    if (this.#terms.retired > 0)
      for (let at = 0; at < count; at++) if (!this.#terms.isInUse(numbers[at]!)) return false;
    return true;
  }

  find(kind: TermKind, text: string): number | undefined {
    return this.#terms.find(codes[kind], text);
  }

  /** See `StringTable.findMost`. */
  findMostWords(terms: readonly string[]): Int32Array {
    return this.#terms.findMost(codes.word, terms);
  }

  /** The number of a term, which may be new. Undefined for one that is too long. */
  number(kind: TermKind, text: string): number | undefined {
    const known = this.find(kind, text);
    if (known !== undefined || text.length > stringLengthMax) return known;
    const number = this.#terms.add(codes[kind], text);
    if (kind === 'word') this.lookAlikes.added(number, text);
    else if (kind === 'field') this.magnitudes.added(number, text);
    return number;
  }

  /** The number of the term with this `key`, which may be new. */
  numberOfKey(key: string): number {
    const kind = kindOf(key);
    return this.number(kind, key.slice(prefixes[kind].length))!;
  }

  /** The number of a word's term. Words remember it, because consecutive look-ups usually use the same vocabulary. */
  numberOfWord(word: Word): number | undefined {
    const known = word.numberIn(this.#edition);
    if (known !== undefined && this.#terms.isInUse(known)) return known;
    const number = this.number('word', word.term);
    if (number !== undefined) word.noteNumber(this.#edition, number);
    return number;
  }

  release(number: number): void {
    const kind = this.#terms.kind(number);
    if (kind === codes.word) this.lookAlikes.removed(number);
    else this.magnitudes.removed(number);
    this.#terms.remove(number, kind !== codes.field);
    if (this.#terms.retired > Math.min(retiredMax, this.size / 2)) this.#beginEdition();
  }

  #beginEdition(): void {
    this.#terms.reuseRetired();
    this.#edition = ++editions;
  }

  /** The term with the prefix of its kind. Ordering terms by this key gives the same order in every index. */
  key(number: number): string {
    const code = this.#terms.kind(number);
    const text = this.#terms.text(number);
    return code === codes.word ? text : (code === codes.tag ? prefixes.tag : prefixes.field) + text;
  }

  /** Orders two words like their keys, without creating strings. */
  compareWords(a: number, b: number): number {
    return this.#terms.compare(a, b);
  }

  get bytes(): number {
    return this.#terms.bytes + this.lookAlikes.bytes + this.magnitudes.bytes;
  }

  writeTo(image: ImageWriter): void {
    this.#terms.writeTo(image);
    this.lookAlikes.writeTo(image);
    this.magnitudes.writeTo(image);
  }

  readFrom(image: ImageReader): void {
    this.#terms.readFrom(image);
    this.lookAlikes.readFrom(image);
    this.magnitudes.readFrom(image);
    this.#edition = ++editions;
  }
}

export const keyOfTerm = (kind: TermKind, text: string): string => prefixes[kind] + text;

export function kindOf(key: string): TermKind {
  return key.startsWith(prefixes.tag) ? 'tag' : key.startsWith(prefixes.field) ? 'field' : 'word';
}
