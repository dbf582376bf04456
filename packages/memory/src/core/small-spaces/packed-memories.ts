import type { MemoryId } from '@engram/kernel';
import { hasEnded, type Due } from '../due.js';
import type { AnalysedMemory, CountedTerm } from '../text/analysed-memory.js';
import { NumberedTerms } from '../text/numbered-terms.js';

/** Chooses among terms, by their keys or by their numbers. */
export interface TermChoice {
  includes(key: string): boolean;
  includesNumbered(number: number, numbers: NumberedTerms): boolean;
}

const allTerms: TermChoice = { includes: () => true, includesNumbered: () => true };
export const noTerms: TermChoice = { includes: () => false, includesNumbered: () => false };

const [end, repeated, spelled, firstNumbered] = [0, 1, 2, 3];

/** The times of a `Lifetime` count from `whenMs`, and the list ends before those that are infinite. So most are `[0]`. */
type Head = [
  MemoryId,
  whenMs: number,
  confidence: number,
  lifetime: number[],
  words: number,
  traits: number,
  stopWords: number[],
  ...MemoryId[],
];

/**
 * A few analysed memories in two strings. Objects, maps and typed arrays would take ten times the RAM. Each change copies
 * the strings, by `join`: `+` would keep the parts, and a tree above them.
 */
export class PackedMemories {
  /** For each memory a line feed, and its `Head` as JSON. */
  #heads = '';
  /**
   * The terms of each memory, followed by `end`. A term is its number in two characters, or `spelled`, its length and its key.
   * Before one that occurs several times are `repeated` and its count.
   */
  #terms = '';
  #numbers = NumberedTerms.latest;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get characters(): number {
    return this.#heads.length + this.#terms.length;
  }

  has(id: MemoryId): boolean {
    return this.#heads.includes(`\n["${id}",`);
  }

  /** Whether a memory that is not due supersedes the one with this id. Only the id of an older memory follows a comma. */
  isSuperseded(id: MemoryId, due?: Due): boolean {
    if (!this.#heads.includes(`,"${id}"`)) return false;
    return !due || this.unpacked([]).some(({ older, lifetime }) => older.includes(id) && !hasEnded(lifetime, due));
  }

  dueIds(due: Due): MemoryId[] {
    return this.unpacked([]).flatMap(({ id, lifetime }) => (hasEnded(lifetime, due) ? [id] : []));
  }

  /** False only if no memory has the term. */
  mayContain(key: string): boolean {
    const number = this.#numbers.numberOf(key);
    return this.#terms.includes(number === undefined ? key : String.fromCharCode(...codesOf(number)));
  }

  add({ id, whenMs, confidence, lifetime, words, traits, stopWords, older, terms }: AnalysedMemory): void {
    const times = [lifetime.agesFromMs - whenMs, lifetime.expiresAtMs - whenMs].filter(Number.isFinite);
    const head = [id, whenMs, confidence, times, words, traits, stopWords, ...older];
    this.#heads = [this.#heads, JSON.stringify(head)].join('\n');
    this.renumber();
    this.#terms = [this.#terms, packed(terms, this.#numbers)].join('');
    this.#size++;
  }

  remove(id: MemoryId): boolean {
    if (!this.has(id)) return false;
    const heads = this.#heads.split('\n');
    const line = heads.findIndex((head) => head.startsWith(`["${id}",`));
    this.#heads = heads.toSpliced(line, 1).join('\n');
    this.#pack(this.terms(allTerms).toSpliced(line - 1, 1));
    this.#size--;
    return true;
  }

  /** Changes to the latest numbering. Returns how many characters it has rewritten. */
  renumber(): number {
    if (this.#numbers === NumberedTerms.latest) return 0;
    this.#pack(this.terms(allTerms));
    return this.#terms.length;
  }

  #pack(terms: readonly (readonly CountedTerm[])[]): void {
    this.#numbers = NumberedTerms.latest;
    this.#terms = terms.map((own) => packed(own, this.#numbers)).join('');
  }

  /** For each memory, those of its terms that are wanted. */
  terms(wanted: TermChoice): CountedTerm[][] {
    const text = this.#terms;
    const all: CountedTerm[][] = [];
    let own: CountedTerm[] = [];
    for (let at = 0, count = 1; at < text.length;) {
      const code = text.charCodeAt(at++);
      if (code === end) {
        all.push(own);
        own = [];
      } else if (code === repeated) {
        count = text.charCodeAt(at++);
        continue;
      } else if (code === spelled) {
        const length = text.charCodeAt(at++);
        const key = text.slice(at, (at += length));
        if (wanted.includes(key)) own.push([key, count]);
      } else {
        const number = ((code - firstNumbered) << 8) | text.charCodeAt(at++);
        if (wanted.includesNumbered(number, this.#numbers)) own.push([this.#numbers.keyOf(number), count]);
      }
      count = 1;
    }
    return all;
  }

  /** The memories, with these of their terms. */
  unpacked(terms = this.terms(allTerms)): AnalysedMemory[] {
    const heads = JSON.parse(`[${this.#heads.slice(1).replaceAll('\n', ',')}]`) as Head[];
    return heads.map(([id, whenMs, confidence, times, words, traits, stopWords, ...older], at) => {
      const lifetime = { agesFromMs: whenMs + (times[0] ?? Infinity), expiresAtMs: whenMs + (times[1] ?? Infinity) };
      return { id, whenMs, confidence, lifetime, older, words, traits, stopWords, terms: terms[at] ?? [] };
    });
  }
}

/** Characters below 256, so that a string takes one byte for each. */
function codesOf(number: number): [number, number] {
  return [firstNumbered + (number >> 8), number & 0xff];
}

function packed(terms: readonly CountedTerm[], numbers: NumberedTerms): string {
  const codes: number[] = [];
  const parts: string[] = [];
  for (const [key, count] of terms) {
    if (count > 1) codes.push(repeated, count);
    const number = numbers.numberFor(key);
    if (number === undefined) parts.push(String.fromCharCode(...codes.splice(0), spelled, key.length), key);
    else codes.push(...codesOf(number));
  }
  return [...parts, String.fromCharCode(...codes, end)].join('');
}
