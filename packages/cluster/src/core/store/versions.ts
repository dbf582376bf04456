/** Where the versions of a new primary begin. One that was given to a lost write must not return, or a stale compare-and-set would succeed. */
import type { Batch, Image } from './store-replica.js';

/** A recovery skips 2^14 epochs, and so 67 million versions. A failover skips as many as the clock does in 4 ms. */
export const versionsPerEpoch = 2 ** 12;

export const versionAt = (timeOfDayMs: number): number => Math.min(Math.floor(timeOfDayMs) * 1_000, 2 ** 52);

/**
 * The clock's microseconds are above every lost version, unless an earlier clock ran ahead. Then the skipped epochs are.
 *
 * @param branch The batches after the image that the primary continues.
 */
export function firstVersionsAbove(epoch: number, image: Image, branch: readonly Batch[], timeOfDayMs: number): number {
  const known = branch.reduce((highest, { versionsAbove }) => Math.max(highest, versionsAbove), image.version);
  return Math.max(versionAt(timeOfDayMs), known + (epoch - image.head.epoch) * versionsPerEpoch);
}
