import type { Cue, MemoryFilter } from './cue.js';
import type { Due } from './due.js';
import type { FieldsInRange } from './match/field-magnitudes.js';
import { soughtFields } from './match/fields.js';
import { fieldsTest, testsOf, valueTest, type FieldTest } from './match/match.js';
import { markFor, marksFor, searchesFor } from './match/packs.js';
import type { Memory } from './memory.js';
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

/** Packs that may have a value are read at once, up to this share of the memories. More are read as their memories are tested. */
const candidateShare = 1 / 4;

/** All filters share it. */
const members = new OrdinalSet();
const admitsMembers: Filter = Object.assign((ordinal: number) => members.has(ordinal), { members });

/**
 * A memory passes if it has every tag and field of the cue, meets its `match`, its time is in `[afterMs, beforeMs)`, it is not due, and
 * none that is not due supersedes it. The narrowest condition supplies the members, and the others test only those. Valid until the next call.
 */
export function filterOf(table: MemoryTable, cue: Cue, mayBeDue?: Due): Filter {
  const { superseded, lifetimes } = table;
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
  for (const condition of conditions.wanted) {
    if (condition === source) continue;
    const meets = testOf(table, condition, among);
    test = isOfTerms(condition) ? both(meets, test) : both(test, meets);
  }
  for (const condition of conditions.excluded) {
    const isExcluded = testOf(table, condition, among);
    test = both(test, (ordinal) => !isExcluded(ordinal));
  }
  if (source === undefined) return test;
  if (test !== admitsAll) members.keep(test);
  return admitsMembers;
}

type Terms = readonly number[];

/** The packs in which a condition may be met. */
interface Packs {
  /** Only memories with one of these terms have such packs. */
  readonly marks: Terms;
  readonly isMetBy: Filter;
}

/** A memory meets it with one of the terms, a field in the range, or a value in a pack. */
interface Condition {
  readonly terms: Terms;
  readonly range?: FieldsInRange;
  readonly packs?: Packs;
}

/** What a cue asks of tags and fields, in the terms of one table. */
interface Conditions {
  readonly wanted: Condition[];
  readonly excluded: Condition[];
}

function conditionsOf(table: MemoryTable, { tags = [], metadata, match }: Cue): Conditions {
  const conditions: Conditions = { wanted: [], excluded: [] };
  for (const tag of tags) conditions.wanted.push({ terms: termsOf(table, 'tag', [tag]) });
  for (const test of (metadata ?? match) === undefined ? [] : testsOf(metadata, match))
    (test.kind === 'none' ? conditions.excluded : conditions.wanted).push(conditionOf(table, test));
  return conditions;
}

function conditionOf(table: MemoryTable, test: FieldTest): Condition {
  const { vocabulary, textIndex } = table;
  const unpacked: Condition =
    test.kind === 'range'
      ? { terms: [], range: vocabulary.magnitudes.inRange(test.key, test.range) }
      : { terms: termsOf(table, 'field', soughtFields(test)) };
  const marks = termsOf(table, 'field', marksFor(test));
  if (marks.length === 0) return unpacked;
  const searches = searchesFor(test).filter((search) => vocabulary.find('field', markFor(search)) !== undefined);
  const isSought = vocabulary.magnitudes.packTest(searches);
  const hashes = searches.flatMap((search) => search.hashes);
  const few = test.kind === 'range' ? undefined : textIndex.signatures.candidates(hashes, candidateShare * table.size);
  if (few === undefined)
    return { ...unpacked, packs: { marks, isMetBy: (ordinal) => textIndex.packs.some(ordinal, isSought) } };
  const found = few.filter(({ term, only }) => isSought(term, only));
  return { terms: unpacked.terms.concat(found.map(({ term }) => term)) };
}

function termsOf({ vocabulary }: MemoryTable, kind: 'tag' | 'field', texts: readonly string[]): Terms {
  return texts.map((text) => vocabulary.find(kind, text)).filter((term) => term !== undefined);
}

/** Whether the postings of its terms name all memories that meet it. */
function isOfTerms({ range, packs }: Condition): boolean {
  return range === undefined && packs === undefined;
}

/** @param among The only memories that will be tested. */
function testOf(table: MemoryTable, { terms, range, packs }: Condition, among: OrdinalSet | undefined): Filter {
  const { comparableFields } = table;
  const unpacked: Filter =
    range === undefined ? holdsAny(table, terms, among) : (ordinal) => comparableFields.some(ordinal, range.includes);
  return packs === undefined ? unpacked : (ordinal) => unpacked(ordinal) || packs.isMetBy(ordinal);
}

/** Makes members of the memories that meet one condition, and returns that one. Undefined if too many meet each. */
function enumerate(table: MemoryTable, cue: Cue, { wanted }: Conditions): Condition | 'time' | undefined {
  const isFew = ({ terms }: Condition): boolean =>
    terms.length === 1
      ? table.postings.column(terms[0]!) === undefined
      : postingsOf(table, terms) <= metShare * table.size;
  const candidates = wanted.filter(isOfTerms).filter(isFew);
  const [fewest] = candidates.sort((a, b) => postingsOf(table, a.terms) - postingsOf(table, b.terms));
  const count = (cue.afterMs ?? cue.beforeMs) === undefined ? Infinity : countInTime(table, cue);
  if (count <= narrowShare * table.size && (fewest === undefined || count < postingsOf(table, fewest.terms))) {
    members.begin(table.ordinalsEnd, count);
    for (const ordinal of inTime(table, cue)) members.add(ordinal);
    return 'time';
  }
  if (fewest !== undefined) {
    enumerateHolders(table, fewest.terms);
    return fewest;
  }
  // Last, because a range takes a pass over the vocabulary, and packs take one over their memories.
  return wanted.find((condition) => !isOfTerms(condition) && enumerateIfFew(table, condition));
}

/** Returns false if too many memories meet the condition. */
function enumerateIfFew(table: MemoryTable, condition: Condition): boolean {
  const { range, packs } = condition;
  const terms = range === undefined ? condition.terms : termsIn(table, range);
  if (terms === undefined) return false;
  const room = metShare * table.size - postingsOf(table, terms);
  if (room < 0) return false;
  const packed = packs === undefined ? [] : meetingInPacks(table, packs, room);
  if (packed === undefined) return false;
  enumerateHolders(table, terms, packed);
  return true;
}

/** Undefined if there are more than `countMax`. A memory may be named twice. */
function meetingInPacks({ postings }: MemoryTable, { marks, isMetBy }: Packs, countMax: number): number[] | undefined {
  const ordinals: number[] = [];
  for (const mark of marks) {
    const holders = postings.of(mark);
    for (let at = 0; at < holders.length && ordinals.length <= countMax; at++)
      if (isMetBy(ordinalIn(holders[at]!))) ordinals.push(ordinalIn(holders[at]!));
  }
  return ordinals.length <= countMax ? ordinals : undefined;
}

function enumerateHolders(table: MemoryTable, terms: Terms, others: readonly number[] = []): void {
  members.begin(table.ordinalsEnd, postingsOf(table, terms) + others.length);
  for (const term of terms) addMembers(table.postings.of(term));
  for (const ordinal of others) if (!members.has(ordinal)) members.add(ordinal);
}

function addMembers(postings: Uint32Array): void {
  for (let at = 0; at < postings.length; at++)
    if (!members.has(ordinalIn(postings[at]!))) members.add(ordinalIn(postings[at]!));
}

/** Undefined if too many memories have them. */
function termsIn({ postings, size }: MemoryTable, { next }: FieldsInRange): Terms | undefined {
  const terms: number[] = [];
  let total = 0;
  for (let term = next(0); term >= 0; term = next(term + 1)) {
    total += postings.count(term);
    if (total > metShare * size) return undefined;
    terms.push(term);
  }
  return terms;
}

function postingsOf({ postings }: MemoryTable, terms: Terms): number {
  return terms.reduce((total, term) => total + postings.count(term), 0);
}

/** The same for memories that are at hand, as in a list. */
export function recordFilter(filter: MemoryFilter): (memory: Memory) => boolean {
  const { afterMs = -Infinity, beforeMs = Infinity } = filter;
  const tests = testsOf(filter.metadata, filter.match).map((test) => ({ key: test.key, meets: valueTest(test) }));
  return ({ whenMs, metadata }) =>
    whenMs >= afterMs && whenMs < beforeMs && tests.every(({ key, meets }) => meets(metadata?.[key]));
}

/** For a single memory. */
export function passes(filter: MemoryFilter, memory: Memory): boolean {
  return recordFilter(filter)(memory);
}

/** Whether the fields of a memory pass `metadata` and `match`. */
export function fieldsFilter({ metadata, match }: MemoryFilter): (fields: readonly string[]) => boolean {
  const tests = testsOf(metadata, match).map(fieldsTest);
  return (fields) => tests.every((meets) => meets(fields));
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
