import type { MemoryId } from '@engram/kernel';
import type { AnalysedMemory, CountedTerm } from './analysed-memory.js';

type Head = [MemoryId, whenMs: number, confidence: number, words: number, traits: number, number[], MemoryId?];

/**
 * A few analysed memories in two strings. Objects, maps and typed arrays would take ten times the RAM. Each change copies
 * the strings, by `join`: `+` would keep the parts, and a tree above them.
 */
export class PackedMemories {
  /** For each memory a line feed, and its `Head` as JSON. */
  #heads = '';
  /** For each term its length and its count, one character each, and its key. A zero ends the terms of a memory. */
  #terms = '';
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

  /** Whether one of the memories supersedes the one with this id. Only the id of an older memory ends a head. */
  isSuperseded(id: MemoryId): boolean {
    return this.#heads.includes(`],"${id}"]`);
  }

  /** False only if no memory has a term with this text. */
  mayContain(text: string): boolean {
    return this.#terms.includes(text);
  }

  add({ id, whenMs, confidence, words, traits, stopWords, older, terms }: AnalysedMemory): void {
    const head = [id, whenMs, confidence, words, traits, stopWords, ...(older === undefined ? [] : [older])];
    this.#heads = [this.#heads, JSON.stringify(head)].join('\n');
    const parts = [this.#terms];
    for (const [key, count] of terms) parts.push(String.fromCharCode(key.length), String.fromCharCode(count), key);
    parts.push('\0');
    this.#terms = parts.join('');
    this.#size++;
  }

  remove(id: MemoryId): boolean {
    if (!this.has(id)) return false;
    const heads = this.#heads.split('\n');
    const line = heads.findIndex((head) => head.startsWith(`["${id}",`));
    let [from, to] = [0, 0];
    for (let passed = 0; passed < line; passed++, to++) {
      from = to;
      while (this.#terms.charCodeAt(to) !== 0) to += 2 + this.#terms.charCodeAt(to);
    }
    this.#heads = heads.toSpliced(line, 1).join('\n');
    this.#terms = [this.#terms.slice(0, from), this.#terms.slice(to)].join('');
    this.#size--;
    return true;
  }

  /** For each memory, those of its terms that are wanted. */
  terms(isWanted: (key: string) => boolean): CountedTerm[][] {
    const packed = this.#terms;
    const all: CountedTerm[][] = [];
    for (let at = 0; at < packed.length; at++) {
      const own: CountedTerm[] = [];
      for (let length = packed.charCodeAt(at); length !== 0; length = packed.charCodeAt((at += 2 + length))) {
        const key = packed.slice(at + 2, at + 2 + length);
        if (isWanted(key)) own.push([key, packed.charCodeAt(at + 1)]);
      }
      all.push(own);
    }
    return all;
  }

  /** The memories, with these of their terms. */
  unpacked(terms = this.terms(() => true)): AnalysedMemory[] {
    const heads = JSON.parse(`[${this.#heads.slice(1).replaceAll('\n', ',')}]`) as Head[];
    return heads.map(([id, whenMs, confidence, words, traits, stopWords, older], at) => {
      return { id, whenMs, confidence, older, words, traits, stopWords, terms: terms[at]! };
    });
  }
}
