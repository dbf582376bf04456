import { fitOf, namedRanges, reachOf, type NamedRange } from '../text/dates.js';
import type { Evidence } from './evidence.js';
import { inTime, timeFilter } from '../filters.js';
import type { MemoryTable } from '../table/memory-table.js';
import type { ResolvedRecallTuning } from '../options.js';
import type { OrdinalSet } from '../ordinal-set.js';
import { TopK } from './ranking.js';

/** At most this many memories, the earliest first, become candidates only because their time fits a named date. */
export const datedCandidatesMax = 256;

/** The dates that the text of a cue names. */
export interface CueDates {
  readonly ranges: readonly NamedRange[];
  /** How well the time of a memory fits the best of them, in [0,1]; 0 if there are none. */
  readonly fit: (ordinal: number) => number;
}

const noDates: CueDates = { ranges: [], fit: () => 0 };

export function datesOf(table: MemoryTable, { timeWeight, timeGapMs }: ResolvedRecallTuning, text: string): CueDates {
  const first = table.timeline.first();
  const last = table.timeline.last();
  if (timeWeight === 0 || first === undefined || last === undefined) return noDates;
  const ranges = namedRanges(text, table.whenMs(first), table.whenMs(last));
  if (ranges.length === 0) return noDates;
  const fit = (ordinal: number): number =>
    ranges.reduce((best, range) => Math.max(best, fitOf(range, table.whenMs(ordinal), timeGapMs)), 0);
  return { ranges, fit };
}

/**
 * Records for each candidate how well its time fits, and adds memories of these dates as candidates. `read` is called
 * for each of them first, so that it can add other evidence.
 */
export function matchDates(
  table: MemoryTable,
  tuning: ResolvedRecallTuning,
  { ranges, fit }: CueDates,
  evidence: Evidence,
  read: (ordinal: number) => void,
  members?: OrdinalSet,
): void {
  if (ranges.length === 0) return;

  let broughtIn = 0;
  for (const { fromMs, untilMs } of ranges) {
    const range = { afterMs: fromMs, beforeMs: untilMs + reachOf(tuning.timeGapMs) };
    const ordinals = members
      ? earliest(table, members.ordinals.filter(timeFilter(table, range)))
      : inTime(table, range);
    for (const ordinal of ordinals) {
      if (broughtIn === datedCandidatesMax) break;
      read(ordinal);
      if (evidence.admit(ordinal) !== 0) broughtIn++;
    }
  }
  for (let row = 1; row <= evidence.count; row++) evidence.time[row] = fit(evidence.ordinals[row]!);
}

function earliest(table: MemoryTable, ordinals: Uint32Array): readonly number[] {
  const first = new TopK(datedCandidatesMax, (a, b) => table.compareTimes(a, b) < 0);
  for (const ordinal of ordinals) first.offer(ordinal);
  return first.inOrder();
}
