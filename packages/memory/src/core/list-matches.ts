import type { MemoryId } from '@engram/kernel';
import type { Cue } from './cue.js';
import type { Due } from './due.js';
import { countInTime, fieldsFilter, filterOf, inTime, timeFilter, type Filter } from './filters.js';
import type { ListOrder, ListPlace } from './list-order.js';
import type { MemoryTable } from './table/memory-table.js';
import { TopK } from './ranking/ranking.js';

/**
 * The memories of a table that may pass the filters of a list. None that passes is missing, whether or not the table has read its
 * texts, and the reader checks each record. Valid until the table changes, or another filter is made.
 */
export class ListMatches {
  /** About how many memories an order by id has to compare. */
  readonly cost: number;
  readonly #table: MemoryTable;
  readonly #filter: Cue;
  readonly #indexed: Filter;
  /** Matches whose terms are not in the postings yet. */
  readonly #unread: ReadonlySet<number>;

  constructor(table: MemoryTable, filter: Cue, due?: Due) {
    const indexed = filterOf(table, { ...filter, superseded: true }, due);
    const unread = table.texts.waitingWith(filter.tags ?? [], fieldsFilter(filter));
    this.#table = table;
    this.#filter = filter;
    this.#indexed = indexed;
    this.#unread = new Set(unread.filter(timeFilter(table, filter)).filter((ordinal) => !indexed(ordinal)));
    this.cost = indexed.members?.ordinals.length ?? countInTime(table, filter);
  }

  has(id: MemoryId): boolean {
    const ordinal = this.#table.ordinalOf(id);
    return ordinal !== undefined && this.#admits(ordinal);
  }

  /** The matches behind a place. @param wanted How many the reader expects to take. */
  *inOrder(order: ListOrder, after: ListPlace | undefined, wanted: number): Iterable<ListPlace> {
    const table = this.#table;
    // A walk along the timeline meets a match every `size / cost` steps.
    const isDense = this.#indexed.members === undefined || this.cost ** 2 > wanted * table.size;
    const ordinals = order !== 'id' && isDense ? this.#walk(order, after) : this.#sorted(order, after, wanted);
    for (const ordinal of ordinals) yield this.#placeOf(ordinal);
  }

  *#walk(order: 'oldest' | 'newest', after: ListPlace | undefined): Iterable<number> {
    const table = this.#table;
    const { timeline } = table;
    const { afterMs = -Infinity, beforeMs = Infinity } = this.#filter;
    const follows = this.#follows(order, after);
    const ordinals =
      order === 'oldest'
        ? timeline.forwardFrom(timeline.firstWhere((at) => table.whenMs(at) >= afterMs && follows(at)))
        : timeline.backwardFrom(timeline.firstWhere((at) => table.whenMs(at) >= beforeMs || !follows(at)));
    for (const ordinal of ordinals) {
      if (table.whenMs(ordinal) < afterMs || table.whenMs(ordinal) >= beforeMs) return;
      if (this.#admits(ordinal)) yield ordinal;
    }
  }

  *#sorted(order: ListOrder, after: ListPlace | undefined, wanted: number): Iterable<number> {
    const table = this.#table;
    const follows = this.#follows(order, after);
    const first = new TopK(wanted, (a, b) =>
      order === 'id' ? table.compareIds(a, b) < 0 : table.compareTimes(a, b) < 0 === (order === 'oldest'),
    );
    // The postings keep a removed memory until its text is read.
    const offer = (ordinal: number): void => void (table.isInUse(ordinal) && follows(ordinal) && first.offer(ordinal));
    const { members } = this.#indexed;
    if (members !== undefined) members.ordinals.forEach(offer);
    else for (const ordinal of inTime(table, this.#filter)) if (this.#indexed(ordinal)) offer(ordinal);
    this.#unread.forEach(offer);
    yield* first.inOrder();
    if (first.worstOfFull !== undefined) yield* this.#sorted(order, this.#placeOf(first.worstOfFull), 4 * wanted);
  }

  #follows(order: ListOrder, place: ListPlace | undefined): (ordinal: number) => boolean {
    if (place === undefined) return () => true;
    const table = this.#table;
    const byId = table.comparingIdsTo(place.id);
    if (order === 'id') return (ordinal) => byId(ordinal) > 0;
    const direction = order === 'oldest' ? 1 : -1;
    return (ordinal) => direction * (table.whenMs(ordinal) - place.whenMs || byId(ordinal)) > 0;
  }

  #admits(ordinal: number): boolean {
    return this.#indexed(ordinal) || (this.#unread.size > 0 && this.#unread.has(ordinal));
  }

  #placeOf(ordinal: number): ListPlace {
    return { id: this.#table.id(ordinal), whenMs: this.#table.whenMs(ordinal) };
  }
}
