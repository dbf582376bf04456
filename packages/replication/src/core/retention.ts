import type { Lsn } from './lsn.js';

/** What retention needs to know about a segment. `lastLsn` is `firstLsn − 1` while the segment is empty. */
export interface SegmentSummary {
  readonly firstLsn: Lsn;
  readonly lastLsn: Lsn;
  /** Size of the header and the durable frames. */
  readonly bytes: number;
}

/**
 * Returns the segments that may be deleted, oldest first. They are a prefix of the log, so the rest stays contiguous.
 * A segment may be deleted if the checkpoint `applied` covers all of it and at least `retainBytes` of log remain. The
 * newest segment is never deleted.
 */
export function deletableSegments(
  segments: readonly SegmentSummary[],
  applied: Lsn,
  retainBytes: number,
): readonly SegmentSummary[] {
  let remaining = segments.reduce((sum, segment) => sum + segment.bytes, 0);
  const deletable: SegmentSummary[] = [];
  for (const segment of segments.slice(0, -1)) {
    remaining -= segment.bytes;
    if (segment.lastLsn > applied || remaining < retainBytes) break;
    deletable.push(segment);
  }
  return deletable;
}

/** The entries from `from` on stay while the log is at most `bytes` beyond `retainBytes`. */
export interface LogHold {
  readonly from: Lsn;
  readonly bytes: number;
}

/** Lowers `retainBytes` to the size of the data that the log has led to, except for the entries from `neededFrom` on. */
export interface LogDemand {
  readonly liveBytes: number;
  readonly neededFrom?: Lsn | undefined;
}

/** Whether the newest segment should be finished early. Only whole segments are deleted, so they must be short where the log is. */
export function isLong(segments: readonly SegmentSummary[], liveBytes: number, shortBytes: number): boolean {
  // A log that is kept for a backup must not consist of countless files.
  const shareBytes = segments.reduce((sum, { bytes }) => sum + bytes, 0) / 64;
  return segments.at(-1)!.bytes >= Math.max(shortBytes, liveBytes / 2, shareBytes);
}
