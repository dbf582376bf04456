import type { BroadcastLog } from './broadcast-log.js';
import type { Link } from './link.js';
import type { Segment, SegmentEntry } from './update.js';

const nothing = new Uint8Array(0);

/** Whether the payload of an entry is too large for the link. */
export function exceeds({ limit }: Link, { bytes }: SegmentEntry): boolean {
  return limit !== undefined && bytes.length > limit.bytesMax;
}

/**
 * Leaves out the payloads that a link does not take. Their entries keep their places, so the broadcasts before and after them
 * arrive, and the member reports each as missed.
 */
export function withOmissions(link: Link, log: BroadcastLog, segment: Segment): Segment {
  const { entries } = segment;
  const index = entries.findIndex((entry) => entry.isOmitted === true || exceeds(link, entry));
  if (index < 0) return segment;
  if (!link.peer.hasTerms) return withGap(link, log, segment, index);
  const omit = (entry: SegmentEntry): SegmentEntry => ({ ...entry, bytes: nothing, isOmitted: true });
  return { ...segment, entries: entries.map((entry) => (exceeds(link, entry) ? omit(entry) : entry)) };
}

/**
 * Version 2 reads no omitted entry, and gets a gap in its place. A gap drops everything before it, so it is sent only when the
 * member has confirmed all earlier entries. A backfill ends before such an entry.
 */
function withGap({ peer }: Link, log: BroadcastLog, segment: Segment, index: number): Segment {
  const { first, entries, isBackfill } = segment;
  if (isBackfill) return { ...segment, first: first + entries.length, entries: [] };
  if (index > 0 || peer.confirmed.get(log) !== first) return { ...segment, entries: entries.slice(0, index) };
  return { ...segment, first: first + 1, droppedAgeMs: entries[0]!.ageMs, isSkipped: false, entries: [] };
}
