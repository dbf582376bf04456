import { assert } from '@engram/kernel/internal/core';
import { grown, rowsAtFirst } from '../growable.js';
import { ComparableFields } from '../match/comparable-fields.js';
import { PackSignatures } from '../match/pack-signatures.js';
import { columnHoldersMin, packPosting, Postings } from '../postings/postings.js';
import { Slices } from '../postings/slices.js';
import { StopWordSets } from '../postings/stop-word-sets.js';
import { TermLists } from '../postings/term-lists.js';
import { Vocabulary } from '../postings/vocabulary.js';
import type { Steps } from '../steps.js';
import type { AnalysedMemory } from '../text/analysed-memory.js';
import { knownCharactersMax } from '../text/known-words.js';
import { MemoryTerms, termsPerStep, type Text } from '../text/memory-terms.js';
import type { ImagePart, ImageReader, ImageWriter } from './table-image.js';
import { traits, traitsOf } from './traits.js';

/** It survives a structured clone. */
export interface TextChange extends Text {
  /** `add-listed` keeps a term list. Its memory is removed by that, and any other by the text that was added. */
  readonly kind: 'add' | 'add-listed' | 'remove' | 'sweep';
  readonly ordinal: number;
}

/** A sweep begins when more than one memory is marked for so many others. */
const memoriesPerMark = 16;

/** All of a table that depends on texts. Any thread can change it, and none may read it meanwhile. */
export class TextIndex implements ImagePart {
  readonly vocabulary = new Vocabulary();
  readonly #slices = new Slices();
  readonly postings: Postings;
  readonly comparableFields = new ComparableFields(this.#slices);
  readonly packs = new ComparableFields(this.#slices);
  readonly signatures = new PackSignatures(this.#slices);
  readonly #termLists = new TermLists(this.#slices);
  readonly stopWords = new StopWordSets();
  /** Number of words in the content, repetitions included: the document length in BM25. At most `wordsMax`. */
  wordCounts = new Uint16Array(rowsAtFirst);
  /** The sum of the `traits` of each memory. */
  traits = new Uint8Array(rowsAtFirst);
  /** Mean number of words per memory, from exact totals; 1 if no memory has a word. */
  wordCountMean = 1;
  /** The numbers of memories with these `traits`. */
  asking = 0;
  repeating = 0;
  /** Grows whenever this thread changes it. */
  edits = 0;
  #size = 0;
  #wordTotal = 0;
  readonly #onFree: (ordinal: number) => void;
  /** The rest of a long text. */
  #begun: Steps | undefined;
  #hasPartOfText = false;
  /** Of the words in the text that is being added. */
  #repetitions = 0;

  /**
   * @param onFree Hears that nothing is left of a memory, so that its ordinal can be used again.
   * @param holdersMin A test can pass a low `columnHoldersMin`, so that few memories are enough for common terms.
   */
  constructor(onFree: (ordinal: number) => void, holdersMin = columnHoldersMin) {
    this.#onFree = onFree;
    this.postings = new Postings(this.#slices, (ordinal) => this.wordCounts[ordinal]!, holdersMin);
  }

  /** Whether another thread could go on. It would analyse a long text again, but cannot know which postings that has. */
  get canChangeHands(): boolean {
    return !this.#hasPartOfText;
  }

  get isSweepDue(): boolean {
    return this.#begun === undefined && memoriesPerMark * this.postings.marks.size > this.#size;
  }

  /** Works on a change for about a millisecond at most. Until it returns true, the next call must pass the same change. */
  step(change: TextChange): boolean {
    this.edits++;
    if (change.kind === 'sweep') return this.#sweepSome();
    if (this.isSweepDue) {
      this.#sweepSome();
      return false;
    }
    try {
      if (!isLong(change)) this.#applyShort(change);
      else if ((this.#begun ??= this.#applyLong(change)).next().done !== true) return false;
    } catch (error) {
      // The counts that are left would become part of the next text, in any table.
      shortTerms = new MemoryTerms();
      this.#endText();
      throw error;
    }
    this.#endText();
    return true;
  }

  /** Adds a memory whose text was read before. */
  addAnalysed(ordinal: number, memory: AnalysedMemory): void {
    this.edits++;
    this.#noteWords(ordinal, memory);
    for (const [key, count] of memory.terms) {
      const term = this.vocabulary.numberOfKey(key);
      this.postings.append(term, packPosting(ordinal, count), memory.words);
      this.#noteField(term, ordinal);
    }
    this.#noteTraits(ordinal, memory.traits);
  }

  /** Removes what `addAnalysed` has added. */
  removeAnalysed(ordinal: number, memory: AnalysedMemory): void {
    this.edits++;
    this.postings.marks.add(ordinal);
    for (const [key] of memory.terms) this.#removeTerm(this.vocabulary.numberOfKey(key), ordinal);
    this.#clear(ordinal);
  }

  /** Removes memories without their texts, in one search of all postings. */
  removeAll(ordinals: readonly number[]): void {
    const { postings, vocabulary } = this;
    this.edits++;
    for (const ordinal of ordinals) postings.marks.add(ordinal);
    for (let term = vocabulary.end - 1; term >= 0; term--) {
      if (postings.count(term) === 0) continue;
      postings.removeAll(term, ordinals);
      if (postings.count(term) === 0) this.#release(term);
    }
    for (const ordinal of ordinals) this.#clear(ordinal);
    // The next memories take their ordinals before their texts would begin a sweep.
    if (this.isSweepDue) this.sweep();
  }

  /** Takes all marked postings out at once. */
  sweep(): void {
    this.edits++;
    while (!this.#sweepSome());
  }

  get bytes(): number {
    const { wordCounts, postings, vocabulary, stopWords, comparableFields, packs, signatures } = this;
    const parts = [this.#slices, postings, vocabulary, stopWords, comparableFields, packs, signatures, this.#termLists];
    return parts.reduce((sum, { bytes }) => sum + bytes, wordCounts.byteLength + this.traits.byteLength);
  }

  writeTo(image: ImageWriter): void {
    image.addNumbers(this.#size, this.#wordTotal, this.asking, this.repeating);
    image.addArrays(this.wordCounts, this.traits);
    for (const part of this.#parts) part.writeTo(image);
  }

  readFrom(image: ImageReader): void {
    [this.#size, this.#wordTotal] = [image.number(), image.number()];
    [this.asking, this.repeating] = [image.number(), image.number()];
    [this.wordCounts, this.traits] = [image.array(this.wordCounts), image.array(this.traits)];
    for (const part of this.#parts) part.readFrom(image);
    this.#count(0, 0);
    this.#endText();
  }

  /** The slices are last, because they get another array most often. */
  get #parts(): readonly ImagePart[] {
    const { vocabulary, stopWords, comparableFields, packs, signatures, postings } = this;
    return [vocabulary, stopWords, comparableFields, packs, signatures, this.#termLists, postings, this.#slices];
  }

  #sweepSome(): boolean {
    if (!this.postings.sweepSome()) return false;
    this.postings.marks.clear(this.#onFree);
    return true;
  }

  #endText(): void {
    this.#begun = undefined;
    this.#hasPartOfText = false;
  }

  #applyShort(change: TextChange): void {
    const { kind, ordinal } = change;
    if (kind === 'remove' && this.#termLists.has(ordinal)) {
      this.postings.marks.add(ordinal);
      this.#termLists.each(ordinal, this.#removeTerm);
      return this.#clear(ordinal);
    }
    const terms = shortTerms.read(change, this.vocabulary);
    const listed = kind === 'add-listed' ? [] : undefined;
    terms.counts.drain(this.#begin(change, terms, listed));
    if (listed) this.#termLists.set(ordinal, listed);
    this.#end(change, terms);
  }

  *#applyLong(change: TextChange): Steps {
    const terms = spareTerms ?? new MemoryTerms();
    spareTerms = undefined;
    yield* terms.readInSteps(change, this.vocabulary);
    this.#hasPartOfText = true;
    const apply = this.#begin(change, terms);
    const counted: number[] = [];
    terms.counts.drain((term, count) => counted.push(term, count));
    for (let at = 0; 2 * at < counted.length; at++) {
      if (at % termsPerStep === 0) yield;
      apply(counted[2 * at]!, counted[2 * at + 1]!);
    }
    this.#end(change, terms);
    spareTerms = terms;
  }

  /** Returns what is to be done for each term. */
  #begin(
    { kind, ordinal, fields }: TextChange,
    terms: MemoryTerms,
    listed?: number[],
  ): (term: number, count: number) => void {
    const { postings } = this;
    if (kind === 'remove') {
      postings.marks.add(ordinal);
      return (term) => this.#removeTerm(term, ordinal);
    }
    const { words } = terms;
    this.#noteWords(ordinal, terms);
    this.#repetitions = 0;
    return (term, count) => {
      this.#repetitions += count - 1;
      listed?.push(term);
      postings.append(term, packPosting(ordinal, count), words);
      if (fields.length > 0) this.#noteField(term, ordinal);
    };
  }

  #end({ kind, ordinal, tags }: TextChange, terms: MemoryTerms): void {
    if (kind !== 'remove') return this.#noteTraits(ordinal, traitsOf(terms, tags, this.#repetitions));
    assert(terms.words === this.wordCounts[ordinal], 'a memory is removed with the text that was added', { ordinal });
    this.#clear(ordinal);
  }

  readonly #removeTerm = (term: number, ordinal: number): void => {
    this.postings.remove(term, ordinal);
    if (this.postings.count(term) === 0) this.#release(term);
  };

  #release(term: number): void {
    this.signatures.remove(term);
    this.vocabulary.release(term);
  }

  /** For a memory that no term counts any more. */
  #clear(ordinal: number): void {
    this.stopWords.clear(ordinal);
    this.comparableFields.clear(ordinal);
    this.packs.clear(ordinal);
    this.#termLists.clear(ordinal);
    this.#count(-1, -this.wordCounts[ordinal]!);
    this.#countTraits(ordinal, -1);
  }

  #noteWords(ordinal: number, { words, stopWords }: Pick<AnalysedMemory, 'words' | 'stopWords'>): void {
    if (ordinal >= this.traits.length) {
      this.wordCounts = grown(this.wordCounts, ordinal + 1);
      this.traits = grown(this.traits, ordinal + 1);
    }
    this.stopWords.set(ordinal, stopWords);
    this.wordCounts[ordinal] = words;
    this.#count(1, words);
  }

  #count(memories: number, words: number): void {
    this.#size += memories;
    this.#wordTotal += words;
    this.wordCountMean = this.#wordTotal / this.#size || 1;
  }

  #noteField(term: number, ordinal: number): void {
    const { magnitudes } = this.vocabulary;
    if (!magnitudes.has(term)) return;
    if (!magnitudes.isPack(term)) return this.comparableFields.add(ordinal, term);
    this.packs.add(ordinal, term);
    const hashes = this.signatures.has(term) ? undefined : magnitudes.hashesOfPack(term);
    if (hashes !== undefined) this.signatures.add(term, hashes);
  }

  #noteTraits(ordinal: number, sum: number): void {
    this.traits[ordinal] = sum;
    this.#countTraits(ordinal, 1);
  }

  #countTraits(ordinal: number, by: 1 | -1): void {
    if ((this.traits[ordinal]! & traits.asks) !== 0) this.asking += by;
    if ((this.traits[ordinal]! & traits.repeats) !== 0) this.repeating += by;
  }
}

/** Whether it is read in several steps. */
function isLong({ content, fields }: Text): boolean {
  return content.length > knownCharactersMax || fields.length > termsPerStep;
}

/** All tables share it, because a short text is read without a pause. */
let shortTerms = new MemoryTerms();
/** For the next long text. Its counts are as long as a vocabulary. */
let spareTerms: MemoryTerms | undefined;
