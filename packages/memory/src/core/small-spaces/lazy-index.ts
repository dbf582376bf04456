import type { MemoryId } from '@engram/kernel';
import { analysed, type AnalysedMemory } from '../text/analysed-memory.js';
import type { Cue, RecallOptions, RecallResult } from '../cue.js';
import { reachOfCue } from './cue-reach.js';
import type { Due } from '../due.js';
import { correctionOf, type Correction } from '../rows/superseded.js';
import { GuardedTable, type IndexOwner } from '../table/guarded-table.js';
import type { Memory } from '../memory.js';
import { MemoryTable } from '../table/memory-table.js';
import { countValues } from '../metadata.js';
import { termsPerStep } from '../text/memory-terms.js';
import { defaultRecallTuning } from '../options.js';
import { noTerms, PackedMemories } from './packed-memories.js';
import { recall } from '../recall.js';
import { idsWithoutVector, removeVectors } from '../vectors/table-vectors.js';
import { UnpackedMemories } from './unpacked-memories.js';
import type { SteppedReader, UnreadTexts } from '../backlog/unread-texts.js';
import { keyOfTerm, kindOf } from '../postings/vocabulary.js';

/** Up to these limits, reading all terms of a space takes about as long as the rest of a recall. */
export const smallSpace = { memoriesMax: 32, charactersMax: 8_192 } as const;

/**
 * The index of a space in a store, with the results of a `SpaceIndex`. A table takes over 20 KiB for ten short memories, so
 * a small space without vectors has none. Its memories are packed, and a recall puts them into a shared table, with only
 * the words that the cue can reach. A space that has outgrown this keeps its own table until it is empty.
 */
export class LazyIndex {
  readonly #unread: UnreadTexts;
  readonly #owner: IndexOwner | undefined;
  #held: PackedMemories | GuardedTable = new PackedMemories();
  /** Never empty, and only while it is packed. */
  #unpacked: UnpackedMemories | undefined;

  constructor(unread: UnreadTexts, owner?: IndexOwner, table?: MemoryTable) {
    this.#unread = unread;
    this.#owner = owner;
    if (table !== undefined) this.#held = new GuardedTable(table, owner);
  }

  /** Undefined while it is packed. */
  get table(): GuardedTable | undefined {
    return this.#held instanceof GuardedTable ? this.#held : undefined;
  }

  get size(): number {
    return this.#held.size + (this.#unpacked?.memories.length ?? 0);
  }

  /** What has its texts that wait. @internal */
  get reader(): SteppedReader | undefined {
    return this.#unpacked ?? this.table?.asApplied;
  }

  /** Whether the space has no table of its own. */
  get isPacked(): boolean {
    return this.table === undefined;
  }

  /** The estimated RAM of the table. Undefined while it is packed. */
  get tableBytes(): number | undefined {
    return this.table?.asApplied.bytes;
  }

  /** 0 while it is packed. */
  get terms(): number {
    return this.table?.asApplied.vocabulary.size ?? 0;
  }

  get dimension(): number | undefined {
    return this.table?.dimension;
  }

  get withoutVector(): number {
    return this.size - (this.table?.vectors ?? 0);
  }

  has(id: MemoryId): boolean {
    return this.#held.has(id) || this.#unpacked?.memories.some((memory) => memory.id === id) === true;
  }

  hasVector(id: MemoryId): boolean {
    return this.table?.hasVector(id) ?? false;
  }

  isSuperseded(id: MemoryId, due?: Due): boolean {
    return this.#complete().isSuperseded(id, due);
  }

  /** @yields as `GuardedTable.corrections` */
  *corrections(): Iterable<Correction> {
    yield* this.#held instanceof GuardedTable ? this.#held.corrections() : this.#held.unpacked([]);
    yield* this.#unpacked?.memories.map(correctionOf) ?? [];
  }

  countDue(due: Due): number {
    const held = this.#complete();
    return held instanceof GuardedTable ? held.forDue(due).lifetimes.countDue(due) : held.dueIds(due).length;
  }

  /** @yields the ids of the memories that are due. The index may change in between. */
  *dueIds(due: Due): Iterable<MemoryId> {
    const held = this.#complete();
    if (held instanceof PackedMemories) return yield* held.dueIds(due);
    let ordinal = held.forDue(due).lifetimes.nextDue(0, due);
    for (; ordinal >= 0; ordinal = held.asApplied.lifetimes.nextDue(ordinal + 1, due)) yield held.asApplied.id(ordinal);
  }

  idsWithoutVector(limit: number): MemoryId[] {
    const held = this.#complete();
    if (held instanceof GuardedTable) return idsWithoutVector(held.forReading(), limit);
    return inSharedTable(held.unpacked(held.terms(noTerms)), (table) => idsWithoutVector(table, limit));
  }

  /** The caller has checked the cue and the options. */
  recall(cue: Cue, options: RecallOptions): RecallResult {
    const held = this.#complete();
    if (held instanceof GuardedTable) {
      const table = held.forReading();
      if (!held.isReleased) table.readTexts();
      // A change that had waited may have cost the table.
      return held.isReleased ? noHits : recall(table, defaultRecallTuning, cue, options);
    }
    if (cue.tags?.some((tag) => !held.mayContain(keyOfTerm('tag', tag)))) return noHits;
    const reach = reachOfCue(cue.text ?? '');
    const terms = held.terms(reach);
    if (reach.needsWord && !terms.some((own) => own.some(([key]) => kindOf(key) === 'word'))) return noHits;
    return inSharedTable(held.unpacked(terms), (table) => recall(table, defaultRecallTuning, cue, options));
  }

  add(memory: Memory): void {
    const mayFit =
      memory.embedding === undefined &&
      memory.content.length < smallSpace.charactersMax &&
      countValues(memory.metadata) <= termsPerStep;
    if (!this.isPacked || !mayFit || this.size >= smallSpace.memoriesMax) return this.ownTable().add(memory);
    const unpacked = (this.#unpacked ??= new UnpackedMemories(this.#owner, () => this.#packNext()));
    unpacked.memories.push({
      ...memory,
      tags: [...memory.tags],
      ...(memory.metadata && { metadata: withOwnArrays(memory.metadata) }),
    });
    if (this.#unread.pace === undefined) this.#packNext();
    else this.#unread.pace.read(unpacked);
  }

  addVector(id: MemoryId, vector: Float32Array): boolean {
    return this.has(id) && this.ownTable().addVector(id, vector);
  }

  removeVectors(): void {
    if (this.#held instanceof GuardedTable) removeVectors(this.#held.forWriting());
  }

  remove(id: MemoryId, memory?: Memory): boolean {
    const held = this.#complete();
    if (held instanceof PackedMemories) return held.remove(id);
    const isRemoved = held.remove(id, memory);
    if (held.size > 0) return isRemoved;
    held.release();
    this.#held = new PackedMemories();
    return isRemoved;
  }

  /** Must be called after `clearWordCaches`. Returns how many characters it has rewritten. */
  renumber(): number {
    return this.#held instanceof PackedMemories ? this.#held.renumber() : 0;
  }

  /** Must be called before it is dropped. */
  release(): void {
    this.#endUnpacked();
    this.table?.release();
  }

  /** Unpacks it, if it is packed. */
  ownTable(): GuardedTable {
    if (this.#held instanceof GuardedTable) return this.#held;
    const table = new MemoryTable(this.#unread);
    table.owner = this.#owner;
    for (const memory of this.#held.unpacked()) table.addAnalysed(memory);
    for (const memory of this.#unpacked?.memories ?? []) table.add(memory);
    table.readTextsInTurns();
    this.#endUnpacked();
    return (this.#held = new GuardedTable(table, this.#owner));
  }

  /** What it holds, with all memories. */
  #complete(): PackedMemories | GuardedTable {
    while (this.#unpacked !== undefined) this.#packNext();
    return this.#held;
  }

  #packNext(): void {
    const held = this.#held as PackedMemories;
    const { memories } = this.#unpacked!;
    held.add(analysed(memories[0]!));
    memories.shift();
    if (memories.length === 0) this.#endUnpacked();
    if (held.characters > smallSpace.charactersMax) this.ownTable();
  }

  #endUnpacked(): void {
    const unpacked = this.#unpacked;
    if (unpacked === undefined) return;
    this.#unpacked = undefined;
    unpacked.memories.length = 0;
    this.#unread.pace?.done(unpacked);
  }
}

/** A copy of all that the index reads of it. */
function withOwnArrays(metadata: NonNullable<Memory['metadata']>): typeof metadata {
  const copy = { ...metadata };
  for (const [key, value] of Object.entries(copy)) if (Array.isArray(value)) copy[key] = value.slice();
  return copy;
}

const noHits: RecallResult = { hits: [], confidence: 0 };

/** Empty between two uses. Creating a table takes longer than the recall in it. */
let shared: MemoryTable | undefined;

function inSharedTable<Result>(memories: readonly AnalysedMemory[], read: (table: MemoryTable) => Result): Result {
  const table = shared ?? new MemoryTable();
  // A table that an error has left with memories is not used again.
  shared = undefined;
  for (const memory of memories) table.addAnalysed(memory);
  const result = read(table);
  for (const memory of memories) table.removeAnalysed(memory);
  shared = table;
  return result;
}
