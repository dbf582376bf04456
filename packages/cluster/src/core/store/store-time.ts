/** The time of a partition follows the monotonic clock of its primary. Times of day only bridge the gap between two primaries. */
import type { Stamp } from './store-replica.js';

/** Bounds of the time of day, in milliseconds since 1970. */
export interface TimeOfDay {
  readonly earliest: number;
  readonly latest: number;
}

/** Bounds that hold while at least half of the readings are right. */
export function agreedTimeOfDay(readings: readonly TimeOfDay[]): TimeOfDay {
  const middle = Math.floor((readings.length - 1) / 2);
  return {
    earliest: readings.map(({ earliest }) => earliest).sort((a, b) => a - b)[middle]!,
    latest: readings.map(({ latest }) => latest).sort((a, b) => b - a)[middle]!,
  };
}

/** The time at which a new primary goes on after the batch `last`. It errs toward keeping keys longer. */
export function timeAfter(last: Stamp, monotonicMs: number, timeOfDay: TimeOfDay | undefined): number {
  return Math.max(last.now, last.now + monotonicMs - last.receivedAtMs, (timeOfDay?.earliest ?? 0) - last.zeroAt);
}
