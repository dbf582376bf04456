import type { BroadcastLog } from './broadcast-log.js';
import { ageMs, segmentEntriesOf, type Progress } from './link.js';
import { segmentBytesMax, type Segment } from './update.js';

/** The first entry that this node keeps and one of these members may lack, or the end of the log. */
export function firstUnconfirmed(log: BroadcastLog, members: readonly Progress[]): number {
  return members.reduce((first, { confirmed, joinedMs }) => {
    const next = Math.max(confirmed.get(log) ?? 0, log.firstSince(joinedMs ?? -Infinity));
    return Math.min(first, next);
  }, log.end);
}

/** Gives a newcomer the entries that it has skipped and other members lack. They go backwards, so its copy has no gap. */
export class Backfill {
  readonly #logs: readonly BroadcastLog[];
  /** Where the newcomer's copies begin, as far as it has said. */
  readonly #firsts = new Map<BroadcastLog, number>();

  constructor(logs: Iterable<BroadcastLog>) {
    this.#logs = [...logs];
  }

  isComplete(members: readonly Progress[]): boolean {
    return this.#logs.every((log) => firstUnconfirmed(log, members) >= this.#endOf(log));
  }

  /** The first segment of each log has no entries, and only asks where the copy begins. */
  nextUpdate(members: readonly Progress[], bytesMax: number, nowMs: number): Map<BroadcastLog, Segment> {
    const segments = new Map<BroadcastLog, Segment>();
    let room = bytesMax;
    for (const log of this.#logs) {
      const from = firstUnconfirmed(log, members);
      const end = this.#endOf(log);
      if (from >= end) continue;
      const entries = this.#firsts.has(log) ? log.readLast(from, end, room - segmentBytesMax) : [];
      room -= entries.reduce((sum, entry) => sum + entry.encodedBytes, segmentBytesMax);
      if (room < 0 && segments.size > 0) break;
      const first = end - entries.length;
      segments.set(log, {
        origin: log.origin,
        session: log.session,
        first,
        droppedAgeMs: first > 0 ? ageMs(log.sentMs(first - 1), nowMs) : undefined,
        isBackfill: true,
        arc: undefined,
        entries: segmentEntriesOf(entries, nowMs),
      });
    }
    return segments;
  }

  /** The newcomer's copy begins at `first`. One that has not grown has no room, and gets no more. */
  confirm(log: BroadcastLog, first: number): void {
    const hasGrown = first < (this.#firsts.get(log) ?? Infinity);
    this.#firsts.set(log, hasGrown ? first : 0);
  }

  #endOf(log: BroadcastLog): number {
    return Math.min(this.#firsts.get(log) ?? log.end, log.end);
  }
}
