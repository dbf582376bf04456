/**
 * When a segment is written again. That costs about 1 µs for each memory of the space, and a start pays 50 to 90 µs for each
 * memory of the tail.
 */

/** A space that has not changed for this long is at rest. */
export const quietMs = 2_000;
/** After a segment could not be written. */
export const retryAfterMs = 60_000;

/** Under load, the share of the tail bounds the bytes written per memory; at rest, a shorter tail is worth the work. */
export function isDue(tail: number, memories: number, tailMin: number, isAtRest: boolean): boolean {
  return isAtRest ? tail >= Math.max(tailMin, memories / 64) : tail >= Math.max(8 * tailMin, memories / 8);
}

/** Somebody waits for each start, but rarely for a stop: an agents' node stops when idle, a member after its handover. */
export function isDueAtStop(tail: number, memories: number, tailMin: number): boolean {
  return tail >= Math.max(tailMin, memories / 512);
}

/** Whether a start from the records is faster. It also bounds a tail while no segment can be written. */
export function isUseless(tail: number, memories: number, tailMin: number): boolean {
  return tail > Math.max(32 * tailMin, memories);
}
