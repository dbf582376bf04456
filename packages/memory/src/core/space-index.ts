import type { MemoryId } from '@engram/kernel';
import type { Cue, RecallOptions, RecallResult } from './cue.js';
import type { Memory } from './memory.js';
import { MemoryTable } from './table/memory-table.js';
import { resolveRecallTuning, type RecallTuning, type ResolvedRecallTuning } from './options.js';
import { recall } from './recall.js';
import { addVector, hasVector, idsWithoutVector, removeVectors } from './vectors/table-vectors.js';
import { UnreadTexts } from './backlog/unread-texts.js';

/**
 * The index of one space, in memory. The result of a recall depends only on the set of memories in the index: not on
 * the order in which they were added, on memories that were removed, or on restarts.
 */
export class SpaceIndex {
  readonly #table: MemoryTable;
  readonly #tuning: ResolvedRecallTuning;

  /**
   * Throws OptionsError for a tuning out of range.
   *
   * @param unread Indexes that share it keep only a bounded number of texts in RAM that they have not read yet.
   */
  constructor(tuning: RecallTuning = {}, unread = new UnreadTexts()) {
    this.#tuning = resolveRecallTuning(tuning);
    this.#table = new MemoryTable(unread);
  }

  /** Number of memories in the index. */
  get size(): number {
    return this.#table.size;
  }

  /** Number of different words and tags in the index, without those that only the latest memories have. */
  get terms(): number {
    return this.#table.vocabulary.size;
  }

  /** The dimension of the vectors; undefined while no memory has one. */
  get dimension(): number | undefined {
    return this.#table.vectors.dimension;
  }

  /** Approximate size of the index in bytes. */
  get bytes(): number {
    return this.#table.bytes;
  }

  /** Whether the index has a memory with this id. */
  has(id: MemoryId): boolean {
    return this.#table.has(id);
  }

  /** Whether a memory in the index supersedes the one with this id. */
  isSuperseded(id: MemoryId): boolean {
    return this.#table.superseded.hasId(id);
  }

  /**
   * Throws EngramError `embedding_dimension_mismatch` if the vector has another dimension than those in the index.
   * The store checks this before it logs a memory, so that every logged memory can be added.
   */
  checkDimension(embedding: Float32Array | undefined): void {
    if (embedding !== undefined) this.#table.vectors.checkDimension(embedding);
  }

  /**
   * Adds a memory that passed `checkMemory` and whose id is not in the index. Keeps no reference to it. Throws
   * EngramError `embedding_dimension_mismatch`, or `capacity_exhausted` above 2^24 memories, and leaves the index
   * unchanged.
   */
  add(memory: Memory): void {
    this.#table.add(memory);
  }

  /**
   * Removes a memory. Returns false if the index does not have it. Pass the memory as it was added: without its text, this
   * searches the whole index.
   */
  remove(id: MemoryId, memory?: Memory): boolean {
    return this.#table.remove(id, memory);
  }

  /** Number of memories that have no vector. */
  get withoutVector(): number {
    return this.#table.size - this.#table.vectors.size;
  }

  /** Up to `limit` of them, the latest first. */
  idsWithoutVector(limit: number): MemoryId[] {
    return idsWithoutVector(this.#table, limit);
  }

  /** Whether the index has a memory with this id, and a vector for it. */
  hasVector(id: MemoryId): boolean {
    return hasVector(this.#table, id);
  }

  /**
   * Gives a memory a vector that passed `checkEmbedding`, as if it had been added with it. Returns false if the index does not have the
   * memory, or has a vector for it. Throws EngramError `embedding_dimension_mismatch`.
   */
  addVector(id: MemoryId, vector: Float32Array): boolean {
    return addVector(this.#table, id, vector);
  }

  /** Leaves all memories without a vector, so that the next one may have any dimension. */
  removeVectors(): void {
    removeVectors(this.#table);
  }

  /** Must be called before an index is dropped that shares `unread`. Otherwise it stays in RAM until its texts are read. */
  release(): void {
    this.#table.release();
  }

  /**
   * Throws EngramError `invalid_argument` for an invalid cue or invalid options, `embedding_dimension_mismatch` for a
   * vector of another dimension.
   */
  recall(cue: Cue, options: RecallOptions): RecallResult {
    return recall(this.#table, this.#tuning, cue, options);
  }
}
