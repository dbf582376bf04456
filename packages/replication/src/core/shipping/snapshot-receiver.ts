import type { NodeId } from '@engram/kernel';
import type { EpochStart, Position } from './epoch-history.js';
import type { ReappendedRange } from './diverged-entries.js';

/**
 * A snapshot that this node is receiving. It can continue on another stream, also in a later epoch, as long as its
 * position is part of the primary's log and the primary is the same. Another one would not send what this one has left out.
 */
export interface SnapshotInstall {
  readonly from: NodeId;
  readonly at: Position;
  /** Whether a quorum without this replica is known to have the entries up to `at`. */
  readonly isCommitted: boolean;
  readonly lineage: readonly EpochStart[];
  readonly takenUp: readonly ReappendedRange[];
  stream: number;
  epoch: number;
  /** The cursor of the next chunk. */
  cursor: string;
  chunks: number;
  /** Checksum of all chunks so far, which reveals a missing chunk. */
  checksum: number;
  /** The request to the store that is in flight, and the state after it succeeds. */
  busy:
    | { readonly id: number; readonly next: string; readonly finishing: boolean; readonly checksum: number }
    | undefined;
}
