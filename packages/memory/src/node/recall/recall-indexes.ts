import { EngramError, type Clock, type MemoryId, type SpaceId } from '@engram/kernel';
import { backgroundClock, isOutOfMemory } from '@engram/kernel/internal/node';
import type { Memory } from '../../core/memory.js';
import type { SpaceState } from '../spaces/space-state.js';
import { IndexingPace } from './indexing-pace.js';
import type { SpaceTable } from '../spaces/space-table.js';

/**
 * The recall indexes of a store, which take most of its RAM. They can be dropped and rebuilt from the disk. A space without
 * its index can be read and listed, but not recalled, and its pages do not name superseded memories. With a `RamKeeper`,
 * `checkCapacity` refuses its new memories.
 */
export interface RecallIndexes {
  /** Number of spaces without a complete index. */
  readonly missing: number;
  /** A measure of what the store holds, in the order of the RAM that it needs. */
  readonly dataBytes: number;
  /** Why the store takes no new memories for lack of RAM. Undefined if it does. */
  readonly fullReason: string | undefined;
  /** Whether a space can be recalled. True for an unknown one. */
  has(space: SpaceId): boolean;
  /** The estimated size of all indexes. Walks over all spaces. */
  ramBytes(): number;
  /** Drops the largest indexes until that many bytes are freed, or none is left. Returns the estimated bytes. */
  drop(bytes: number): number;
  /**
   * Rebuilds the indexes that fit, while other work goes on. A `drop` ends it. Resolves to the number of spaces.
   *
   * @param onBegin Hears the estimated size of each.
   */
  rebuild(roomBytes: number, onBegin?: (bytes: number) => void): Promise<number>;
  /**
   * Undefined unless the index of the space is behind its writes. A writer that waits for it keeps turns and recalls short.
   *
   * @param hasTime Can end the wait, unless the backlog is full.
   * @internal
   */
  caughtUp(space: SpaceId, hasTime?: () => boolean): Promise<void> | undefined;
}

/** Keeps a store within the RAM of its process. */
export interface RamKeeper {
  /** The RAM of the process. Caches and queues take a share of it at most. */
  readonly limitBytes: number;
  /** While it is true, `checkCapacity` throws `refusal()` for new memories and spaces. */
  readonly isFull: boolean;
  /** Describes the lack of RAM, if there is one. */
  readonly shortage?: string | undefined;
  /** The error for what does not fit. */
  refusal(): EngramError;
  /** Called when the store begins to open, and whenever it has grown by a few hundred kilobytes. It may drop indexes. */
  grown(indexes: RecallIndexes): void;
}

export interface IndexSource {
  /** The memories of a space that readers see, in the order of their ids. */
  recordsOf(space: SpaceId, after: MemoryId | undefined): Iterable<{ id: MemoryId; bytes: Uint8Array }>;
  /** Undefined for a damaged record. */
  decode(space: SpaceId, id: MemoryId, bytes: Uint8Array): Memory | undefined;
  onDropped(space: SpaceId): void;
  isClosed(): boolean;
}

const reportEveryBytes = 262_144;
/** Indexing this much takes a few milliseconds. */
const bytesPerTurn = 65_536;
const bytesOfMemory = 100;
const bytesOfSpace = 4_096;

export class StoreIndexes implements RecallIndexes {
  readonly pace: IndexingPace;
  readonly #spaces: SpaceTable;
  readonly #source: IndexSource;
  readonly #keeper: RamKeeper | undefined;
  readonly #clock: Clock;
  #unreportedBytes = 0;
  #drops = 0;

  constructor(spaces: SpaceTable, source: IndexSource, keeper: RamKeeper | undefined, clock?: Clock) {
    this.#spaces = spaces;
    this.#source = source;
    this.#keeper = keeper;
    this.#clock = clock ?? backgroundClock;
    this.pace = new IndexingPace(clock);
    spaces.onLost = (state) => this.#recoverLater(state);
    keeper?.grown(this);
  }

  get fullReason(): string | undefined {
    return this.#keeper?.isFull === true ? this.#keeper.shortage : undefined;
  }

  get missing(): number {
    return this.#spaces.unindexed.size;
  }

  get dataBytes(): number {
    const { spaces, memories, bytes } = this.#spaces.totals;
    return bytes + memories * bytesOfMemory + spaces * bytesOfSpace;
  }

  has(space: SpaceId): boolean {
    return this.missing === 0 || (this.#spaces.get(space)?.isIndexed ?? true);
  }

  caughtUp(space: SpaceId, hasTime?: () => boolean): Promise<void> | undefined {
    return this.waitWhileBehind(space, hasTime && (() => hasTime() || this.#isFull(space)));
  }

  /** Undefined if there is nothing to wait for. @param goesOn Can end the wait, also for a full backlog. */
  waitWhileBehind(space: SpaceId, goesOn: (() => boolean) | undefined): Promise<void> | undefined {
    const state = this.#spaces.get(space);
    if (state === undefined || !this.#isBehind(state)) return undefined;
    const isOver = (): boolean => !this.#isBehind(state) || this.#spaces.get(space) !== state || goesOn?.() === false;
    return this.pace.until(isOver);
  }

  /** Undefined unless the index of the space was lost with a thread, and is being built again. */
  recovered(space: SpaceId, goesOn: () => boolean): Promise<void> | undefined {
    if (this.missing === 0) return undefined;
    const isRecovering = (): boolean => this.#spaces.get(space)?.isRecovering === true;
    return isRecovering() ? (this.pace.until(() => !isRecovering() || !goesOn()) ?? Promise.resolve()) : undefined;
  }

  /** Completes such an index, for a caller that cannot wait. */
  recoverNow(space: SpaceId): void {
    const state = this.missing === 0 ? undefined : this.#spaces.get(space);
    while (state?.isRecovering === true) this.#recoverSome(state);
  }

  ramBytes(): number {
    let bytes = 0;
    for (const state of this.#spaces.values()) bytes += state.indexBytes;
    return bytes;
  }

  /** Must be called after a memory of this encoded size was added. */
  added(bytes: number): void {
    this.#unreportedBytes += bytes + bytesOfMemory;
    if (this.#unreportedBytes < reportEveryBytes) return;
    this.#unreportedBytes = 0;
    this.#keeper?.grown(this);
  }

  /** Throws while there is no RAM for further memories in the space. Each would put off the return of an index that was dropped. */
  checkRoom(space: SpaceId): void {
    if (this.#keeper === undefined) return;
    if (this.#keeper.isFull) throw this.#keeper.refusal();
    if (!this.has(space) && !this.#spaces.get(space)!.isRecovering) throw notIndexed(space, 'takes no new memories');
  }

  /** The spaces that can be recalled when their turn comes. Throws if there are only others. @param others Receives those. */
  *onlyIndexed(spaces: Iterable<SpaceId>, others: SpaceId[]): Iterable<SpaceId> {
    let isAnyIndexed = false;
    for (const space of spaces) {
      if (!this.has(space) && !this.#spaces.get(space)!.isRecovering) others.push(space);
      else {
        isAnyIndexed = true;
        yield space;
      }
    }
    if (!isAnyIndexed && others.length > 0) throw notIndexed(others[0]!, 'cannot be recalled');
  }

  drop(bytes: number): number {
    const states = [...this.#spaces.values()].filter(({ indexedBytesMost }) => indexedBytesMost > 0);
    // A second index of a space only serves to compact it, and no recall misses it.
    let freed = states.reduce((sum, state) => sum + state.dropReplacement(), 0);
    if (freed > 0) return freed;
    for (const state of states.sort((a, b) => b.indexedBytesMost - a.indexedBytesMost)) {
      if (freed >= bytes) break;
      freed += state.indexBytes;
      state.dropIndex();
      this.#source.onDropped(state.space);
    }
    this.#drops++;
    return freed;
  }

  async rebuild(roomBytes: number, onBegin?: (bytes: number) => void): Promise<number> {
    const drops = this.#drops;
    const goesOn = (): boolean => drops === this.#drops && !this.#source.isClosed();
    let room = roomBytes;
    let rebuilt = 0;
    let turnBytes = 0;
    // The largest were dropped first. With the smallest first, most spaces return.
    for (const state of [...this.#spaces.unindexed].reverse()) {
      const bytes = state.missingIndexBytes;
      if (bytes > room) continue;
      room -= bytes;
      onBegin?.(bytes);
      while (goesOn() && this.#spaces.unindexed.has(state)) {
        const indexed = this.#indexSome(state);
        // The keeper must see what these texts take, before more are added.
        const behind = this.caughtUp(state.space);
        if (behind) await behind;
        this.added(indexed);
        turnBytes += indexed + bytesOfSpace;
        if (turnBytes < bytesPerTurn) continue;
        turnBytes = 0;
        await new Promise<void>((resolve) => this.#clock.soon(resolve));
      }
      if (!goesOn()) break;
      rebuilt++;
    }
    return rebuilt;
  }

  #isBehind({ index }: SpaceState): boolean {
    const { reader, table } = index;
    return (reader !== undefined && this.pace.isBehind(reader)) || (table !== undefined && this.pace.isFull(table));
  }

  #isFull(space: SpaceId): boolean {
    const table = this.#spaces.get(space)?.index.table;
    return this.pace.isOverloaded || (table !== undefined && this.pace.isFull(table));
  }

  #recoverLater(state: SpaceState): void {
    this.pace.nextTurn(() => {
      const isOver = this.#source.isClosed() || !state.isRecovering || !this.#spaces.unindexed.has(state);
      if (isOver) return this.pace.progressed();
      if (!this.#isBehind(state)) this.#recoverSome(state);
      this.#recoverLater(state);
    });
  }

  #recoverSome(state: SpaceState): void {
    try {
      this.added(this.#indexSome(state));
    } catch (error) {
      // The space waits for RAM now, like any whose index was dropped.
      if (!isOutOfMemory(error)) throw error;
    } finally {
      this.pace.progressed();
    }
  }

  /** Returns the encoded bytes that it has indexed. */
  #indexSome(state: SpaceState): number {
    const { space } = state;
    let indexed = 0;
    for (const { id, bytes } of this.#source.recordsOf(space, state.indexedUpTo)) {
      state.indexNext(id, this.#source.decode(space, id, bytes));
      indexed += bytes.byteLength;
      // The index may have been lost again.
      if (indexed >= bytesPerTurn || state.indexedUpTo !== id) return indexed;
    }
    state.indexIsComplete();
    return indexed;
  }
}

/** The error for a space whose index was dropped. */
function notIndexed(space: SpaceId, effect: string): EngramError {
  return new EngramError(
    'capacity_exhausted',
    `Space ${space} ${effect} on this node: its index does not fit into the RAM.`,
    {
      hint: 'Its memories can be read, listed, exported and forgotten. The index returns once enough is forgotten, or the node has more RAM.',
      details: { space, resource: 'ram' },
    },
  );
}
