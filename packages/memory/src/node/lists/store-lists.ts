import { EngramError, type MemoryId, type SpaceId } from '@engram/kernel';
import { isMemoryId } from '@engram/kernel/internal/core';
import { isOutOfMemory } from '@engram/kernel/internal/node';
import { checkListFilter, hasOtherParts, type Cue } from '../../core/cue.js';
import { hasEnded, lifetimeOf, type Due } from '../../core/due.js';
import { recordFilter } from '../../core/filters.js';
import type { Memory } from '../../core/memory.js';
import { allSupersededBy } from '../../core/metadata.js';
import { ListMatches } from '../../core/list-matches.js';
import { checkListOrder, cursorAt, placeInTime, type ListOrder, type ListPlace } from '../../core/list-order.js';
import type { MemoryTable } from '../../core/table/memory-table.js';
import type { PendingRecord } from '../database/overlay.js';
import { shownRecord } from '../held-memories.js';
import type { DueMemories } from '../due-memories.js';
import type { KeyGuard } from '../keys/key-guard.js';
import type { DamagedMemories } from '../records/damaged-memories.js';
import type { SpaceState } from '../spaces/space-state.js';
import type { SpaceTable } from '../spaces/space-table.js';
import type { ListOptions, ListPage } from '../store-contract.js';
import { memoryDamaged } from '../store-errors.js';
import type { ResolvedStoreOptions } from '../store-options.js';
import { allAsStoredUntil } from './pages.js';

export interface StoreListsParts {
  readonly spaces: Pick<SpaceTable, 'get'>;
  readonly damaged: Pick<DamagedMemories, 'damaged' | 'decode'>;
  readonly keys: Pick<KeyGuard, 'expectOrder'>;
  readonly due: Pick<DueMemories, 'of'>;
  readonly options: Pick<ResolvedStoreOptions, 'listScanMax' | 'listBytesMax'>;
  /** The memories that readers see, in the order of their ids. */
  recordsOf(
    space: SpaceId,
    after: MemoryId | undefined,
  ): Iterable<{ readonly id: MemoryId; readonly bytes: Uint8Array }>;
  /** Notes it as damage if the index has the id, and there is no record. */
  record(space: SpaceId, id: MemoryId): PendingRecord | undefined;
  expectOpen(): void;
}

/** What the index can tell of the memories on a page. */
interface Sought {
  readonly cue: Cue;
  readonly due: Due | undefined;
}

/** A memory that may belong on a page. */
interface Candidate {
  readonly id: MemoryId;
  /** Only in an order by time. */
  readonly whenMs?: number;
  /** Its record, if that was read already. */
  readonly bytes?: Uint8Array;
}

/** Reading the next record takes about as long as comparing this many ids in the index. */
const comparisonsPerRecord = 32;
/** Without an index, each page of a list by time reads the whole space in one turn. */
const sortedWithoutIndex = { memoriesMax: 10_000, bytesMax: 32 * 2 ** 20 } as const;

/**
 * Finds memories by filter, time or age. The index says which records to read, and each record decides whether it matches.
 * Erasure and expiry rely on complete results, so the records are scanned whenever the index may lack a memory.
 */
export class StoreLists {
  readonly #parts: StoreListsParts;

  constructor(parts: StoreListsParts) {
    this.#parts = parts;
  }

  list(space: SpaceId, { tag, limit, after, order = 'id', skipsDamaged, asOfMs, ...filter }: ListOptions): ListPage {
    const { spaces, keys, options } = this.#parts;
    this.#parts.expectOpen();
    checkListFilter(tag, filter);
    checkListOrder(order, after);
    const state = spaces.get(space);
    if (state === undefined) return { memories: [] };
    const due = this.#parts.due.of(space, asOfMs);
    const sought = { cue: { ...filter, tags: tag === undefined ? [] : [tag] }, due };
    const passes = recordFilter(filter);
    const isListed = (memory: Memory): boolean =>
      (tag === undefined || memory.tags.includes(tag)) &&
      passes(memory) &&
      (due === undefined || !hasEnded(lifetimeOf(memory), due));
    // One more tells whether there is a next page.
    const wanted = 1 + (limit >= 1 && limit < options.listScanMax ? limit : options.listScanMax);
    const candidates =
      order === 'id' ? this.#byId(state, sought, after, wanted) : this.#byTime(state, sought, order, after, wanted);
    const memories: Memory[] = [];
    let [looked, bytesRead] = [0, 0];
    let last: Candidate | undefined;
    let next: MemoryId | undefined;
    // The page is read to its end all the same, so that all of its damage is repaired at once.
    let damaged: MemoryId | undefined;
    for (const candidate of candidates) {
      if (memories.length === limit || looked === options.listScanMax || bytesRead >= options.listBytesMax) {
        next = last && cursorAt({ whenMs: 0, ...last }, order);
        break;
      }
      const { id, bytes = this.#bytesOf(state, id) } = candidate;
      const memory = bytes && this.#parts.damaged.decode(space, id, bytes);
      if (memory === undefined) damaged ??= id;
      else if (isListed(memory)) memories.push(memory);
      bytesRead += bytes?.byteLength ?? 0;
      last = candidate;
      looked++;
    }
    if (skipsDamaged !== true) {
      keys.expectOrder([space]);
      // A memory whose time is unknown may belong on any page.
      if (order !== 'id') damaged ??= this.#unknownTo(state);
      if (damaged !== undefined) throw memoryDamaged(space, damaged);
    }
    const superseded = memories.map(({ id }) => id).filter((id) => this.#isSuperseded(state, id, due));
    return { memories, ...(superseded.length > 0 && { superseded }), ...(next !== undefined && { next }) };
  }

  /** As in `MemoryStore`. */
  *storedUntil(space: SpaceId, untilMs: number, limit: number): Generator<readonly Memory[], number> {
    const { spaces, damaged, options } = this.#parts;
    const first = spaces.get(space)?.index.table;
    for (let from = 0, earliestMs = Infinity; ;) {
      this.#parts.expectOpen();
      const state = spaces.get(space);
      // Another table has other ordinals.
      const table = state !== undefined && state.index.table === first ? tableOf(state) : undefined;
      if (table === undefined) return yield* allAsStoredUntil(this, space, limit);
      const { ordinals, laterMs } = table.lifetimes.ages.until(untilMs, from, limit);
      earliestMs = Math.min(earliestMs, laterMs);
      if (ordinals.length === 0) return earliestMs;
      const page: Memory[] = [];
      for (let at = 0, bytesRead = 0; at < ordinals.length && bytesRead < options.listBytesMax; at++) {
        const id = table.id(ordinals[at]!);
        const bytes = this.#bytesOf(state!, id);
        const memory = bytes && damaged.decode(space, id, bytes);
        if (memory !== undefined) page.push(memory);
        bytesRead += bytes?.byteLength ?? 0;
        from = ordinals[at]! + 1;
      }
      yield page;
    }
  }

  #byId(state: SpaceState, sought: Sought, after: MemoryId | undefined, wanted: number): Iterable<Candidate> {
    const isNarrowed = hasOtherParts(sought.cue) || state.index.table?.asApplied.ifAnyDue(sought.due) !== undefined;
    const suitsIndex = isNarrowed && (after === undefined || isMemoryId(after));
    const matches = suitsIndex && this.#unknownTo(state) === undefined ? matchesOf(state, sought) : undefined;
    return matches ? this.#matchesById(state.space, matches, after, wanted) : this.#parts.recordsOf(state.space, after);
  }

  /** The index has no order by id. Where many memories match, the next records often fill a page sooner than sorting them all. */
  *#matchesById(
    space: SpaceId,
    matches: ListMatches,
    after: MemoryId | undefined,
    wanted: number,
  ): Iterable<Candidate> {
    let [last, recordsLeft, bytesLeft] = [
      after,
      matches.cost / comparisonsPerRecord,
      4 * this.#parts.options.listBytesMax,
    ];
    for (const record of recordsLeft > wanted ? this.#parts.recordsOf(space, after) : []) {
      if (matches.has(record.id)) yield record;
      last = record.id;
      if (--recordsLeft <= 0 || (bytesLeft -= record.bytes.byteLength) <= 0) break;
    }
    yield* matches.inOrder('id', last && { id: last, whenMs: 0 }, wanted);
  }

  #byTime(
    state: SpaceState,
    sought: Sought,
    order: ListOrder,
    cursor: string | undefined,
    wanted: number,
  ): Iterable<Candidate> {
    const after = cursor === undefined ? undefined : placeInTime(cursor);
    const matches = matchesOf(state, sought);
    if (matches !== undefined) return matches.inOrder(order, after, wanted);
    const { space, memories, bytes } = state;
    if (memories > sortedWithoutIndex.memoriesMax || bytes > sortedWithoutIndex.bytesMax) throw noOrderByTime(state);
    const compare = (a: ListPlace, b: ListPlace): number =>
      (order === 'oldest' ? 1 : -1) * (a.whenMs - b.whenMs || Number(a.id > b.id) - Number(a.id < b.id));
    const places: ListPlace[] = [];
    for (const { id, bytes: record } of this.#parts.recordsOf(space, undefined)) {
      const memory = this.#parts.damaged.decode(space, id, record);
      if (memory && (after === undefined || compare(memory, after) > 0)) places.push({ id, whenMs: memory.whenMs });
    }
    return places.sort(compare);
  }

  #isSuperseded(state: SpaceState, id: MemoryId, due: Due | undefined): boolean {
    // Asking the index may cost it.
    const isMarked = state.isIndexed && state.index.isSuperseded(id, due);
    if (state.keptCorrections === undefined) return isMarked;
    return state.keptCorrections.of(id).some((newerId) => {
      const bytes = this.#bytesOf(state, newerId);
      const newer = bytes && this.#parts.damaged.decode(state.space, newerId, bytes);
      if (newer === undefined || !allSupersededBy(newer).includes(id)) return false;
      return due === undefined || !hasEnded(lifetimeOf(newer), due);
    });
  }

  /** A memory that was damaged before a table could learn its time and its terms. */
  #unknownTo(state: SpaceState): MemoryId | undefined {
    const table = state.isIndexed ? state.index.table : undefined;
    for (const { id } of this.#parts.damaged.damaged(state.space))
      if (isMemoryId(id) && table?.has(id) !== true) return id;
    return state.anyPlaceholder;
  }

  #bytesOf(state: SpaceState, id: MemoryId): Uint8Array | undefined {
    const record = shownRecord(state, id) ?? this.#parts.record(state.space, id);
    return record?.kind === 'memory' ? record.bytes : undefined;
  }
}

/** Undefined for a space that is too small for a table, or whose index is not complete. */
function tableOf(state: SpaceState): MemoryTable | undefined {
  // A change that had waited may cost the index.
  const table = state.index.table?.forReading();
  return state.isIndexed ? table : undefined;
}

/** Also undefined if there is no RAM for them: a node must still forget then. */
function matchesOf(state: SpaceState, { cue, due }: Sought): ListMatches | undefined {
  const table = tableOf(state);
  const { tags = [], metadata, match } = cue;
  if (tags.length > 0 || (metadata ?? match) !== undefined) table?.pauseTexts();
  try {
    return table && state.isIndexed ? new ListMatches(table, cue, due) : undefined;
  } catch (error) {
    if (isOutOfMemory(error)) return undefined;
    throw error;
  }
}

function noOrderByTime({ space, isRecovering }: SpaceState): EngramError {
  if (isRecovering)
    return new EngramError('not_ready', `Space ${space} cannot be listed by time while its index is built again.`, {
      hint: 'Try again in a few seconds, or list it by id, which needs no index.',
      details: { space },
    });
  return new EngramError(
    'capacity_exhausted',
    `Space ${space} cannot be listed by time on this node: its index does not fit into the RAM.`,
    { hint: 'List it by id, which needs no index.', details: { space, resource: 'ram' } },
  );
}
