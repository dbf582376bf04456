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
