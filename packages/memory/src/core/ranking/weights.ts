import type { Cue } from '../cue.js';
import type { MemoryTable } from '../table/memory-table.js';
import type { ResolvedRecallTuning } from '../options.js';
import type { OrdinalSet } from '../ordinal-set.js';
import { priorOf, type Prior } from './prior.js';

/** How much each kind of evidence counts in one recall. */
export interface Weights {
  readonly lexical: number;
  readonly vector: number;
  readonly time: number;
  readonly prior: Prior;
  readonly halfScore: number;
  readonly reachedShare: number;
}

export function weightsOf(table: MemoryTable, tuning: ResolvedRecallTuning, cue: Cue, members?: OrdinalSet): Weights {
  const vector = vectorShareOf(table, tuning, cue);
  return {
    lexical: 1 - vector,
    vector,
    time: tuning.timeWeight,
    prior: priorOf(table, tuning, cue.text, members),
    halfScore: tuning.halfScore,
    reachedShare: tuning.reachedShare,
  };
}

function vectorShareOf(table: MemoryTable, tuning: ResolvedRecallTuning, cue: Cue): number {
  if (cue.embedding === undefined) return 0;
  if (cue.text === undefined) return 1;
  // In a space without vectors, a share would only lower every score and confidence.
  return table.vectors.size === 0 ? 0 : tuning.vectorShare;
}
