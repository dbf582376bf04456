import type { MemoryId, SpaceId } from '@engram/kernel';
import { isOutOfMemory } from '@engram/kernel/internal/node';
import { TextMap, type ReadonlyTextMap } from '@engram/kernel/internal/text-map';
import type { Memory } from '../../core/memory.js';
import type { UnreadTexts } from '../../core/backlog/unread-texts.js';
import { correctionOf } from '../../core/rows/superseded.js';
import { LazyIndex } from '../../core/small-spaces/lazy-index.js';
import { MemoryTable } from '../../core/table/memory-table.js';
import type { KeyVersions } from '../keyed/key-versions.js';
import { isVersion } from '../keyed/version-ids.js';
import type { SpacePolicy } from '../records/operation.js';
import type { SpaceRecord } from '../records/record-codec.js';
import type { Segment } from '../segments/segment-codec.js';
import type { SpaceCounts } from '../segments/segment-records.js';
import { KeptCorrections } from './kept-corrections.js';
import { ReplacementOwner } from './replacement-owner.js';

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
  /** As in `IndexOwner`. */
  threadsFrom(): number;
  /** Hears that the index of a space was lost with a thread. Must not call the space. */
  onLost(state: SpaceState): void;
  /** Hears by how much a space of this partition has grown. */
  counted(partition: number, memories: number, bytes: number): void;
  /** The spaces whose index was dropped and is not complete yet, in the order in which that happened. */
  readonly unindexed: Set<SpaceState>;
  /** The spaces that have a policy of their own. */
  readonly withPolicy: Set<SpaceState>;
  /** Whether the id has the record of a memory. Asked for those that belong in no index. */
  isStored(space: SpaceId, id: MemoryId): boolean;
  /** The memory that an id has now. Undefined for a damaged one. */
  read(space: SpaceId, id: MemoryId): Memory | undefined;
}

/** What a space remembers of an index that was dropped. */
interface Dropped {
  /** The size of the index ÷ the encoded size of its memories. */
  readonly ratio: number;
  /** A rebuild has come up to this id: the index has the memories up to here, and no others. */
  upTo: MemoryId | undefined;
  /** Whether it was lost with a thread, and is being built again. Otherwise it waits for RAM. */
  isRecovering: boolean;
  readonly corrections: KeptCorrections;
}

/** An id whose index entry stays as it is while operations change its record. */
export interface HeldId {
  /** What the index has. */
  shown: Memory | undefined;
  stored: Memory | undefined;
}

/** The tables of an index that never had this many memories are too small to matter. */
const sparsePeakMin = 64;

/** The data of one space in RAM: the recall index and statistics. The contents of memories stay on disk. */
export class SpaceState {
  readonly space: SpaceId;
  readonly partition: number;
  /** Undefined until the space has a key. */
  keys: KeyVersions | undefined;
  #index: LazyIndex;
  /** The index that is being built to replace it. */
  #next: LazyIndex | undefined;
  /** The most memories that the index has had. Its tables do not shrink. */
  #peak = 0;
  #bytesMost = 0;
  #dropped: Dropped | undefined;
  /** Ids whose record was damaged when the store opened. The space does not count them. */
  #leftOut: Set<MemoryId> | undefined;
  /** Ids whose record was damaged when the index was rebuilt. The index has them without content. */
  #placeholders: Set<MemoryId> | undefined;
  readonly #host: SpaceHost;
  #held: TextMap<MemoryId, HeldId> | undefined;
  /** Counted apart from the index, which may be dropped in the middle of a change. */
  #memories = 0;
  #embedded: MemoryId | undefined;
  #forgotten = 0;
  #bytes = 0;
  #dimension: number | undefined;
  #policy: SpacePolicy = {};

  constructor(space: SpaceId, partition: number, host: SpaceHost, record?: SpaceRecord) {
    this.#host = host;
    this.partition = partition;
    this.space = space;
    this.#index = new LazyIndex(host.unread, this);
    this.setPolicy(record?.policy ?? {});
    this.#dimension = record?.dimension;
  }

  get index(): LazyIndex {
    return this.#index;
  }

  get threadsFrom(): number {
    return this.#host.threadsFrom();
  }

  get memories(): number {
    return this.#memories;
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
    const held = this.#held?.get(id);
    if (held) return held.stored !== undefined;
    if (this.#belongsInIndex(id)) return this.#index.has(id);
    return this.#leftOut?.has(id) !== true && this.#host.isStored(this.space, id);
  }

  /** The embedding of a memory that the index has. */
  storedVector(id: MemoryId): Float32Array | undefined {
    return (this.#held?.get(id)?.shown ?? this.#host.read(this.space, id))?.embedding;
  }

  leaveOut(id: MemoryId): void {
    (this.#leftOut ??= new Set()).add(id);
  }

  /** One of the ids that the index has without their content. */
  get anyPlaceholder(): MemoryId | undefined {
    return this.#placeholders?.values().next().value;
  }

  /** Must be called when a damaged record has its bytes again. */
  repaired(id: MemoryId): void {
    const memory = this.#placeholders?.has(id) === true ? this.#host.read(this.space, id) : undefined;
    if (memory !== undefined) this.indexAgain(memory);
  }

  /** Undefined if no id is held. */
  get held(): ReadonlyTextMap<MemoryId, Readonly<HeldId>> | undefined {
    return this.#held;
  }

  /** @param stored What the id has now. */
  hold(id: MemoryId, stored: Memory | undefined): void {
    (this.#held ??= new TextMap()).set(id, { shown: stored, stored });
  }

  /** Changes what the index has under an id that is held. */
  show(id: MemoryId, memory: Memory | undefined): void {
    const held = this.#held?.get(id);
    if (held === undefined || held.shown === memory) return;
    if (held.shown) this.#leaveIndex(id, held.shown);
    held.shown = memory;
    if (memory !== undefined) this.#enterIndex(memory);
  }

  /** Readers see one version of a key, and never go back to an earlier one. Returns whether they may see this id. */
  reveal(id: MemoryId): boolean {
    if (this.keys === undefined || !isVersion(id)) return true;
    const earlier = this.keys.advance('shown', id);
    if (earlier === undefined) return this.keys.shown(id) === id;
    this.show(earlier, undefined);
    return true;
  }

  endHold(id: MemoryId): void {
    this.reveal(id);
    this.show(id, this.#held?.get(id)?.stored);
    if (this.#held?.delete(id) === true && this.#held.size === 0) this.#held = undefined;
  }

  /** Returns true if the record of the space changed: its first embedding fixes the dimension. */
  add(memory: Memory, bytes: number): boolean {
    const first = this.#dimension === undefined && memory.embedding !== undefined;
    if (first) this.setDimension(memory.embedding!.length);
    const held = this.#held?.get(memory.id);
    if (held) held.stored = memory;
    else this.#enterIndex(memory);
    this.#memories++;
    this.#leftOut?.delete(memory.id);
    this.#bytes += bytes;
    this.#bytesMost = Math.max(this.#bytesMost, this.#bytes);
    this.#host.counted(this.partition, 1, bytes);
    return first;
  }

  /** Vectors of another dimension leave the index. */
  setDimension(dimension: number): void {
    if (this.#dimension !== undefined) {
      this.#dropNext();
      this.#embedded = undefined;
    }
    this.#dimension = dimension;
    if (this.#index.dimension === undefined || this.#index.dimension === dimension) return;
    try {
      this.#index.removeVectors();
    } catch (error) {
      this.changeFailed(error);
    }
    this.#host.onGone(this.space);
  }

  /** Returns whether the index has taken the vector. */
  addLateVector(id: MemoryId, vector: Float32Array): boolean {
    try {
      return this.#index.addVector(id, vector);
    } catch (error) {
      this.changeFailed(error);
      return false;
    }
  }

  /** For a memory that readers see, and whose vector has got the dimension of the space. */
  indexAgain(memory: Memory): void {
    if (!this.#belongsInIndex(memory.id) || !this.#leaveIndex(memory.id, memory)) return;
    this.#enterIndex(memory);
  }

  /** @param memory Undefined if it cannot be read any more. */
  remove(id: MemoryId, memory: Memory | undefined, bytes: number): void {
    const held = this.#held?.get(id);
    if (held ? held.stored === undefined : !this.#leaveIndex(id, memory)) return;
    if (held) held.stored = undefined;
    this.#memories--;
    this.#bytes -= bytes;
    this.#host.counted(this.partition, -1, -bytes);
  }

  /** Removes a memory that supersedes none. Returns false, without a change, if the index or one of its readers may need its text. */
  removeUnread(id: MemoryId, bytes: number): boolean {
    const { table } = this.#index;
    if (this.#next || table?.canRemoveUnread(id) !== true) return false;
    this.remove(id, placeholderOf(this.space, id), bytes);
    return true;
  }

  #belongsInIndex(id: MemoryId): boolean {
    return this.#dropped === undefined || id <= (this.#dropped.upTo ?? '');
  }

  /** A logged operation cannot be refused, and a failed allocation leaves half of a change. So it costs the index. */
  changeFailed(error: unknown): void {
    if (!isOutOfMemory(error)) throw error;
    this.dropIndex();
  }

  #enterIndex(memory: Memory): void {
    try {
      if (this.#belongsInIndex(memory.id)) this.#addToIndex(memory);
    } catch (error) {
      this.changeFailed(error);
    }
    this.#dropped?.corrections.add(correctionOf(memory));
  }

  /** Indexes the texts that wait for their batch. */
  readTexts(): void {
    const { table } = this.#index;
    try {
      if (table?.isReleased === false) table.asApplied.readTextsInTurns();
    } catch (error) {
      this.changeFailed(error);
    }
  }

  /** As `GuardedTable.sweep`. */
  sweepIndex(): () => boolean {
    try {
      return this.#index.table?.sweep() ?? (() => true);
    } catch (error) {
      this.changeFailed(error);
      return () => true;
    }
  }

  #addToIndex(memory: Memory): void {
    const searchable = this.#searchable(memory);
    this.#index.add(searchable);
    if (this.#next) this.#changeNext((next) => next.add(searchable));
    this.#peak = Math.max(this.#peak, this.#index.size);
    if (searchable.embedding !== undefined) this.#embedded ??= memory.id;
  }

  #leaveIndex(id: MemoryId, memory: Memory | undefined): boolean {
    if (!this.#belongsInIndex(id)) return true;
    try {
      const indexed = this.#placeholders?.delete(id) === true ? placeholderOf(this.space, id) : memory;
      if (!this.#index.remove(id, indexed)) return false;
      if (this.#next) this.#changeNext((next) => next.remove(id, memory));
    } catch (error) {
      this.changeFailed(error);
    }
    if (id === this.#embedded) this.#embedded = undefined;
    this.#host.onGone(this.space, id);
    return true;
  }

  /**
   * Gives an empty space the index of a segment. Returns whether that has postings of memories that are gone. Changes nothing if it throws.
   *
   * @param stored The memories that those ids have now.
   */
  restore(segment: Segment, changed: ReadonlySet<MemoryId>, stored: Iterable<Memory>, counts: SpaceCounts): boolean {
    const table = MemoryTable.fromImage(segment.image, this.#host.unread);
    table.vectors.stored = (id) => this.storedVector(id);
    // The node may have another model now.
    table.vectors.removeLate();
    const written = table.size + table.postings.marks.size;
    table.removeAll(changed);
    const hadAny = table.size < written;
    let embedded = changed.has(segment.embedded!) ? undefined : segment.embedded;
    try {
      for (const memory of stored) {
        const searchable = this.#searchable(memory);
        table.add(searchable);
        if (searchable.embedding !== undefined) embedded ??= memory.id;
      }
      if (table.size !== counts.memories) throw new Error(`it leads to ${table.size} of ${counts.memories} memories`);
    } catch (error) {
      table.release();
      throw error;
    }
    this.#index = new LazyIndex(this.#host.unread, this, table);
    [this.#peak, this.#embedded, this.#forgotten] = [table.ordinalsEnd, embedded, counts.forgotten];
    this.#memories = counts.memories;
    this.#bytes = this.#bytesMost = counts.bytes;
    this.#host.counted(this.partition, counts.memories, counts.bytes);
    return hadAny;
  }

  /** Whether the index is complete and compact. */
  get fitsSegment(): boolean {
    return this.isIndexed && !this.isSparse && this.anyPlaceholder === undefined;
  }

  /** Whether a new index would be much smaller. */
  get isSparse(): boolean {
    return this.isIndexed && this.#peak >= sparsePeakMin && 2 * this.#index.size <= this.#peak;
  }

  /**
   * Builds a new index beside the old one, and then replaces that. The space may change whenever this yields. It gives up if the
   * old index has late vectors, which would have to be computed again, or if there is no RAM for both.
   *
   * @yields about how many characters were indexed
   */
  *rebuildIndex(pages: Iterable<readonly Memory[]>): Generator<number, void> {
    if (!this.isIndexed || this.anyPlaceholder !== undefined) return;
    const owner = new ReplacementOwner(this, () => (this.#index === next ? this.dropIndex() : this.#dropNext()));
    const next: LazyIndex = new LazyIndex(this.#host.unread, owner);
    this.#next = next;
    try {
      for (const page of pages) {
        for (const memory of page) if (!next.has(memory.id)) next.add(this.#searchable(memory));
        if (page.some(({ id }) => this.#index.hasVector(id) !== next.hasVector(id))) return;
        yield page.reduce((characters, { content }) => characters + 128 + content.length, 0);
        if (this.#next !== next) return;
      }
      if (next.size !== this.#index.size || next.withoutVector !== this.#index.withoutVector) return;
      [this.#index, this.#next, this.#peak] = [next, this.#index, next.size];
      this.#bytesMost = this.#bytes;
    } catch (error) {
      if (!isOutOfMemory(error)) throw error;
    } finally {
      this.#dropNext();
    }
  }

  /** Whether the index has all memories. */
  get isIndexed(): boolean {
    return this.#dropped === undefined;
  }

  /** The estimated RAM of the index. */
  get indexBytes(): number {
    return this.#ramOf(this.#index);
  }

  /** The most encoded bytes that the index has had. It keeps its size when memories leave. */
  get indexedBytesMost(): number {
    return this.#dropped ? (this.#bytes * this.#index.size) / Math.max(1, this.memories) : this.#bytesMost;
  }

  /** The estimated RAM that the rest of the index needs. */
  get missingIndexBytes(): number {
    return this.#dropped ? Math.max(0, this.#dropped.ratio * (this.#bytes - this.indexedBytesMost)) : 0;
  }

  /** Undefined while the index is complete, and knows them. */
  get keptCorrections(): KeptCorrections | undefined {
    return this.#dropped?.corrections;
  }

  get indexedUpTo(): MemoryId | undefined {
    return this.#dropped?.upTo;
  }

  /** Frees the index. The space goes on counting its memories. */
  dropIndex(): void {
    const ratio = this.indexedBytesMost === 0 ? (this.#dropped?.ratio ?? 1) : this.indexBytes / this.indexedBytesMost;
    const corrections = this.#dropped?.corrections ?? new KeptCorrections();
    for (const correction of this.#index.corrections()) corrections.add(correction);
    this.release();
    [this.#index, this.#embedded, this.#peak] = [new LazyIndex(this.#host.unread, this), undefined, 0];
    this.#placeholders = undefined;
    this.#dropped = { ratio, upTo: undefined, isRecovering: false, corrections };
    this.#host.unindexed.add(this);
  }

  loseIndex(): void {
    this.dropIndex();
    this.#dropped!.isRecovering = true;
    this.#host.onLost(this);
  }

  /** Whether recalls are to wait for its index. */
  get isRecovering(): boolean {
    return this.#dropped?.isRecovering === true;
  }

  /** Restores a dropped index: adds the memory that follows `indexedUpTo`. Throws if there is no RAM for it. */
  indexNext(id: MemoryId, memory: Memory | undefined): void {
    this.#dropped!.upTo = id;
    if (this.#leftOut?.has(id) === true) return;
    // A damaged memory keeps its place, so that it can be replaced or forgotten like any other.
    if (memory === undefined) (this.#placeholders ??= new Set()).add(id);
    this.#enterIndex(memory ?? placeholderOf(this.space, id));
    if (this.indexedUpTo === undefined && !this.isRecovering)
      throw new RangeError(`an allocation failed for the index of ${this.space}`);
  }

  indexIsComplete(): void {
    [this.#dropped, this.#bytesMost] = [undefined, this.#bytes];
    this.#host.unindexed.delete(this);
  }

  /** Gives up what `rebuildIndex` is building, and returns its estimated RAM. */
  dropReplacement(): number {
    const bytes = this.#next ? this.#ramOf(this.#next) : 0;
    this.#dropNext();
    return bytes;
  }

  /** Packed memories take about as much as their records. */
  #ramOf(index: LazyIndex): number {
    return index.tableBytes ?? (this.#bytes * index.size) / Math.max(1, this.memories);
  }

  #changeNext(change: (next: LazyIndex) => void): void {
    try {
      change(this.#next!);
    } catch (error) {
      if (!isOutOfMemory(error)) throw error;
      this.#dropNext();
    }
  }

  #dropNext(): void {
    this.#next?.release();
    this.#next = undefined;
  }

  /** Must be called before the state is dropped. */
  release(): void {
    this.#host.unindexed.delete(this);
    this.#dropNext();
    this.#index.release();
    this.#host.onGone(this.space);
  }

  noteForgotten(count = 1): void {
    this.#forgotten += count;
  }

  setPolicy(policy: SpacePolicy): void {
    this.#policy = policy;
    if (policy.ack === undefined && policy.partitionPolicy === undefined) this.#host.withPolicy.delete(this);
    else this.#host.withPolicy.add(this);
  }

  record(): SpaceRecord {
    return { policy: this.#policy, dimension: this.#dimension };
  }

  summary(): SpaceSummary {
    return {
      space: this.space,
      memories: this.memories,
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

/** No stored memory is empty. */
export const isPlaceholder = (memory: Memory): boolean => memory.content === '';

function placeholderOf(space: SpaceId, id: MemoryId): Memory {
  return { space, id, content: '', tags: [], confidence: 0, whenMs: 0, storedAtMs: 0 };
}
