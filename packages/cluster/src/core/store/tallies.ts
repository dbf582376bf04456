/**
 * The hits of rate limits that a primary counts in RAM.
 *
 * Invariant: while a key has a tally, that is its count, and its row has `saved`. So any other write of the key ends the tally.
 */
import { numberIn, packNumber, resultOf, type Request, type Result } from './commands.js';
import type { Binary, Row } from './rows.js';

export const talliesMax = 4_096;
/** As a limit: every hit is saved, because the limiter computes its limit for each request or takes hits back. */
export const unknownLimit = Number.MAX_SAFE_INTEGER;
/** Fewer hits than this share of their limit are not worth a write, until there are more tallies than `keptMax`. */
const dueShare = 0.01;
const keptMax = talliesMax / 16;

export type Unsaved = 'all' | 'due';

export interface Tally {
  readonly key: Binary;
  readonly expiresAt: number;
  limit: number;
  count: number;
  saved: number;
}

export class Tallies {
  readonly #tallies = new Map<Binary, Tally>();

  /**
   * Runs `tally`, or `tally-refused`, which counts only if the row has reached the limit. Their `ifVersion` is that limit.
   * `tally-moved` has the count of the last primary, which cannot know whether its last save has arrived.
   * After the outcome `unmet`, the caller must use `increment`.
   */
  count({ verb, key, value, ifVersion: limit, ttlMs }: Request, row: Row | undefined, now: number): Result {
    const saved = row ? numberIn(row.value) : 0;
    const known = this.#tallies.get(key);
    const by = verb === 'tally-moved' ? Math.max(0, numberIn(value) - saved) : numberIn(value);
    if (Number.isNaN(saved + by) || (verb === 'tally-refused' && saved < limit)) return resultOf('unmet');
    let tally = known && known.expiresAt > now ? known : undefined;
    if (!tally && !row && by <= 0) return resultOf('done');
    if (!known && this.#tallies.size >= talliesMax) return resultOf('unmet');
    if (!tally)
      this.#tallies.set(key, (tally = { key, expiresAt: row?.expiresAt ?? now + ttlMs, limit, count: saved, saved }));
    tally.limit = limit;
    tally.count = Math.max(0, tally.count + by);
    return resultOf('done', { value: packNumber(tally.count), version: 1, expiresAt: tally.expiresAt });
  }

  end(key: Binary): Tally | undefined {
    const tally = this.#tallies.get(key);
    this.#tallies.delete(key);
    return tally;
  }

  /** Returns the tallies with the count that their row lacks, and forgets those that add nothing to it. Refused hits are never saved. */
  unsaved(now: number, which: Unsaved = 'all'): (readonly [Tally, count: number])[] {
    const due: [Tally, number][] = [];
    const takesAll = which === 'all' || this.#tallies.size > keptMax;
    for (const tally of this.#tallies.values()) {
      const count = Math.min(tally.count, Math.max(tally.limit, tally.saved));
      if (tally.expiresAt <= now || tally.count === tally.saved) this.#tallies.delete(tally.key);
      else if (count !== tally.saved && (takesAll || isDue(tally))) due.push([tally, count]);
    }
    return due;
  }
}

const isDue = ({ count, saved, limit }: Tally): boolean =>
  count - saved >= dueShare * limit || count < saved || count >= limit || limit === unknownLimit;
