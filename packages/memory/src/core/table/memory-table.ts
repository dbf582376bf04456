import { EngramError, type MemoryId } from '@engram/kernel';
import { assert } from '@engram/kernel/internal/core';
import { getsTermList, TextChanges } from '../backlog/text-changes.js';
import { UnreadTexts, weightAtOnce, type ReadingPace, type TextReader } from '../backlog/unread-texts.js';
import { lifetimeOf, type Due } from '../due.js';
import { FreeNumbers } from '../free-numbers.js';
import { grown, isShared, longer, rowsAtFirst } from '../growable.js';
import type { ComparableFields } from '../match/comparable-fields.js';
import type { Memory } from '../memory.js';
import { allSupersededBy } from '../metadata.js';
import { ordinalsMax, type Postings } from '../postings/postings.js';
import { Slices } from '../postings/slices.js';
import type { StopWordSets } from '../postings/stop-word-sets.js';
import type { Vocabulary } from '../postings/vocabulary.js';
import { metadataKeys } from '../reserved-names.js';
import { FirstIds } from '../rows/first-ids.js';
import { Lifetimes } from '../rows/lifetimes.js';
import { MemoryIds } from '../rows/memory-ids.js';
import { Superseded } from '../rows/superseded.js';
import { Timeline } from '../rows/timeline.js';
import type { AnalysedMemory } from '../text/analysed-memory.js';
import { kernelsOf } from '../vectors/code-memory.js';
import { Vectors } from '../vectors/vectors.js';
import { ImageReader, ImageWriter, readImage, type ImagePart, type TableImage } from './table-image.js';
import { TextIndex } from './text-index.js';

/** Hears that a table is half changed. Its `size` still counts that change. */
export interface TableOwner {
  /** A change has failed, such as for lack of RAM. */
  dropIndex(): void;
  /** Drops the index if the error is a lack of RAM, and throws any other. */
  changeFailed?(error: unknown): void;
  /** The index thread has ended in the middle of a job. */
  loseIndex?(): void;
}

/**
 * The columns that a recall reads about the memories of one space. A memory is identified by its ordinal, a small
 * number that is reused after the memory is removed. Ordinals never affect a result.
 *
 * A change reaches the rows at once, and the `TextIndex` through a backlog. Texts wait there until there are some of them, or for later
 * turns, or for the index thread. Whatever depends on texts is only complete after `readTexts`, and may not be read while the table
 * `isLent`, except after `pauseTexts`.
 */
export class MemoryTable {
  readonly timeline = new Timeline((a, b) => this.compareTimes(a, b));
  readonly lifetimes = new Lifetimes();
  readonly vectors: Vectors = new Vectors((ordinal) => this.id(ordinal));
  readonly superseded = new Superseded((id) => this.#ids.find(id));
  readonly textIndex: TextIndex;
  readonly vocabulary: Vocabulary;
  readonly postings: Postings;
  readonly comparableFields: ComparableFields;
  readonly stopWords: StopWordSets;
  readonly texts: TextChanges;
  owner: TableOwner | undefined;

  readonly #slices = new Slices();
  readonly #ids = new MemoryIds(this.#slices);
  readonly firstIds = new FirstIds(this.#ids);
  readonly #ordinals = new FreeNumbers();
  #whenMs = new Float64Array(rowsAtFirst);
  #confidence = new Float64Array(rowsAtFirst);
  /** 1 for a memory that `getsTermList`. */
  #hasTermList = new Uint8Array(rowsAtFirst);
  readonly #unreadTexts: UnreadTexts;
  readonly #inLine: TextReader = { readTexts: () => this.#readUnasked() };
  #hasLostTexts = false;

  /**
   * @param unread Shared by spaces that may have texts to read.
   * @param holdersMin As for a `TextIndex`.
   */
  constructor(unread = new UnreadTexts(), holdersMin?: number) {
    this.#unreadTexts = unread;
    this.textIndex = new TextIndex((ordinal) => this.#ordinals.giveBack(ordinal), holdersMin);
    this.vocabulary = this.textIndex.vocabulary;
    this.postings = this.textIndex.postings;
    this.comparableFields = this.textIndex.comparableFields;
    this.stopWords = this.textIndex.stopWords;
    this.texts = new TextChanges(this.textIndex);
  }

  /** A table over the arrays of an image. Only one of the tables that share them may be changed, and no other be read afterwards. */
  static fromImage(image: TableImage, unread?: UnreadTexts): MemoryTable {
    const table = new MemoryTable(unread);
    const reader = new ImageReader(image);
    [table.#whenMs, table.#confidence] = [reader.array(table.#whenMs), reader.array(table.#confidence)];
    table.#hasTermList = reader.array(table.#hasTermList);
    for (const part of table.#parts) part.readFrom(reader);
    reader.end();
    return table;
  }

  /** Reads the texts that wait. An image for threads lacks the floats of vectors, which are not in shared memory. */
  image(of: 'all' | 'for threads' = 'all'): TableImage {
    this.readTexts();
    const image = new ImageWriter();
    image.addArrays(this.#whenMs, this.#confidence, this.#hasTermList);
    for (const part of this.#parts) {
      if (part === this.vectors) this.vectors.writeTo(image, of === 'for threads');
      else part.writeTo(image);
    }
    return image;
  }

  /** A copy whose arrays are in shared memory, and stay there as it grows. It takes over the pages of codes. */
  shared(): MemoryTable {
    const { numbers, arrays } = this.image();
    const copies = arrays.map((array) => (kernelsOf(array) ? array : longer(array, array.length, true)));
    const table = MemoryTable.fromImage({ numbers, arrays: copies }, this.#unreadTexts);
    table.vectors.stored = this.vectors.stored;
    table.owner = this.owner;
    return table;
  }

  get isShared(): boolean {
    return isShared(this.#whenMs);
  }

  get #parts(): readonly ImagePart[] {
    const { timeline, vectors, firstIds, superseded, lifetimes, textIndex } = this;
    return [this.#slices, this.#ids, this.#ordinals, timeline, vectors, firstIds, superseded, lifetimes, textIndex];
  }

  get size(): number {
    return this.#ids.size;
  }

  /** One more than the largest ordinal ever used: the length of an array indexed by ordinal. */
  get ordinalsEnd(): number {
    return this.#ordinals.end;
  }

  /** Mean number of words per memory, from exact totals; 1 if no memory has a word. */
  get wordCountMean(): number {
    return this.textIndex.wordCountMean;
  }

  /**
   * How much the space reads like a conversation, in [0,1]. It does in full if a tenth of its memories are questions.
   * Two questions do not count, because a few notes may have them.
   */
  get conversationShare(): number {
    const { asking } = this.textIndex;
    return asking <= 2 ? 0 : Math.min(1, (10 * (asking - 2)) / this.size);
  }

  get hasQuestions(): boolean {
    return this.textIndex.asking > 0;
  }

  /** The share of memories that repeat their words, as documents and code do and single sentences do not. */
  get documentShare(): number {
    return this.textIndex.repeating / this.size || 0;
  }

  /** Undefined if no memory is due, so that a read need not test any. */
  ifAnyDue(due: Due | undefined): Due | undefined {
    return due !== undefined && this.lifetimes.nextDue(0, due) >= 0 ? due : undefined;
  }

  /** Whether a memory that is not due supersedes the one with this id. */
  isSuperseded(id: MemoryId, due?: Due): boolean {
    return this.superseded.hasId(id, due && ((newer) => !this.lifetimes.isDue(newer, due)));
  }

  isInUse(ordinal: number): boolean {
    return this.#ids.isInUse(ordinal);
  }

  has(id: MemoryId): boolean {
    return this.#ids.find(id) !== undefined;
  }

  /** If so, `remove` ignores the text that it is given. */
  hasTermList(id: MemoryId): boolean {
    const ordinal = this.#ids.find(id);
    return ordinal !== undefined && this.#hasTermList[ordinal] === 1;
  }

  ordinalOf(id: MemoryId): number | undefined {
    return this.#ids.find(id);
  }

  id(ordinal: number): MemoryId {
    return this.#ids.of(ordinal);
  }

  /** Orders two memories by id. Never 0 for two different ones. */
  compareIds(a: number, b: number): number {
    return this.#ids.compare(a, b);
  }

  /** Like `compareIds`, with an id in place of the second memory. */
  comparingIdsTo(id: MemoryId): (ordinal: number) => number {
    return this.#ids.comparingTo(id);
  }

  whenMs(ordinal: number): number {
    return this.#whenMs[ordinal]!;
  }

  confidence(ordinal: number): number {
    return this.#confidence[ordinal]!;
  }

  wordCount(ordinal: number): number {
    return this.textIndex.wordCounts[ordinal]!;
  }

  /** `wordCount` for all ordinals. Valid until the next memory is added. */
  get wordCounts(): Uint16Array {
    return this.textIndex.wordCounts;
  }

  /** The sum of the `traits` of a memory. */
  traits(ordinal: number): number {
    return this.textIndex.traits[ordinal]!;
  }

  /** Approximate size in bytes. */
  get bytes(): number {
    const columns = this.#whenMs.byteLength + this.#confidence.byteLength + this.#hasTermList.byteLength;
    const parts = [this.#slices, this.#ids, this.vectors, this.lifetimes, this.timeline, this.textIndex];
    return parts.reduce((sum, { bytes }) => sum + bytes, columns);
  }

  /** Throws `embedding_dimension_mismatch` or `capacity_exhausted` and leaves the table unchanged. */
  add(memory: Memory): void {
    if (memory.embedding !== undefined) this.vectors.checkDimension(memory.embedding);
    const ordinal = this.#addRow(memory.id, memory.whenMs, memory.confidence, allSupersededBy(memory));
    this.lifetimes.added(ordinal, lifetimeOf(memory));
    if (memory.embedding !== undefined) this.vectors.add(ordinal, memory.embedding);
    const isListed = getsTermList(memory);
    this.#hasTermList[ordinal] = Number(isListed);
    this.#readWhenDue(this.texts.push(isListed ? 'add-listed' : 'add', ordinal, memory));
  }

  /** Adds a memory whose text was read before. No text may be waiting. */
  addAnalysed(memory: AnalysedMemory): void {
    if (this.textIndex.isSweepDue) this.textIndex.sweep();
    const ordinal = this.#addRow(memory.id, memory.whenMs, memory.confidence, memory.older);
    this.lifetimes.added(ordinal, memory.lifetime);
    this.textIndex.addAnalysed(ordinal, memory);
  }

  /** Removes what `addAnalysed` has added. */
  removeAnalysed(memory: AnalysedMemory): void {
    const ordinal = this.#ids.find(memory.id)!;
    this.textIndex.removeAnalysed(ordinal, memory);
    this.#removeRow(memory.id, ordinal);
  }

  /**
   * Removes a memory. `memory` is the one that was added: its text says in which postings it is. Without it or a term list, all
   * postings are searched, which takes some 100 ms for a million memories.
   */
  remove(id: MemoryId, memory?: Memory): boolean {
    const ordinal = this.#ids.find(id);
    if (ordinal === undefined) return false;
    const isListed = this.#hasTermList[ordinal] === 1;
    if (memory === undefined && !isListed) {
      this.removeAll([id]);
      return true;
    }
    this.#removeRow(id, ordinal);
    const hasKey = isListed || memory!.metadata?.[metadataKeys.key] !== undefined;
    if (hasKey && this.texts.withdraw(ordinal)) {
      this.#ordinals.giveBack(ordinal);
      if (this.texts.weight === 0) this.#noteRead();
      return true;
    }
    const characters = this.texts.push('remove', ordinal, isListed ? undefined : memory);
    // Each put removes a text, which waits for the same batch as the one that it adds.
    if (hasKey) this.#readWhenDue(characters);
    else this.readTextsInTurns();
    return true;
  }

  /** Removes those of the memories that the table has, without their texts, in one search of all postings. */
  removeAll(ids: Iterable<MemoryId>): void {
    const ordinals = [...new Set(ids)].flatMap((id) => this.#ids.find(id) ?? []);
    if (ordinals.length === 0) return;
    this.readTexts();
    for (const ordinal of ordinals) this.#removeRow(this.id(ordinal), ordinal);
    if (!this.#hasLostTexts) this.textIndex.removeAll(ordinals);
  }

  /** Takes the postings of all removed memories out. Returns the test of whether that is over. */
  sweep(): () => boolean {
    if (this.texts.weight > 0 || this.postings.marks.size > 0) this.texts.push('sweep', noOrdinal);
    const { end } = this.texts;
    this.readTextsInTurns();
    return () => !this.texts.hasBefore(end);
  }

  /** Undefined for a table that reads its texts whenever they are due. */
  get pace(): ReadingPace | undefined {
    return this.#unreadTexts.pace;
  }

  /** Whether the index thread works off the backlog. */
  get isLent(): boolean {
    return this.pace?.isLent(this) === true;
  }

  /** Whether `readTexts` may take long. */
  get isBehind(): boolean {
    return this.isLent ? this.texts.work > weightAtOnce : this.pace?.isBehind(this) === true;
  }

  /** Reads the backlog on this thread. A failure leaves a text half read, so the owner drops the table, whoever has asked. */
  readTexts(): void {
    const { texts } = this;
    if (texts.weight === 0) return;
    this.pace?.takeBack(this);
    if (this.#hasLostTexts) return texts.clear();
    try {
      while (texts.weight > 0) texts.step();
    } catch (error) {
      this.owner?.dropIndex();
      throw error;
    }
    this.#noteRead();
    this.pace?.progressed();
  }

  /** Lends the backlog, or reads as much as the pace allows. */
  readTextsInTurns(): void {
    const { pace } = this;
    if (pace === undefined || this.texts.weight === 0 || this.#hasLostTexts) return this.readTexts();
    this.#unreadTexts.done(this.#inLine);
    if (!pace.lend(this)) pace.read(this);
  }

  /** Lets the text index be read, as far as it has come, until the table changes or the turn ends. The owner may lose it meanwhile. */
  pauseTexts(): void {
    this.pace?.pause(this);
  }

  /** The index thread has applied the first changes of the backlog. */
  adoptTexts(image: TableImage, applied: number, freed: readonly number[]): void {
    readImage(this.textIndex, image);
    this.texts.applied(applied);
    for (const ordinal of freed) this.#ordinals.giveBack(ordinal);
  }

  /** The index thread has left the text index half changed. */
  loseTexts(): void {
    this.#hasLostTexts = true;
    this.texts.clear();
    this.owner!.loseIndex!();
  }

  /** Must be called before it is dropped. */
  release(): void {
    this.#unreadTexts.done(this.#inLine);
    this.pace?.released(this);
  }

  #readWhenDue(characters: number): void {
    const { pace } = this;
    if (pace?.gathers(this) === true) this.#unreadTexts.begun(this.#inLine);
    else if (pace?.isBehind(this) === true || this.#unreadTexts.added(this.#inLine, characters))
      this.readTextsInTurns();
  }

  /** For a timer, or a write to another space. A lack of RAM does not concern those. */
  #readUnasked(): void {
    try {
      this.readTextsInTurns();
    } catch (error) {
      if (this.owner?.changeFailed === undefined) throw error;
      this.owner.changeFailed(error);
    }
  }

  #noteRead(): void {
    this.#unreadTexts.done(this.#inLine);
    this.pace?.done(this);
  }

  #addRow(id: MemoryId, whenMs: number, confidence: number, older: readonly MemoryId[]): number {
    const ordinal = this.#takeOrdinal();
    assert(this.#ids.add(id, ordinal), 'a memory is added to an index once', { id });
    this.firstIds.added(ordinal);
    this.#whenMs[ordinal] = whenMs;
    this.#confidence[ordinal] = confidence;
    this.timeline.insert(ordinal);
    this.superseded.added(ordinal, id, older);
    return ordinal;
  }

  #removeRow(id: MemoryId, ordinal: number): void {
    this.timeline.remove(ordinal);
    this.lifetimes.removed(ordinal);
    this.vectors.remove(ordinal);
    this.superseded.removed(ordinal);
    this.#ids.remove(id);
    this.firstIds.removed(ordinal);
    this.#hasTermList[ordinal] = 0;
  }

  #takeOrdinal(): number {
    if (this.#ordinals.taken >= ordinalsMax) this.#freeOrdinals();
    const ordinal = this.#ordinals.take();
    if (ordinal < this.#whenMs.length) return ordinal;
    this.#whenMs = grown(this.#whenMs, ordinal + 1);
    this.#confidence = grown(this.#confidence, ordinal + 1);
    this.#hasTermList = grown(this.#hasTermList, ordinal + 1);
    return ordinal;
  }

  /** Removed memories keep their ordinals until a sweep. */
  #freeOrdinals(): void {
    if (this.size >= ordinalsMax) {
      throw new EngramError('capacity_exhausted', `a space holds at most ${ordinalsMax} memories`, {
        hint: 'Begin another space, or forget memories that are no longer needed.',
      });
    }
    this.texts.push('sweep', noOrdinal);
    this.readTexts();
  }

  /** Orders two memories by time, then by id. */
  compareTimes(a: number, b: number): number {
    const difference = this.#whenMs[a]! - this.#whenMs[b]!;
    return difference === 0 ? this.#ids.compare(a, b) : difference;
  }
}

const noOrdinal = -1;
