import type { MemoryId } from '@engram/kernel';
import { assert } from '@engram/kernel/internal/core';
import { backlogBytesMax } from '../backlog/backlog-limit.js';
import { getsTermList } from '../backlog/text-changes.js';
import { hasEnded, lifetimeOf, type Due } from '../due.js';
import type { Memory } from '../memory.js';
import { supersededBy } from '../metadata.js';
import { correctionOf, type Correction } from '../rows/superseded.js';
import { addVector, hasVector } from '../vectors/table-vectors.js';
import type { MemoryTable, TableOwner } from './memory-table.js';
import { WaitingChanges, type Change, type Row } from './waiting-changes.js';

/** Holds a table over several turns of the event loop, or for another thread. */
export interface TableReader {
  /** The table is about to change. Returns once this reader has stopped, and must not call the table. */
  revoke(): void;
  /**
   * For a reader that takes seconds, and reads no records: it is to leave soon. Must not call the table.
   *
   * @param isAwaited Whether a reader or a writer waits already.
   */
  hurry?(isAwaited: boolean): void;
}

/** Who sends readers to a table. Neither call may call the table. */
export interface TableWatcher {
  /** The changes that were waiting are applied. */
  applied(): void;
  /** The table is not used any more, and its arrays are to be freed. */
  released(table: GuardedTable): void;
}

/** Who can build a table anew. */
export interface IndexOwner extends TableOwner {
  /** As `StoredVectors`. */
  storedVector?(id: MemoryId): Float32Array | undefined;
  /** From how many memories on other threads work on a table. Infinity while there are none, or no RAM for them. */
  readonly threadsFrom?: number;
}

/** A table that threads may use moves into shared memory while it is smaller. With a million memories, that would take a second. */
const sharedWhileBelow = 40_000;
/** By so many the waiting changes become fewer in each turn. Their rows take about a millisecond. */
export const changesPerTurn = 256;
/** So far beyond `backlogBytesMax`, the readers are revoked. Only writes that were under way, or a replica's, get there. */
const excessBytesMax = 28 * 2 ** 20;

const absent: Row = { isPresent: false, hasVector: false, hasTermList: false };

/**
 * A table with one writer and many readers. While readers hold it, changes wait, and questions are answered as if they were applied.
 * Readers and changes take turns in the order of their arrival: a reader begins to hold the table only while no change waits.
 * `docs/design/recall.md` has a table of the states.
 */
export class GuardedTable {
  watcher: TableWatcher | undefined;
  #table: MemoryTable;
  readonly #owner: IndexOwner | undefined;
  /** In V8, the tables that a `Set` has outgrown would keep every past recall alive until a full collection. */
  #readers: TableReader[] = [];
  /** They follow the changes that wait. */
  #nextReaders: TableReader[] = [];
  #waiting: WaitingChanges | undefined;
  #applied = 0;
  #isReleased = false;
  #hasTriedSharing = false;

  /** @param owner Without one, the failure of a change that had waited is thrown. */
  constructor(table: MemoryTable, owner?: IndexOwner) {
    this.#table = table;
    this.#owner = owner;
    table.owner = owner;
    table.vectors.stored ??= owner?.storedVector?.bind(owner);
  }

  /** The number of changes that the table has got. */
  get applied(): number {
    return this.#applied;
  }

  /** The number of changes so far, with those that wait. */
  get accepted(): number {
    return this.#applied + (this.#waiting?.length ?? 0);
  }

  get isReleased(): boolean {
    return this.#isReleased;
  }

  /** The table without the changes that wait. Only for reading. */
  get asApplied(): MemoryTable {
    return this.#table;
  }

  get size(): number {
    return this.#table.size + (this.#waiting?.memories ?? 0);
  }

  get vectors(): number {
    return this.#table.vectors.size + (this.#waiting?.vectors ?? 0);
  }

  /** A change of it never waits. */
  get dimension(): number | undefined {
    return this.#table.vectors.dimension;
  }

  /** About the RAM of the changes that wait for readers. */
  get waitingBytes(): number {
    return this.#waiting?.bytes ?? 0;
  }

  /** Whether it has no readers and no waiting changes, so that a change is applied at once. */
  get isFree(): boolean {
    return this.#readers.length === 0 && this.#waiting === undefined;
  }

  /** Whether the changes that have waited for readers are being applied, over several turns. */
  get isCatchingUp(): boolean {
    return this.#readers.length === 0 && this.#waiting !== undefined;
  }

  has(id: MemoryId): boolean {
    return this.#waiting?.rows.get(id)?.isPresent ?? this.#table.has(id);
  }

  /** A memory that the readers of the table still find, although it was removed. */
  leaving(id: MemoryId): Memory | undefined {
    return this.#waiting?.leaving.get(id);
  }

  hasVector(id: MemoryId): boolean {
    return this.#waiting?.rows.get(id)?.hasVector ?? hasVector(this.#table, id);
  }

  /** If so, neither the index nor a reader needs the text that `remove` is given. */
  canRemoveUnread(id: MemoryId): boolean {
    return this.#readers.every((reader) => reader.hurry !== undefined) && this.#hasTermList(id);
  }

  isSuperseded(id: MemoryId, due?: Due): boolean {
    const mayChange = this.#waiting !== undefined && this.#waiting.corrections.length > 0;
    return (mayChange ? this.forReading() : this.#table).isSuperseded(id, due);
  }

  /** @yields all corrections, and perhaps some that are gone. It applies no change, so it also serves a table that has failed */
  *corrections(): Iterable<Correction> {
    yield* this.#table.superseded.corrections((ordinal) => this.#table.id(ordinal));
    yield* this.#waiting?.corrections ?? [];
  }

  /** The table, for a question about the memories that are due. The readers are revoked only if there may be any. */
  forDue(due: Due): MemoryTable {
    const waiting = this.#waiting;
    if (waiting === undefined) return this.#table;
    return hasEnded(waiting.shortest, due) || this.#table.ifAnyDue(due) ? this.forReading() : this.#table;
  }

  add(memory: Memory): void {
    if (this.isFree) {
      this.forWriting().add(memory);
      return this.#shareWhileSmall();
    }
    const { id, embedding } = memory;
    if (embedding !== undefined) this.#table.vectors.checkDimension(embedding);
    const kept = copyOf(memory);
    const row = { isPresent: true, hasVector: embedding !== undefined, hasTermList: getsTermList(memory) };
    this.#noteRow(id, row).noteLifetime(lifetimeOf(memory));
    this.#postpone((table) => table.add(kept), kept);
    if (embedding !== undefined && this.dimension === undefined) this.forReading();
  }

  /** @param memory As for `MemoryTable.remove`. */
  remove(id: MemoryId, memory?: Memory): boolean {
    if (this.isFree) return this.forWriting().remove(id, memory);
    if (!this.has(id)) return false;
    const kept = memory && copyOf(memory);
    const { leaving } = this.#noteRow(id, absent);
    if (kept && this.#readers.length > 0 && !leaving.has(id)) leaving.set(id, kept);
    this.#postpone((table) => table.remove(id, kept), kept);
    // Without the memory, it is not known what it supersedes.
    if (memory === undefined || (this.vectors === 0 && this.dimension !== undefined)) this.forReading();
    return true;
  }

  /** False if the table does not have the memory, or has a vector for it. */
  addVector(id: MemoryId, vector: Float32Array): boolean {
    if (this.isFree || vector.length !== this.dimension) return addVector(this.forWriting(), id, vector);
    if (!this.has(id) || this.hasVector(id)) return false;
    const embedding = vector.slice();
    this.#noteRow(id, { isPresent: true, hasVector: true, hasTermList: this.#hasTermList(id) });
    this.#postpone((table) => addVector(table, id, embedding), { embedding });
    return true;
  }

  /** Sweeps the postings after all changes so far. Returns the test of whether that is over. */
  sweep(): () => boolean {
    let isSwept: (() => boolean) | undefined;
    const sweep: Change = (table) => void (isSwept = table.sweep());
    if (this.isFree) sweep(this.forWriting());
    else this.#postpone(sweep, undefined);
    return () => this.#isReleased || isSwept?.() === true;
  }

  /** The table with all changes, for a caller that cannot wait. The readers are revoked only if changes wait for them. */
  forReading(): MemoryTable {
    if (this.#waiting === undefined) return this.#table;
    this.#revoke();
    this.#applyAllBut(0);
    return this.#table;
  }

  /** The table with all changes and without readers, for one change that is made at once. */
  forWriting(): MemoryTable {
    this.forReading();
    this.#revoke();
    this.#applied++;
    return this.#table;
  }

  /** Moves the table into shared memory, once. Throws if there is no RAM for that. */
  share(): void {
    if (!this.#table.isShared) this.#table = this.#table.shared();
  }

  /**
   * Returns whether the reader holds the table. Otherwise it will as soon as the changes that wait are applied. No row changes then,
   * and no text arrives, until it leaves or is revoked.
   */
  enter(reader: TableReader): boolean {
    if (this.#readers.includes(reader)) return true;
    if (this.#waiting === undefined) {
      this.#readers.push(reader);
      return true;
    }
    if (!this.#nextReaders.includes(reader)) this.#nextReaders.push(reader);
    this.#hurryReaders(true);
    return false;
  }

  /** Does nothing for a reader that was revoked. */
  leave(reader: TableReader): void {
    removeFrom(this.#nextReaders, reader);
    const waiting = this.#waiting;
    if (removeFrom(this.#readers, reader) && this.isCatchingUp) this.#catchUp(waiting!, waiting!.length);
  }

  /** Must be called before it is dropped. */
  release(): void {
    this.#isReleased = true;
    this.#table.release();
    this.watcher?.released(this);
  }

  #hasTermList(id: MemoryId): boolean {
    return this.#waiting?.rows.get(id)?.hasTermList ?? this.#table.hasTermList(id);
  }

  #shareWhileSmall(): void {
    const table = this.#table;
    if (this.#hasTriedSharing || table.size >= sharedWhileBelow || table.isShared) return;
    if (table.size < (this.#owner?.threadsFrom ?? Infinity) || table.isBehind || this.#isReleased) return;
    this.#hasTriedSharing = true;
    table.readTexts();
    try {
      this.share();
    } catch (error) {
      // The main thread can read the table as it is.
      if (!(error instanceof RangeError)) throw error;
    }
  }

  #noteRow(id: MemoryId, row: Row): WaitingChanges {
    const waiting = (this.#waiting ??= new WaitingChanges());
    waiting.memories += Number(row.isPresent) - Number(this.has(id));
    waiting.vectors += Number(row.hasVector) - Number(this.hasVector(id));
    waiting.rows.set(id, row);
    return waiting;
  }

  #postpone(change: Change, kept: Memory | Pick<Memory, 'embedding'> | undefined): void {
    const waiting = (this.#waiting ??= new WaitingChanges());
    waiting.push(change, kept);
    if (kept && 'id' in kept && supersededBy(kept)) waiting.corrections.push(correctionOf(kept));
    const bytesMax = backlogBytesMax(this.#table.size);
    if (waiting.bytes > bytesMax + excessBytesMax) this.forReading();
    else if (waiting.bytes > bytesMax / 2) this.#hurryReaders(waiting.bytes > bytesMax);
  }

  #hurryReaders(isAwaited: boolean): void {
    for (const reader of this.#readers) reader.hurry?.(isAwaited);
  }

  #revoke(): void {
    if (this.#readers.length === 0) return;
    for (const reader of this.#readers) reader.revoke();
    this.#readers = [];
  }

  /** The changes become fewer in each turn, however many arrive. @param before How many waited after the last turn. */
  #catchUp(waiting: WaitingChanges, before: number): void {
    if (this.#waiting !== waiting || this.#isReleased) return;
    const { pace } = this.#table;
    const left = pace === undefined ? 0 : Math.max(0, before - changesPerTurn);
    this.#applyAllBut(left);
    if (left > 0) pace!.nextTurn(() => this.#catchUp(waiting, left));
  }

  #applyAllBut(left: number): void {
    assert(this.#readers.length === 0, 'no reader holds a table that changes');
    const waiting = this.#waiting!;
    const table = this.#table;
    const { size, vectors } = this;
    try {
      for (; waiting.length > left && !this.#isReleased; this.#applied++) waiting.shift()(table);
    } catch (error) {
      if (this.#owner === undefined) throw error;
      waiting.memories = size - table.size;
      this.#owner.dropIndex();
    }
    waiting.memories = size - table.size;
    waiting.vectors = vectors - table.vectors.size;
    if (this.#isReleased) return;
    if (waiting.length === 0) {
      this.#waiting = undefined;
      [this.#readers, this.#nextReaders] = [this.#nextReaders, this.#readers];
      this.watcher?.applied();
    }
    table.pace?.progressed();
  }
}

function removeFrom(readers: TableReader[], reader: TableReader): boolean {
  const at = readers.indexOf(reader);
  if (at >= 0) readers.splice(at, 1);
  return at >= 0;
}

/** A vector may be a view of a buffer that is used again. */
function copyOf(memory: Memory): Memory {
  return memory.embedding === undefined ? memory : { ...memory, embedding: memory.embedding.slice() };
}
