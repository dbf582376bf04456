import type { Cue, MemoryFilter } from './cue.js';
import type { Memory } from './memory.js';
import { fieldsOf } from './metadata.js';
import type { MemoryTable } from './memory-table.js';
import { ordinalIn } from './postings/postings.js';

export type Filter = (ordinal: number) => boolean;

/** The filter of a cue that has none. */
export const admitsAll: Filter = () => true;

/** A memory passes if it has every tag and field of the cue, its time is in `[afterMs, beforeMs)`, and none supersedes it. */
export function filterOf(table: MemoryTable, cue: Cue): Filter {
  const { superseded } = table;
  const isCurrent: Filter =
    superseded.areNone || cue.superseded === true ? admitsAll : (ordinal) => !superseded.has(ordinal);
  return both(both(termsFilter(table, cue), timeFilter(table, cue)), isCurrent);
}

/** The same for a memory that is at hand, as in a list. */
export function passes({ afterMs = -Infinity, beforeMs = Infinity, metadata }: MemoryFilter, memory: Memory): boolean {
  if (memory.whenMs < afterMs || memory.whenMs >= beforeMs) return false;
  const fields = metadata === undefined ? [] : fieldsOf(memory.metadata);
  return fieldsOf(metadata).every((field) => fields.includes(field));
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

function termsFilter(table: MemoryTable, cue: Cue): Filter {
  const terms = requiredTerms(table, cue);
  if (terms.length === 0) return admitsAll;
  const carried = new Uint8Array(table.ordinalsEnd);
  for (const term of terms) for (const posting of table.postings.of(term)) carried[ordinalIn(posting)]!++;
  return (ordinal) => carried[ordinal] === terms.length;
}

function timeFilter(table: MemoryTable, { afterMs = -Infinity, beforeMs = Infinity }: Cue): Filter {
  if (afterMs === -Infinity && beforeMs === Infinity) return admitsAll;
  return (ordinal) => table.whenMs(ordinal) >= afterMs && table.whenMs(ordinal) < beforeMs;
}

/**
 * The postings of the tag or field that the fewest memories have: all hits are among them. Undefined if the cue asks for
 * none, or if even this one is common.
 */
export function rarestTermOf(table: MemoryTable, cue: Cue): Uint32Array | undefined {
  const terms = requiredTerms(table, cue);
  if (terms.length === 0) return undefined;
  if (terms.includes(undefined)) return table.postings.of(undefined);
  const holders = (term: number | undefined): number => table.postings.count(term!);
  const rarest = terms.reduce((a, b) => (holders(b) < holders(a) ? b : a))!;
  return table.postings.column(rarest) === undefined ? table.postings.of(rarest) : undefined;
}
