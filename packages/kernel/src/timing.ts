/** When to try again, and when to wake. */
import type { Instant } from './time.js';

/**
 * The pause before a retry: `firstMs` before retry 0, and twice as long before each further one, up to `maxMs`.
 * The caller adds jitter from its own stream of random numbers.
 */
export function backoffMs(retry: number, firstMs: number, maxMs: number): number {
  // The power overflows after 1 023 retries, and zero times infinity is not a number.
  return firstMs === 0 ? 0 : Math.min(maxMs, firstMs * 2 ** retry);
}

/** The earliest of the instants that are set. */
export function earliest(...instants: readonly (Instant | undefined)[]): Instant | undefined {
  let first: Instant | undefined;
  for (const at of instants) if (at !== undefined && (first === undefined || at < first)) first = at;
  return first;
}
