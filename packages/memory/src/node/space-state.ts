import type { MemoryId, SpaceId } from '@engram/kernel';
import type { Memory, UnreadTexts } from '../core/index.js';
import { LazyIndex } from '../core/lazy-index.js';
import type { SpacePolicy } from './operation.js';
import type { SpaceRecord } from './record-codec.js';

/** The statistics and the policy of a space. */
export interface SpaceSummary {
  readonly space: SpaceId;
  /** Number of memories. */
  readonly memories: number;
  /** Number of forgotten ids, which cannot be used again. */
  readonly forgotten: number;
  /** Bytes of the stored memories as encoded, without lmdb's own overhead. */
  readonly bytes: number;
  /** Length of the embeddings of this space; absent until the first one is stored. */
  readonly dimension?: number;
  readonly policy: SpacePolicy;
}

/** Hears that a memory has left the index. Without an id, all late vectors of the space have. */
export type VectorsGone = (space: SpaceId, id?: MemoryId) => void;

/** What the spaces of a store share. */
export interface SpaceHost {
  readonly unread: UnreadTexts;
  readonly onGone: VectorsGone;
  /** Hears by how much a space of this partition has grown. */
  counted(partition: number, memories: number, bytes: number): void;
}

/** The tables of an index that never had this many memories are too small to matter. */
const sparsePeakMin = 64;

/** The data of one space in RAM: the recall index and statistics. The contents of memories stay on disk. */
export class SpaceState {
  readonly space: SpaceId;
  readonly partition: number;
  #index: LazyIndex;
  /** The index that is being built to replace it. */
  #next: LazyIndex | undefined;
  /** The most memories that the index has had. Its tables do not shrink. */
  #peak = 0;
  readonly #host: SpaceHost;
  #embedded: MemoryId | undefined;
  #forgotten = 0;
  #bytes = 0;
  #dimension: number | undefined;
  #policy: SpacePolicy = {};

  constructor(space: SpaceId, partition: number, host: SpaceHost, record?: SpaceRecord) {
    this.#host = host;
    this.partition = partition;
    this.space = space;
    this.#index = new LazyIndex(host.unread);
    this.#policy = record?.policy ?? {};
    this.#dimension = record?.dimension;
  }

  get index(): LazyIndex {
    return this.#index;
  }

  get memories(): number {
    return this.#index.size;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get forgotten(): number {
    return this.#forgotten;
  }

  get dimension(): number | undefined {
    return this.#dimension;
  }

  /** A memory that was stored with a vector. After it is removed, the next one that is added. */
  get embedded(): MemoryId | undefined {
    return this.#embedded;
  }

  has(id: MemoryId): boolean {
    return this.#index.has(id);
  }

  /** Returns true if the record of the space changed: its first embedding fixes the dimension. */
  add(memory: Memory, bytes: number): boolean {
    const first = this.#dimension === undefined && memory.embedding !== undefined;
    if (first) this.#dimension = memory.embedding!.length;
    // Until now, the index can only have late vectors.
    if (first && this.#index.dimension !== undefined && this.#index.dimension !== this.#dimension) {
      this.#index.removeVectors();
      this.#host.onGone(this.space);
    }
    const searchable = this.#searchable(memory);
    this.#index.add(searchable);
    this.#next?.add(searchable);
    this.#peak = Math.max(this.#peak, this.#index.size);
    if (searchable.embedding !== undefined) this.#embedded ??= memory.id;
    this.#bytes += bytes;
    this.#host.counted(this.partition, 1, bytes);
    return first;
  }

  /** @param memory Undefined if it cannot be read any more. */
  remove(id: MemoryId, memory: Memory | undefined, bytes: number): void {
    if (!this.#index.remove(id, memory)) return;
    this.#next?.remove(id, memory);
    this.#bytes -= bytes;
    this.#host.counted(this.partition, -1, -bytes);
    if (id === this.#embedded) this.#embedded = undefined;
    this.#host.onGone(this.space, id);
  }

  /** Whether a new index would be much smaller. */
  get isSparse(): boolean {
    return this.#peak >= sparsePeakMin && 2 * this.#index.size <= this.#peak;
  }

  /**
   * Builds a new index beside the old one, and then replaces that. The space may change whenever this yields. It gives up if the
   * old index has late vectors, which would have to be computed again.
   *
   * @yields about how many characters were indexed
   */
  *rebuildIndex(pages: Iterable<readonly Memory[]>): Generator<number, void> {
    const next = (this.#next = new LazyIndex(this.#host.unread));
    try {
      for (const page of pages) {
        for (const memory of page) if (!next.has(memory.id)) next.add(this.#searchable(memory));
        if (page.some(({ id }) => this.#index.hasVector(id) !== next.hasVector(id))) return;
        yield page.reduce((characters, { content }) => characters + 128 + content.length, 0);
        if (this.#next !== next) return;
      }
      if (next.size !== this.#index.size || next.withoutVector !== this.#index.withoutVector) return;
      [this.#index, this.#next, this.#peak] = [next, this.#index, next.size];
    } finally {
      this.#dropNext();
    }
  }

  #dropNext(): void {
    this.#next?.release();
    this.#next = undefined;
  }

  /** Must be called before the state is dropped. */
  release(): void {
    this.#dropNext();
    this.#index.release();
    this.#host.onGone(this.space);
  }

  noteForgotten(count = 1): void {
    this.#forgotten += count;
  }

  setPolicy(policy: SpacePolicy): void {
    this.#policy = policy;
  }

  record(): SpaceRecord {
    return { policy: this.#policy, dimension: this.#dimension };
  }

  summary(): SpaceSummary {
    return {
      space: this.space,
      memories: this.#index.size,
      forgotten: this.#forgotten,
      bytes: this.#bytes,
      policy: this.#policy,
      ...(this.#dimension === undefined ? {} : { dimension: this.#dimension }),
    };
  }

  /**
   * `checkCapacity` refuses embeddings of another dimension, but two first embeddings in flight at the same time can
   * both pass it. The log then decides which one was first. The other memory is stored whole and can be found by its
   * words, but not by its vector.
   */
  #searchable(memory: Memory): Memory {
    if (memory.embedding === undefined || memory.embedding.length === this.#dimension) return memory;
    const { embedding: _other, ...rest } = memory;
    return rest;
  }
}
