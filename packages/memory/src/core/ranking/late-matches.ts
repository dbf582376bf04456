import type { Prior } from './prior.js';

/** What a memory needs to be among the best found so far. Rises while a search finds better ones. */
export interface Bar {
  /** The least match, multiplied by the prior of the memory. */
  least: number;
  /** A memory that only equals `least` needs an id before that of the memory with this ordinal. */
  before: number | undefined;
  readonly prior: Prior;
}

/**
 * Memories that match a cue, but become candidates only when they can affect the result. There can be many thousands,
 * and few do. A hit matches well itself, or is near one of the few best matches, from which activation spreads. So a
 * recall searches for the best matches, reads the memories around them, and searches again for hits that nothing
 * activated. A memory that is read gets the evidence that it always gets, so the result is the same as if all were read,
 * to the last bit.
 */
export interface LateMatches {
  /** Makes a memory a candidate if it matches. Returns its row, or 0 if it does not or was known already. */
  read(ordinal: number): number;
  /** Reads every memory that can reach the bar, and visits its row. `visit` may raise the bar. */
  search(bar: Bar, visit: (row: number) => void): void;
}

/** For a recall that has read all matches. */
export const noLateMatches: LateMatches = { read: () => 0, search: () => undefined };
