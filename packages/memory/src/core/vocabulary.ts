import { LookAlikes } from './look-alikes.js';
import { ownCopy } from './word-term.js';
import type { Word } from './words.js';

/** What a term stands for. A field is a key of the metadata with its value. */
export type TermKind = 'word' | 'tag' | 'field';

/** All kinds share one numbering. A prefix that no analysed word can begin with keeps their keys apart. */
const prefixes: Record<TermKind, string> = { word: '', tag: '\u0001', field: '\u0002' };

let editions = 0;

/** A map has at most 2^24 entries. */
export const vocabularyMax = 2 ** 24 - 1;

/**
 * Numbers the distinct terms of a space. A number is reused after the last memory with its term is removed, so the
 * vocabulary does not grow beyond the terms in use.
 */
export class Vocabulary {
  /** One map per kind, so that a look-up does not have to join a prefix and a term. */
  readonly #numbers: Record<TermKind, Map<string, number>> = { word: new Map(), tag: new Map(), field: new Map() };
  readonly #keys: string[] = [];
  readonly #free: number[] = [];
  readonly lookAlikes = new LookAlikes(this.#keys, this.#numbers.word);
  /** Unique among all vocabularies. A new one for each number that is released, because words may remember it. */
  #edition = ++editions;

  get size(): number {
    return this.#keys.length - this.#free.length;
  }

  /** Changes whenever a number may come to mean another term. No other vocabulary ever has the same. */
  get edition(): number {
    return this.#edition;
  }

  /** One more than the largest number ever used. */
  get end(): number {
    return this.#keys.length;
  }

  find(kind: TermKind, text: string): number | undefined {
    return this.#numbers[kind].get(text);
  }

  /** The number of a term, which may be new. Undefined for a new one once there are `vocabularyMax`. */
  number(kind: TermKind, text: string): number | undefined {
    const known = this.#numbers[kind].get(text);
    if (known !== undefined) return known;
    if (this.size >= vocabularyMax) return undefined;
    const number = this.#free.pop() ?? this.#keys.length;
    // Analysed words are already independent strings, see `ownCopy`.
    const own = kind === 'word' ? text : ownCopy(text);
    this.#keys[number] = prefixes[kind] + own;
    this.#numbers[kind].set(own, number);
    if (kind === 'word') this.lookAlikes.added(number, own);
    return number;
  }

  /** The number of the term with this `key`, which may be new. */
  numberOfKey(key: string): number {
    const kind = kindOf(key);
    const text = key.slice(prefixes[kind].length);
    return this.find(kind, text) ?? this.number(kind, ownCopy(text))!;
  }

  /** The number of a word's term. Words remember it, because consecutive look-ups usually use the same vocabulary. */
  numberOfWord(word: Word): number | undefined {
    const known = word.numberIn(this.#edition);
    if (known !== undefined) return known;
    const number = this.number('word', word.term);
    if (number !== undefined) word.noteNumber(this.#edition, number);
    return number;
  }

  release(number: number): void {
    const key = this.#keys[number]!;
    const kind = kindOf(key);
    this.#numbers[kind].delete(key.slice(prefixes[kind].length));
    if (kind === 'word') this.lookAlikes.removed(number, key);
    this.#keys[number] = '';
    this.#free.push(number);
    this.#edition = ++editions;
  }

  /** The term with the prefix of its kind. Ordering terms by this key gives the same order in every index. */
  key(number: number): string {
    return this.#keys[number]!;
  }
}

export const keyOfTerm = (kind: TermKind, text: string): string => prefixes[kind] + text;

export function kindOf(key: string): TermKind {
  return key.startsWith(prefixes.tag) ? 'tag' : key.startsWith(prefixes.field) ? 'field' : 'word';
}
