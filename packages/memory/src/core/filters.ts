import type { Cue, MemoryFilter } from './cue.js';
import { holdersOf } from './match/holders.js';
import { meets, testsOf } from './match/match.js';
import type { Memory } from './memory.js';
import { fieldsOf } from './metadata.js';
import type { MemoryTable } from './memory-table.js';
import { OrdinalSet } from './ordinal-set.js';
import { ordinalIn } from './postings/postings.js';

/** Whether a memory passes. */
export interface Filter {
  (ordinal: number): boolean;
  /** All memories that pass, if the index can name them without visiting the others. */
  readonly members?: OrdinalSet;
}

/** The filter of a cue that has none. */
export const admitsAll: Filter = () => true;

/** A range of time with at most this share of the memories is enumerated. */
const narrowShare = 1 / 64;

/** So are the memories that meet a condition of `match`, up to this share. */
const metShare = 1 / 8;

/** All filters share it. */
const members = new OrdinalSet();
const admitsMembers: Filter = Object.assign((ordinal: number) => members.has(ordinal), { members });

/**
 * A memory passes if it has every tag and field of the cue, meets its `match`, its time is in `[afterMs, beforeMs)`, and none supersedes it.
 * A posting list, a condition or a narrow range of time supplies the members, and the other conditions test them. Valid until the next call.
 */
export function filterOf(table: MemoryTable, cue: Cue): Filter {
  const { superseded, postings } = table;
  const isCurrent: Filter =
    superseded.areNone || cue.superseded === true ? admitsAll : (ordinal) => !superseded.has(ordinal);
  const isInTime = timeFilter(table, cue);
  let test = both(isInTime, isCurrent);
  let fewest: Uint32Array | undefined;
  for (const part of cue.match === undefined ? [] : testsOf(cue.match)) {
    const holders = holdersOf(table, part);
    const isWanted = part.kind !== 'none';
    test = both((ordinal) => holders.has(ordinal) === isWanted, test);
    if (isWanted && holders.ordinals.length <= (fewest?.length ?? metShare * table.size)) fewest = holders.ordinals;
  }
  const lists: number[] = [];
  for (const term of requiredTerms(table, cue)) {
    if (term === undefined || postings.count(term) === 0) return membersOf(table, postings.of(undefined), test);
    const column = postings.column(term);
    if (column === undefined) lists.push(term);
    else test = both((ordinal) => column.count(ordinal) !== 0, test);
  }
  if (lists.length > 0) {
    const [rarest, ...others] = lists.sort((a, b) => postings.count(a) - postings.count(b));
    membersOf(table, postings.of(rarest), test);
    for (const term of others) membersOf(table, postings.among(term, members), admitsAll);
    return admitsMembers;
  }
  const count = isInTime === admitsAll ? Infinity : countInTime(table, cue);
  if (fewest === undefined && count > narrowShare * table.size) return test;
  members.begin(table.ordinalsEnd, fewest?.length ?? count);
  for (const ordinal of fewest ?? inTime(table, cue)) if (test(ordinal)) members.add(ordinal);
  return admitsMembers;
}

function membersOf(table: MemoryTable, postings: Uint32Array, test: Filter): Filter {
  members.begin(table.ordinalsEnd, postings.length);
  for (let at = 0; at < postings.length; at++) {
    const ordinal = ordinalIn(postings[at]!);
    if (test === admitsAll || test(ordinal)) members.add(ordinal);
  }
  return admitsMembers;
}

/** The same for a memory that is at hand, as in a list. */
export function passes(filter: MemoryFilter, memory: Memory): boolean {
  const { afterMs = -Infinity, beforeMs = Infinity, metadata, match } = filter;
  if (memory.whenMs < afterMs || memory.whenMs >= beforeMs) return false;
  return (metadata ?? match) === undefined || fieldsFilter(filter)(fieldsOf(memory.metadata));
}

/** Whether the fields of a memory pass `metadata` and `match`. */
export function fieldsFilter({ metadata, match }: MemoryFilter): (fields: readonly string[]) => boolean {
  const [required, tests] = [fieldsOf(metadata), testsOf(match)];
  return (fields) => required.every((field) => fields.includes(field)) && tests.every((test) => meets(test, fields));
}

function both(a: Filter, b: Filter): Filter {
  if (a === admitsAll || b === admitsAll) return a === admitsAll ? b : a;
  return (ordinal) => a(ordinal) && b(ordinal);
}

/** The numbers of the tags and fields that a cue asks for. Undefined for one that no memory has. */
function requiredTerms({ vocabulary }: MemoryTable, { tags = [], metadata }: Cue): readonly (number | undefined)[] {
  return [
    ...[...new Set(tags)].map((tag) => vocabulary.find('tag', tag)),
    ...fieldsOf(metadata).map((field) => vocabulary.find('field', field)),
  ];
}

export function timeFilter(table: MemoryTable, { afterMs = -Infinity, beforeMs = Infinity }: Cue): Filter {
  if (afterMs === -Infinity && beforeMs === Infinity) return admitsAll;
  return (ordinal) => table.whenMs(ordinal) >= afterMs && table.whenMs(ordinal) < beforeMs;
}

/** The memories in a range of time, the earliest first. */
export function* inTime(
  table: MemoryTable,
  { afterMs = -Infinity, beforeMs = Infinity }: MemoryFilter,
): Iterable<number> {
  const { timeline } = table;
  for (const ordinal of timeline.forwardFrom(timeline.firstWhere((at) => table.whenMs(at) >= afterMs))) {
    if (table.whenMs(ordinal) >= beforeMs) return;
    yield ordinal;
  }
}

export function countInTime(table: MemoryTable, { afterMs = -Infinity, beforeMs = Infinity }: MemoryFilter): number {
  const { timeline } = table;
  const placeOf = (ms: number) => timeline.firstWhere((ordinal) => table.whenMs(ordinal) >= ms);
  return timeline.countBetween(placeOf(afterMs), placeOf(beforeMs));
}
