/**
 * Which diverged entries of a log are appended again, behind those of a later primary.
 *
 * Invariant: an entry moves only if it may have been acknowledged. A promotion keeps every entry that a quorum had, so a diverged
 * entry that waited for a quorum was never acknowledged, and is dropped. The exception is a disk that has gone back in time, which
 * shows in a diverged entry that was committed. An entry of format 2 does not tell its level, so it is always rescued.
 */
import type { LogEntry } from '../entry.js';
import type { DivergedRange } from '../shipping/diverged-entries.js';
import type { ReviewedEntry } from '../shipping/messages.js';
import type { PartitionReplica } from '../shipping/partition-replica.js';
import type { EntryPayload } from '../shipping/payload.js';
import { committedBefore, envelopeOf, filler, fillersOf, kindOf } from './entry-forms.js';

export function isRescued(payload: Exclude<EntryPayload, { kind: 'epoch-open' }>, range: DivergedRange): boolean {
  const kind = kindOf(payload.operation);
  // A list gets new fillers. A control record that came late could move a cursor back.
  if (kind === 'filler' || kind === 'control') return false;
  if (payload.kind === 'reappended' || range.wasCommitted) return true;
  return envelopeOf(payload.operation)?.isWeak ?? true;
}

/** Must see each entry that a replica replays at its start. */
export function noteOnceCommitted(replica: PartitionReplica, entry: LogEntry): void {
  if (replica.lineage.has(entry)) replica.onceCommitted = Math.max(replica.onceCommitted, committedBefore(entry));
}

export function reviewRescued(operation: Uint8Array): ReviewedEntry {
  return { before: Array.from({ length: fillersOf(operation) }, () => filler), operation };
}
