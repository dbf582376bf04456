import type { ErrorCode } from '@engram/kernel';
import type { CleanShutdownMarker } from './clean-shutdown-marker.js';
import type { LogEntry } from './entry.js';
import type { Lsn } from './lsn.js';
import type { LogDemand, LogHold } from './retention.js';

/** One call of `append`. The driver chooses `id`. */
export interface AppendCall {
  readonly id: number;
  readonly entries: readonly LogEntry[];
}

/**
 * Results of disk operations and requests of users. The newest segment has at most one disk operation in flight:
 *
 * ```text
 * append  -> write -> written -> sync -> synced  -> acknowledge
 *                  -> write-failed(no-space)     -> truncate -> truncated -> reject(disk_full), full
 *                  -> write-failed(other)        -> reject(log_failed), failed
 *                                     sync-failed -> reject(log_failed), failed
 * full:   wake    -> write(zeros) -> written     -> truncate -> truncated -> accepting
 * full, for lack of descriptors: wake -> open-segment -> segment-opened -> accepting
 * idle:   wake    -> write(sync marker) -> written -> sync -> synced
 * rotate:            open-segment -> segment-opened -> write(old, "continued") -> sync -> write(new) …
 * ```
 */
export type LogEvent =
  | { readonly kind: 'append'; readonly calls: readonly AppendCall[] }
  | { readonly kind: 'segment-opened' }
  | { readonly kind: 'segment-open-failed'; readonly cause: DiskFault; readonly message: string }
  | { readonly kind: 'written' }
  | { readonly kind: 'write-failed'; readonly cause: DiskFault; readonly message: string }
  | { readonly kind: 'synced' }
  | { readonly kind: 'sync-failed'; readonly message: string }
  | { readonly kind: 'truncated' }
  | { readonly kind: 'truncate-failed'; readonly message: string }
  | { readonly kind: 'segment-deleted'; readonly segment: Lsn }
  | { readonly kind: 'segment-delete-failed'; readonly message: string }
  /** With `discards`, the segments that it covers are deleted regardless of `retainBytes`. */
  | {
      readonly kind: 'checkpoint';
      readonly applied: Lsn;
      readonly discards?: boolean;
      /** It applies until the next checkpoint. @internal */
      readonly hold?: LogHold | undefined;
      /** It applies until the next checkpoint. @internal */
      readonly demand?: LogDemand | undefined;
    }
  /** Finish the newest segment if it has entries. Answer: rolled. */
  | { readonly kind: 'roll' }
  | { readonly kind: 'close' };

/** `no-space` and `no-descriptors` are temporary: the log retries until they end. `other` stops the log. */
export type DiskFault = 'no-space' | 'no-descriptors' | 'other';

/** Effects name a segment by its first position. */
export type LogEffect =
  /**
   * Create the segment durably. It gets its final name only after `header` is synced. Answer: segment-opened or
   * segment-open-failed.
   */
  | { readonly kind: 'open-segment'; readonly segment: Lsn; readonly header: Uint8Array }
  /** Write all bytes or fail. `bytes` does not change before the answer. Answer: written or write-failed. */
  | { readonly kind: 'write'; readonly segment: Lsn; readonly offset: number; readonly bytes: Uint8Array }
  /** Answer: synced or sync-failed. A failed sync is never retried. */
  | { readonly kind: 'sync'; readonly segment: Lsn }
  /** Truncate the segment to `bytes` and sync. Answer: truncated or truncate-failed. */
  | { readonly kind: 'truncate'; readonly segment: Lsn; readonly bytes: number }
  /** Delete the segment durably. Answer: segment-deleted or segment-delete-failed. */
  | { readonly kind: 'delete-segment'; readonly segment: Lsn }
  | { readonly kind: 'acknowledge'; readonly id: number; readonly first: Lsn; readonly last: Lsn }
  | { readonly kind: 'reject'; readonly id: number; readonly refusal: Refusal }
  | { readonly kind: 'state-changed'; readonly state: LogState; readonly reason: string }
  /** No segment is left to delete for the checkpoints so far, or a deletion failed for the reason in `failure`. */
  | { readonly kind: 'retention-settled'; readonly failure?: string }
  /** The newest segment begins at `first` and is empty, unless the log does not accept entries: then there is a `refusal`. */
  | { readonly kind: 'rolled'; readonly first: Lsn; readonly refusal?: Refusal }
  /** The last effect. `mark` is absent if the log failed. */
  | { readonly kind: 'finish'; readonly mark?: CleanShutdownMarker };

/** Why entries were refused, or may not be durable. */
export interface Refusal {
  readonly code: Extract<
    ErrorCode,
    'disk_full' | 'log_failed' | 'overloaded' | 'payload_too_large' | 'shutting_down' | 'invalid_argument'
  >;
  readonly message: string;
  /** True if the entries may still be in the log after a restart. */
  readonly indeterminate: boolean;
}

/** `full` ends when the disk has room again, or the process has file descriptors again. `failed` lasts until the log is opened again. */
export type LogState = 'accepting' | 'full' | 'failed' | 'closed';
