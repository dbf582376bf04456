import { EngramError, type MemoryId, type SpaceId } from '@engram/kernel';
import { checkOptions, describeValue } from '@engram/kernel/internal/core';
import { isOutOfMemory, outOfMemory, type LongWork } from '@engram/kernel/internal/node';
import { internalOption } from '@engram/kernel/internal/options';
import type { Cue, RecallOptions, RecallResult } from '../../core/cue.js';
import { recordFilter } from '../../core/filters.js';
import type { Memory } from '../../core/memory.js';
import { readCue, rememberCue, type ReadCue } from '../../core/text/cue-terms.js';
import { hasRelatedTerms, loadRelatedTerms } from '../../core/text/related-terms.js';
import type { DueMemories } from '../due-memories.js';
import { shownRecord } from '../held-memories.js';
import { inTurns } from '../in-turns.js';
import { isVersion } from '../keyed/version-ids.js';
import type { PendingRecord } from '../database/overlay.js';
import { memoryRecord } from '../records/record-codec.js';
import { BestHits, type HitRecord } from './best-hits.js';
import type { PooledRecalls } from './pooled-recalls.js';
import type { StoreIndexes } from './recall-indexes.js';
import { recallSpaces, type Search } from './recall-spaces.js';
import type { ScoredMemories } from './scored-memories.js';
import { isPlaceholder, type SpaceState } from '../spaces/space-state.js';
import type { SpaceTable } from '../spaces/space-table.js';
import type { StoreHit, StoreRecall } from '../store-contract.js';

export interface RecallSource {
  readonly spaces: SpaceTable;
  readonly indexes: StoreIndexes;
  readonly pool: PooledRecalls;
  readonly scored: ScoredMemories;
  readonly due: Pick<DueMemories, 'of'>;
  readonly recallBytesMax: number;
  /** In virtual time, the turns of a recall must not depend on what the process has done before. */
  readonly isRealTime: boolean;
  /** The record of a memory that the index has. Undefined if damage has taken it away. */
  record(space: SpaceId, id: MemoryId): PendingRecord | undefined;
  /** Undefined for a damaged record. */
  decode(space: SpaceId, id: MemoryId, bytes: Uint8Array): Memory | undefined;
  /** @throws EngramError `shutting_down` */
  expectOpen(): void;
}

/** What the searches of one recall share. */
interface Recall {
  readonly options: RecallOptions;
  readonly inTime: () => boolean;
  readonly best: BestHits;
  /** A long cue that was read beforehand. */
  read?: ReadCue;
}

const recallOptionNames: Readonly<Record<keyof RecallOptions, unknown>> = {
  limit: true,
  minConfidence: true,
  explain: true,
  asOfMs: internalOption,
  due: internalOption,
};

/** A longer cue is read in turns of its own. */
const cueCharactersAtOnce = 4_096;

function searchFailed(error: unknown): never {
  throw !(error instanceof EngramError) && isOutOfMemory(error) ? outOfMemory('the recall', error) : error;
}

/**
 * The recalls of a store: at once, or on its threads. Invariant: the hits of a space and their memories are of one moment, that of
 * its search. So a write beside a recall costs it no hit and no second search.
 */
export class StoreRecalls {
  readonly #source: RecallSource;

  constructor(source: RecallSource) {
    this.#source = source;
  }

  atOnce(
    spaces: readonly SpaceId[],
    cue: Cue,
    options: RecallOptions = { limit: 10 },
    inTime: () => boolean = () => true,
  ): StoreRecall {
    checkOptions('recall', options, recallOptionNames);
    this.#source.expectOpen();
    if (!Array.isArray(spaces))
      throw new EngramError('invalid_argument', `recall takes a list of spaces, not ${describeValue(spaces)}`, {
        hint: "Write recall([parseSpaceId('travel')], …).",
      });
    const recall = this.#begin(options, inTime);
    const searches = this.#searches(new Set(spaces), cue, recall);
    let step = searches.next();
    while (step.done !== true) step = searches.next(step.value !== undefined && this.#searchNow(step.value, recall));
    return step.value;
  }

  async concurrently(
    spaces: Iterable<SpaceId>,
    cue: Cue,
    options: RecallOptions,
    inTime: () => boolean,
    pace?: Pick<LongWork, 'isDue' | 'step'>,
  ): Promise<StoreRecall> {
    checkOptions('recallConcurrently', options, recallOptionNames);
    const recall = this.#begin(options, inTime);
    const searches = this.#searches(spaces, cue, recall);
    let step = searches.next();
    if (pace !== undefined && step.done !== true && cue.text !== undefined) {
      if (this.#source.isRealTime && !hasRelatedTerms()) await inTurns(loadRelatedTerms(), pace);
      if (cue.text.length > cueCharactersAtOnce) recall.read = await inTurns(readCue(cue.text), pace);
    }
    while (step.done !== true) {
      const searching = step.value !== undefined && this.#search(step.value, recall);
      step = searches.next(searching instanceof Promise ? await searching : searching);
      // After a short cue, the response is not worth another turn.
      if ((step.done !== true || recall.read !== undefined) && pace?.isDue === true) await pace.step();
    }
    return step.value;
  }

  /**
   * Skips the hits that are forgotten by the time they are iterated. A key that was only put again is not forgotten.
   *
   * @yields the others
   */
  *unlessForgotten(hits: readonly StoreHit[]): Generator<StoreHit> {
    for (const hit of hits) {
      this.#source.expectOpen();
      const state = this.#source.spaces.get(hit.memory.space);
      const present = (isVersion(hit.id) && state?.keys?.shown(hit.id)) || hit.id;
      if (state?.index.has(present) === true) yield hit;
    }
  }

  #begin(options: RecallOptions, inTime: () => boolean): Recall {
    return { options, inTime, best: new BestHits(options.limit, this.#source.recallBytesMax) };
  }

  *#searches(spaces: Iterable<SpaceId>, cue: Cue, recall: Recall): Generator<Search | undefined, StoreRecall, boolean> {
    const unindexed: SpaceId[] = [];
    const missed = yield* recallSpaces(
      this.#source.indexes.onlyIndexed(spaces, unindexed),
      (space) => this.#source.spaces.get(space)?.index,
      cue,
      recall.options,
      recall.inTime,
    );
    return recall.best.result([...missed, ...unindexed]);
  }

  /** Returns whether the space was searched. */
  #search(search: Search, recall: Recall): boolean | Promise<boolean> {
    const { pool, spaces, indexes } = this.#source;
    const { space, index } = search;
    this.#source.expectOpen();
    const recovering = indexes.recovered(space, recall.inTime);
    if (recovering !== undefined) return recovering.then(() => this.#searchAgain(search, recall));
    const readTexts = (): void => spaces.get(space)?.readTexts();
    readTexts();
    const take = (found: RecallResult): boolean => {
      const state = spaces.get(space);
      // Meanwhile the space may have been deleted, or its index dropped or replaced.
      if (state?.index !== index) return false;
      this.#take(state, search.cue, found, recall);
      return true;
    };
    // The index may have been replaced during a pause.
    if (spaces.get(space)?.index !== index) return this.#searchAgain(search, recall);
    const searching = pool.recall(search, this.#optionsFor(space, recall), { inTime: recall.inTime, readTexts }, take);
    if (searching === undefined) return this.#searchHere(search, recall);
    return searching.then((isTaken) => {
      if (isTaken === true) return true;
      if (spaces.get(space)?.index !== index) return this.#searchAgain(search, recall);
      return recall.inTime() && this.#searchHere(search, recall);
    }, searchFailed);
  }

  /** With the index that the space has now. */
  #searchAgain(search: Search, recall: Recall): boolean | Promise<boolean> {
    const index = this.#source.spaces.get(search.space)?.index;
    return recall.inTime() && (index === undefined || this.#search({ ...search, index }, recall));
  }

  /** Waits for an index that is behind, instead of reading all its texts in this turn. */
  #searchHere(search: Search, recall: Recall): boolean | Promise<boolean> {
    const { spaces, indexes } = this.#source;
    const state = spaces.get(search.space);
    state?.index.table?.forReading();
    state?.readTexts();
    const behind = indexes.waitWhileBehind(search.space, recall.inTime);
    if (behind === undefined) return this.#searchNow(search, recall);
    return behind.then(() => {
      this.#source.expectOpen();
      return recall.inTime() && this.#searchNow(search, recall);
    });
  }

  #searchNow(search: Search, recall: Recall): boolean {
    const { space, cue } = search;
    const { spaces, indexes } = this.#source;
    if (recall.read !== undefined) rememberCue(recall.read);
    try {
      const state = spaces.get(space);
      indexes.recoverNow(space);
      const found = state?.index.recall(cue, this.#optionsFor(space, recall));
      // Checked afterwards, because the changes that a recall applies first can cost the index.
      if (state?.isRecovering === true) return this.#searchNow(search, recall);
      if (!indexes.has(space)) return false;
      if (state && found) this.#take(state, cue, found, recall);
      return true;
    } catch (error) {
      return searchFailed(error);
    }
  }

  #optionsFor(space: SpaceId, { options }: Recall): RecallOptions {
    const due = this.#source.due.of(space, options.asOfMs);
    return due === undefined ? options : { due, ...options };
  }

  /** Must be called before the index changes again. */
  #take(state: SpaceState, cue: Cue, { hits }: RecallResult, { best }: Recall): void {
    this.#source.expectOpen();
    const passes = (cue.metadata ?? cue.match) === undefined || hits.length === 0 ? undefined : recordFilter(cue);
    best.add(state.space, hits, (id) => ifPassing(this.#recordOf(state, id), passes));
    this.#source.scored.clear();
  }

  #recordOf(state: SpaceState, id: MemoryId): HitRecord | undefined {
    const source = this.#source;
    const { space } = state;
    // The store has removed it while a thread searched.
    const leaving = state.index.table?.leaving(id);
    if (leaving !== undefined) return isPlaceholder(leaving) ? undefined : copyOf(leaving);
    const shown = shownRecord(state, id);
    const scored = shown ? undefined : source.scored.take(space, id);
    if (scored) return { bytes: scored.recordBytes, decode: () => scored.memory };
    const record = shown ?? source.record(space, id);
    if (record?.kind !== 'memory') return undefined;
    return { bytes: record.bytes.byteLength, decode: () => source.decode(space, id, record.bytes) };
  }
}

/** The index knows the texts in packs only by their fingerprints, so the record decides whether a hit passes. */
function ifPassing(record: HitRecord | undefined, passes?: (memory: Memory) => boolean): HitRecord | undefined {
  if (record === undefined || passes === undefined) return record;
  const decode = (): Memory | undefined => {
    const memory = record.decode();
    return memory !== undefined && passes(memory) ? memory : undefined;
  };
  return { bytes: record.bytes, decode };
}

/** The index still needs the memory, and the caller may change what it gets. */
function copyOf(memory: Memory): HitRecord {
  const bytes = memoryRecord.encode(memory);
  return { bytes: bytes.byteLength, decode: () => memoryRecord.decode(bytes, memory) };
}
