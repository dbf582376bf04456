import { countWords, readText, type WordCounter } from './analysis.js';
import type { Memory } from './memory.js';
import { stopWordSetWords } from './stop-word-sets.js';
import { TermCounts } from './term-counts.js';
import { Vocabulary } from './vocabulary.js';
import { ownCopy } from './word-term.js';
import type { Word } from './words.js';

/** What the index reads of a memory. */
export interface Text extends Pick<Memory, 'content' | 'tags'> {
  /** The values of its metadata that a filter can find. */
  readonly fields: readonly string[];
}

/**
 * The distinct terms of one memory: the words of its content, its tags and its fields. The words of tags are searchable too, but a
 * word that the content already has is not counted again, and numbers in tags are not searchable as words. Terms beyond
 * `termsOfMemoryMax` are left out: a memory in the log must always fit.
 */
export class MemoryTerms implements WordCounter {
  /** Must be drained before the next memory is read. */
  readonly counts = new TermCounts();
  /** One bit for each. */
  readonly stopWords = new Int32Array(stopWordSetWords);
  /** Of the content, with repetitions and without stop words. */
  words = 0;
  asks = false;
  tellsWhen = false;
  #vocabulary = noVocabulary;
  /** Memories share few tags, so their terms are kept. */
  readonly #tags = new Map<string, TagTerms>();

  /** Adds the terms to the vocabulary. */
  read({ content, tags, fields }: Text, vocabulary: Vocabulary): this {
    this.#vocabulary = vocabulary;
    this.words = 0;
    this.tellsWhen = false;
    for (let i = 0; i < stopWordSetWords; i++) this.stopWords[i] = 0;
    this.asks = countWords(content, vocabulary.edition, this);
    for (const tag of tags) if (this.counts.size < termsOfMemoryMax) this.#addTag(tag);
    for (const field of fields) {
      const term = this.counts.size < termsOfMemoryMax ? vocabulary.number('field', field) : undefined;
      if (term !== undefined) this.counts.addOnce(term);
    }
    // A space that is removed must not stay in memory.
    this.#vocabulary = noVocabulary;
    return this;
  }

  addKnown({ terms, termsEnd, stopWords, tellsWhen }: Parameters<WordCounter['addKnown']>[0]): void {
    for (let i = 0; i < termsEnd; i++) this.counts.add(terms[i]!);
    for (let i = 0; i < stopWordSetWords; i++) this.stopWords[i]! |= stopWords[i]!;
    this.words += termsEnd;
    this.tellsWhen ||= tellsWhen;
  }

  readonly add = (word: Word): void => {
    if (word.stopWord !== undefined) return this.#addStopWord(word.stopWord);
    this.words++;
    this.tellsWhen ||= word.tellsWhen;
    const term = this.#vocabulary.numberOfWord(word);
    if (term !== undefined) this.counts.add(term);
  };

  #addTag(tag: string): void {
    const { counts } = this;
    const kept = this.#tags.get(tag);
    if (kept?.edition !== this.#vocabulary.edition || counts.size + kept.terms.length > termsOfMemoryMax) {
      return this.#readTag(tag);
    }
    for (const term of kept.terms) counts.addOnce(term);
    for (const stopWord of kept.stopWords) this.#addStopWord(stopWord);
  }

  #readTag(tag: string): void {
    const { counts } = this;
    const vocabulary = this.#vocabulary;
    const found: TagTerms = { edition: vocabulary.edition, terms: [], stopWords: [] };
    const addTerm = (term: number | undefined): void => {
      if (term === undefined) return;
      counts.addOnce(term);
      found.terms.push(term);
    };
    addTerm(vocabulary.number('tag', tag));
    readText(tag, (word) => {
      if (word.stopWord !== undefined) found.stopWords.push(word.stopWord);
      else if (counts.size < termsOfMemoryMax && !onlyDigits.test(word.term)) addTerm(vocabulary.numberOfWord(word));
    });
    for (const stopWord of found.stopWords) this.#addStopWord(stopWord);
    // Some terms may have been left out.
    if (counts.size === termsOfMemoryMax) return;
    if (this.#tags.size === tagsKeptMax) this.#tags.clear();
    this.#tags.set(this.#tags.has(tag) ? tag : ownCopy(tag), found);
  }

  #addStopWord(stopWord: number): void {
    this.stopWords[stopWord >>> 5]! |= 1 << (stopWord & 31);
  }
}

/** The numbers of a tag and of its words, in one edition of a vocabulary. */
interface TagTerms {
  readonly edition: number;
  readonly terms: number[];
  readonly stopWords: number[];
}

const tagsKeptMax = 4_096;

/** Bounds the time to add or remove a memory. The content alone has at most half as many. */
const termsOfMemoryMax = 2 ** 16 - 1;

const onlyDigits = /^\p{N}+$/u;

const noVocabulary = new Vocabulary();
