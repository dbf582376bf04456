import { atOnce, type Steps } from '../steps.js';
import { relatedTable } from './related-table.js';

/**
 * Visits the index terms of related words: "puppi" for "dog". `closeness` is from 2/9, for words of one topic, to 1, for words that
 * can replace each other. The relation is symmetric.
 */
export function eachRelated(term: string, visit: (other: string, closeness: number) => void): void {
  const { terms, numbers, starts, relations } = (table ??= atOnce(readTable()));
  const number = numbers.get(term);
  if (number === undefined) return;
  for (let at = starts[number]!; at < starts[number + 1]!; at++) {
    visit(terms[relations[at]! >> gradeBits]!, ((relations[at]! & gradeMask) + 2) / 9);
  }
}

/** Whether the term is that of a common English word. */
export function isEnglish(term: string): boolean {
  return (table ??= atOnce(readTable())).numbers.has(term);
}

/**
 * The table has an entry `term:relations` for each term, with one blank between entries. A relation is three digits of base 64: the
 * number of an earlier entry, and a grade in the lowest bits.
 */
const digits = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/';
const gradeBits = 3;
const gradeMask = (1 << gradeBits) - 1;

interface Table {
  readonly terms: readonly string[];
  readonly numbers: ReadonlyMap<string, number>;
  /** Where the relations of each term begin, and where those of the last one end. */
  readonly starts: Uint32Array;
  /** In both directions. */
  readonly relations: Uint32Array;
}

/** Parsed when the first cue needs it, so a process that only stores memories never parses it. */
let table: Table | undefined;

/** Shared by the cues that wait for the table. */
let reading: Steps<Table> | undefined;
const entriesPerStep = 1_024;

export const hasRelatedTerms = (): boolean => table !== undefined;

/** Saves the first cue from parsing the table at once. */
export function* loadRelatedTerms(): Steps {
  for (; table === undefined; yield) {
    const step = (reading ??= readTable()).next();
    if (step.done === true) table = step.value;
  }
  reading = undefined;
}

function* readTable(): Steps<Table> {
  const parts = relatedTable.split(/[\s:]/);
  const terms = parts.filter((_, at) => at % 2 === 0);
  const starts = new Uint32Array(terms.length + 1);
  yield* eachPair(parts, (from, to) => {
    starts[from]!++;
    starts[to]!++;
  });
  // Each start is at first the end of its relations, which are filled in from behind.
  for (let number = 1; number <= terms.length; number++) starts[number]! += starts[number - 1]!;
  const relations = new Uint32Array(starts[terms.length]!);
  yield* eachPair(parts, (from, to, grade) => {
    relations[--starts[from]!] = (to << gradeBits) | grade;
    relations[--starts[to]!] = (from << gradeBits) | grade;
  });
  const numbers = new Map<string, number>();
  for (let number = 0; number < terms.length; number++) {
    if (number % entriesPerStep === 0) yield;
    numbers.set(terms[number]!, number);
  }
  return { terms, numbers, starts, relations };
}

function* eachPair(parts: readonly string[], visit: (from: number, to: number, grade: number) => void): Steps {
  const values = new Uint8Array(128);
  for (let value = 0; value < digits.length; value++) values[digits.charCodeAt(value)] = value;
  for (let from = 0; 2 * from < parts.length; from++) {
    if (from % entriesPerStep === 0) yield;
    const written = parts[2 * from + 1]!;
    for (let at = 0; at < written.length; at += 3) {
      const relation =
        (values[written.charCodeAt(at)]! << 12) |
        (values[written.charCodeAt(at + 1)]! << 6) |
        values[written.charCodeAt(at + 2)]!;
      visit(from, relation >> gradeBits, relation & gradeMask);
    }
  }
}
