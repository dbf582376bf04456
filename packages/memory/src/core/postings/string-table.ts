import { FreeNumbers } from '../free-numbers.js';
import { grown, isShared, zeros } from '../growable.js';
import type { ImagePart, ImageReader, ImageWriter } from '../table/table-image.js';
import { noTerm, TermChains } from './term-chains.js';

/** A string, or a place in a table that can be read like one without creating it. */
export type Letters = Pick<string, 'length' | 'charCodeAt'>;

class StoredLetters implements Letters {
  characters: Uint16Array = new Uint16Array(0);
  start = 0;
  length = 0;

  charCodeAt(at: number): number {
    return at < this.length ? this.characters[this.start + at]! : Number.NaN;
  }
}

/** For `findMost`: its result, and by how much each string is longer than the one with its hash. */
let foundNumbers = new Int32Array(64);
let lengthGaps = new Int32Array(64);

let seedOfNewTables = 0;

/** With a random seed, nobody who supplies the strings can choose many with one hash. No result depends on it. */
export function seedStringTables(seed: number): void {
  seedOfNewTables = seed | 0;
}

function hashWith(hash: number, character: number): number {
  const product = Math.imul(hash ^ character, 0x9e3779b1);
  return product ^ (product >>> 15);
}

export const stringLengthMax = 0xffff;
/** Before the characters of a string: its kind and its length. */
const headerLength = 2;
/** What the arrays can address. Beyond it, an addition fails like an allocation, so that no string is left out unnoticed. */
const capacity = { strings: 2 ** 28, characters: 2 ** 32 - 1 } as const;

/**
 * Numbers distinct strings of up to `stringLengthMax` characters, each of a kind from 0 to 65 535. It consists of arrays only, which
 * the garbage collector need not visit. Nothing of a string remains after it is removed.
 */
export class StringTable implements ImagePart {
  readonly #numbers = new FreeNumbers();
  readonly #byHash = new TermChains();
  #seed = seedOfNewTables;
  #characters = new Uint16Array(0);
  #charactersEnd = 0;
  #charactersInUse = 0;
  /**
   * By the length of a string, where the last one that was removed began, or 0. The header of such a gap has the start of the next.
   * Each put replaces a few strings, and closing the gaps of a large table takes a second.
   */
  #gaps: Map<number, number> | undefined;
  /** By number, where the characters begin. 0 for a number that is not in use. */
  #starts = new Uint32Array(0);
  /** The numbers of removed strings that `add` may not use yet. */
  #retired = new Uint32Array(0);
  #retiredCount = 0;
  readonly #letters = new StoredLetters();

  get size(): number {
    return this.#numbers.taken - this.#retiredCount;
  }

  get retired(): number {
    return this.#retiredCount;
  }

  isInUse(number: number): boolean {
    return this.#starts[number] !== 0;
  }

  /** One more than the largest number ever used. */
  get end(): number {
    return this.#numbers.end;
  }

  find(kind: number, text: string): number | undefined {
    const byHash = this.#byHash;
    for (let number = byHash.first(this.#hashOf(kind, text)); number !== noTerm; number = byHash.next(number))
      if (this.#is(number, kind, text)) return number;
    return undefined;
  }

  /**
   * The numbers of several strings, or `noTerm` where `find` has to decide. Valid until the next call. A search misses the CPU's
   * caches four times in a row, and taking each step for all strings lets those misses overlap.
   */
  findMost(kind: number, texts: readonly string[]): Int32Array {
    const [count, characters, starts] = [texts.length, this.#characters, this.#starts];
    if (count > foundNumbers.length)
      [foundNumbers, lengthGaps] = [grown(foundNumbers, count), grown(lengthGaps, count)];
    const numbers = foundNumbers;
    const gaps = lengthGaps;
    for (let i = 0; i < count; i++) gaps[i] = texts[i]!.length;
    for (let i = 0; i < count; i++) numbers[i] = this.#hashOf(kind, texts[i]!);
    for (let i = 0; i < count; i++) numbers[i] = this.#byHash.first(numbers[i]!);
    for (let i = 0; i < count; i++) if (numbers[i] !== noTerm) gaps[i]! -= characters[starts[numbers[i]!]! - 1]!;
    for (let i = 0; i < count; i++)
      if (numbers[i] !== noTerm && (gaps[i] !== 0 || !this.#is(numbers[i]!, kind, texts[i]!))) numbers[i] = noTerm;
    return numbers;
  }

  /** Adds a string that the table does not have, and returns its number. */
  add(kind: number, text: string): number {
    const length = headerLength + text.length;
    const start = this.#takeGap(text.length) ?? this.#takeEnd(length);
    const characters = this.#characters;
    characters[start - 2] = kind;
    characters[start - 1] = text.length;
    for (let at = 0; at < text.length; at++) characters[start + at] = text.charCodeAt(at);
    this.#charactersInUse += length;
    const number = this.#numbers.take();
    this.#starts = grown(this.#starts, number + 1);
    this.#starts[number] = start;
    this.#byHash.add(this.#hashOf(kind, text), number);
    return number;
  }

  /** @param retires Whether the number stays unused until `reuseRetired`. */
  remove(number: number, retires = false): void {
    const start = this.#starts[number]!;
    const length = this.#characters[start - 1]!;
    const characters = this.#characters;
    let hash = this.#hashOf(this.kind(number)!, '');
    for (let at = start; at < start + length; at++) hash = hashWith(hash, characters[at]!);
    this.#byHash.remove(hash, number);
    for (let at = start; at < start + length; at++) characters[at] = 0;
    this.#addGap(start, length);
    this.#charactersInUse -= headerLength + length;
    this.#starts[number] = 0;
    if (!retires) return this.#numbers.giveBack(number);
    this.#retired = grown(this.#retired, this.#retiredCount + 1);
    this.#retired[this.#retiredCount++] = number;
  }

  reuseRetired(): void {
    for (let at = 0; at < this.#retiredCount; at++) this.#numbers.giveBack(this.#retired[at]!);
    this.#retiredCount = 0;
  }

  /** Undefined for a number that is not in use. */
  kind(number: number): number | undefined {
    const start = this.#starts[number]!;
    return start === 0 ? undefined : this.#characters[start - 2];
  }

  text(number: number): string {
    const characters = this.#characters;
    const start = this.#starts[number]!;
    const codes = new Array<number>(characters[start - 1]!);
    for (let at = 0; at < codes.length; at++) codes[at] = characters[start + at]!;
    return String.fromCharCode(...codes);
  }

  /** Below 0 if the text of the first precedes that of the second, and 0 if they are equal. */
  compare(a: number, b: number): number {
    const characters = this.#characters;
    const startA = this.#starts[a]!;
    const startB = this.#starts[b]!;
    const shorter = Math.min(characters[startA - 1]!, characters[startB - 1]!);
    for (let at = 0; at < shorter; at++) {
      const difference = characters[startA + at]! - characters[startB + at]!;
      if (difference !== 0) return difference;
    }
    return characters[startA - 1]! - characters[startB - 1]!;
  }

  /** Valid until the next call. */
  letters(number: number): Readonly<StoredLetters> {
    const letters = this.#letters;
    letters.characters = this.#characters;
    letters.start = this.#starts[number]!;
    letters.length = this.#characters[letters.start - 1]!;
    return letters;
  }

  get bytes(): number {
    return this.#characters.byteLength + this.#starts.byteLength + this.#byHash.bytes;
  }

  writeTo(image: ImageWriter): void {
    this.#numbers.writeTo(image);
    this.#byHash.writeTo(image);
    image.addNumbers(this.#retiredCount, this.#seed, this.#charactersEnd, this.#charactersInUse, this.#gaps?.size ?? 0);
    for (const [length, start] of this.#gaps ?? []) image.addNumbers(length, start);
    image.addArrays(this.#characters, this.#starts, this.#retired);
  }

  readFrom(image: ImageReader): void {
    this.#numbers.readFrom(image);
    this.#byHash.readFrom(image);
    this.#retiredCount = image.number();
    [this.#seed, this.#charactersEnd, this.#charactersInUse] = [image.number(), image.number(), image.number()];
    this.#gaps = undefined;
    for (let left = image.number(); left > 0; left--) (this.#gaps ??= new Map()).set(image.number(), image.number());
    [this.#characters, this.#starts] = [image.array(this.#characters), image.array(this.#starts)];
    this.#retired = image.array(this.#retired);
  }

  #hashOf(kind: number, text: string): number {
    let hash = this.#seed ^ (kind << 16);
    for (let at = 0; at < text.length; at++) hash = hashWith(hash, text.charCodeAt(at));
    return hash;
  }

  #is(number: number, kind: number, text: string): boolean {
    const characters = this.#characters;
    const start = this.#starts[number]!;
    if (characters[start - 1] !== text.length || characters[start - 2] !== kind) return false;
    for (let at = 0; at < text.length; at++) if (characters[start + at] !== text.charCodeAt(at)) return false;
    return true;
  }

  #addGap(start: number, textLength: number): void {
    const gaps = (this.#gaps ??= new Map<number, number>());
    const next = gaps.get(textLength) ?? 0;
    this.#characters[start - 2] = next >>> 16;
    this.#characters[start - 1] = next & 0xffff;
    gaps.set(textLength, start);
  }

  #takeGap(textLength: number): number | undefined {
    const start = this.#gaps?.get(textLength) ?? 0;
    if (start === 0) return undefined;
    const next = this.#characters[start - 2]! * 0x1_0000 + this.#characters[start - 1]!;
    this.#gaps!.set(textLength, next);
    return start;
  }

  /** @param length Includes the header. */
  #takeEnd(length: number): number {
    if (this.#charactersEnd + length > this.#characters.length) this.#makeRoom(length);
    if (this.#charactersEnd + length > capacity.characters || this.end >= capacity.strings)
      throw new RangeError('Array buffer allocation failed');
    const start = this.#charactersEnd + headerLength;
    this.#charactersEnd += length;
    return start;
  }

  /** Closes the gaps of removed strings if they take half of the room. */
  #makeRoom(length: number): void {
    const before = this.#characters;
    if (2 * this.#charactersInUse >= this.#charactersEnd) {
      this.#characters = grown(before, this.#charactersEnd + length);
      return;
    }
    // Room for one character per number, so that this walk is rare even if few numbers are in use.
    this.#characters = zeros(Uint16Array, 2 * (this.#charactersInUse + length) + this.end + 1_024, isShared(before));
    this.#charactersEnd = 0;
    this.#gaps = undefined;
    for (let number = 0; number < this.end; number++) {
      const start = this.#starts[number]!;
      if (start === 0) continue;
      this.#starts[number] = this.#charactersEnd + headerLength;
      for (let at = start - headerLength, end = start + before[start - 1]!; at < end; at++)
        this.#characters[this.#charactersEnd++] = before[at]!;
    }
  }
}
