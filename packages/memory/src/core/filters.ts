import type { Cue, MemoryFilter } from './cue.js';
import type { Due } from './due.js';
import type { FieldsInRange } from './match/field-magnitudes.js';
import { fractionsMark } from './match/fields.js';
import { meets, testsOf } from './match/match.js';
import type { Memory } from './memory.js';
import { fieldsOf } from './metadata.js';
import type { MemoryTable } from './table/memory-table.js';
import { OrdinalSet } from './ordinal-set.js';
import { holdsAny } from './postings/holders.js';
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
 * A memory passes if it has every tag and field of the cue, meets its `match`, its time is in `[afterMs, beforeMs)`, it is not due, and
 * none that is not due supersedes it. The narrowest condition supplies the members, and the others test only those. Valid until the next call.
 */
export function filterOf(table: MemoryTable, cue: Cue, mayBeDue?: Due): Filter {
  const { superseded, comparableFields, lifetimes } = table;
  const due = table.ifAnyDue(mayBeDue);
  const conditions = conditionsOf(table, cue);
  const source = enumerate(table, cue, conditions);
  const among = source && members;
  let test = timeFilter(table, cue);
  if (due !== undefined) test = both(test, (ordinal) => !lifetimes.isDue(ordinal, due));
  if (!superseded.areNone && cue.superseded !== true) {
    const countsAgain = (ordinal: number): boolean => due !== undefined && !table.isSuperseded(table.id(ordinal), due);
    test = both(test, (ordinal) => !superseded.has(ordinal) || countsAgain(ordinal));
  }
  for (const terms of conditions.wanted) if (terms !== source) test = both(holdsAny(table, terms, among), test);
  if (conditions.excluded.length > 0) {
    const isExcluded = holdsAny(table, conditions.excluded.flat(), among);
    test = both(test, (ordinal) => !isExcluded(ordinal));
  }
  for (const range of conditions.ranges) {
    if (range === source) continue;
    const includes =
      range.length === 1 ? range[0]!.includes : (term: number) => range.some((each) => each.includes(term));
    test = both(test, (ordinal) => comparableFields.some(ordinal, includes));
  }
  if (source === undefined) return test;
  if (test !== admitsAll) members.keep(test);
  return admitsMembers;
}

type Terms = readonly number[];
/** The fields that meet one range: single values, and perhaps packed fractions. */
type InRange = readonly FieldsInRange[];

/** What a cue asks of tags and fields, in the terms of one table. */
interface Conditions {
  /** A memory needs one term of each. */
  readonly wanted: Terms[];
  readonly excluded: Terms[];
  readonly ranges: InRange[];
}

function conditionsOf({ vocabulary }: MemoryTable, { tags = [], metadata, match }: Cue): Conditions {
  const termsOf = (kind: 'tag' | 'field', texts: readonly string[]): Terms =>
    texts.map((text) => vocabulary.find(kind, text)).filter((term) => term !== undefined);
  const conditions: Conditions = { wanted: [], excluded: [], ranges: [] };
  for (const tag of tags) conditions.wanted.push(termsOf('tag', [tag]));
  for (const field of fieldsOf(metadata)) conditions.wanted.push(termsOf('field', [field]));
  for (const test of match === undefined ? [] : testsOf(match)) {
    const ranges = test.kind === 'range' ? [test.range] : test.fractions;
    const mayBePacked = ranges.length > 0 && vocabulary.find('field', fractionsMark(test.key)) !== undefined;
    const packed = mayBePacked ? [vocabulary.magnitudes.withFractionsIn(test.key, ranges)] : [];
    if (test.kind === 'range') conditions.ranges.push([vocabulary.magnitudes.inRange(test.key, test.range), ...packed]);
    else
      (test.kind === 'any' ? conditions.wanted : conditions.excluded).push([
        ...termsOf('field', test.fields),
        ...allOf(packed),
      ]);
  }
  return conditions;
}

/** Makes members of the memories that meet one condition, and returns that one. Undefined if too many meet each. */
function enumerate(table: MemoryTable, cue: Cue, conditions: Conditions): Terms | InRange | 'time' | undefined {
  const isFew = (terms: Terms): boolean =>
    terms.length === 1
      ? table.postings.column(terms[0]!) === undefined
      : postingsOf(table, terms) <= metShare * table.size;
  const [fewest] = conditions.wanted.filter(isFew).sort((a, b) => postingsOf(table, a) - postingsOf(table, b));
  const count = (cue.afterMs ?? cue.beforeMs) === undefined ? Infinity : countInTime(table, cue);
  if (count <= narrowShare * table.size && (fewest === undefined || count < postingsOf(table, fewest))) {
    members.begin(table.ordinalsEnd, count);
    for (const ordinal of inTime(table, cue)) members.add(ordinal);
    return 'time';
  }
  if (fewest !== undefined) {
    enumerateHolders(table, fewest);
    return fewest;
  }
  // Last, because finding the terms of a range is a pass over the vocabulary.
  for (const range of conditions.ranges) {
    const terms = termsIn(table, range);
    if (terms === undefined) continue;
    enumerateHolders(table, terms);
    return range;
  }
  return undefined;
}

function enumerateHolders(table: MemoryTable, terms: Terms): void {
  members.begin(table.ordinalsEnd, postingsOf(table, terms));
  for (const term of terms) addMembers(table.postings.of(term));
}

function addMembers(postings: Uint32Array): void {
  for (let at = 0; at < postings.length; at++)
    if (!members.has(ordinalIn(postings[at]!))) members.add(ordinalIn(postings[at]!));
}

/** Undefined if too many memories have them. */
function termsIn({ postings, size }: MemoryTable, range: InRange): Terms | undefined {
  const terms: number[] = [];
  let total = 0;
  for (const { next } of range)
    for (let term = next(0); term >= 0; term = next(term + 1)) {
      if ((total += postings.count(term)) > metShare * size) return undefined;
      terms.push(term);
    }
  return terms;
}

function* allOf(range: InRange): Iterable<number> {
  for (const { next } of range) for (let term = next(0); term >= 0; term = next(term + 1)) yield term;
}

function postingsOf({ postings }: MemoryTable, terms: Terms): number {
  return terms.reduce((total, term) => total + postings.count(term), 0);
}

/** The same for a memory that is at hand, as in a list. */
export function passes(filter: MemoryFilter, memory: Memory): boolean {
  const { afterMs = -Infinity, beforeMs = Infinity, metadata, match } = filter;
  if (memory.whenMs < afterMs || memory.whenMs >= beforeMs) return false;
  if ((metadata ?? match) === undefined) return true;
  return fieldsFilter(filter)(fieldsOf(memory.metadata, Object.keys({ ...metadata, ...match })));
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
