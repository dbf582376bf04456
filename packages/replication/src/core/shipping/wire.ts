import type { ClusterId, Hlc, NodeId } from '@engram/kernel';
import type { EpochStart, Position } from './epoch-history.js';
import type { ReappendedRange } from './diverged-entries.js';

/**
 * The version of the protocol. Both ends must have the same one. A new kind of message or a further field needs no other
 * version, but only a peer that is known to skip or understand it may get it.
 */
export const protocolVersion = 1;

/**
 * Messages on the stream between two nodes. `p` is the primary of the partition, `r` is a follower:
 *
 * ```text
 * handshake    both ends -> hello                              (other cluster or version: goodbye, closed)
 * attaching    p -> epoch-histories -> r -> positions -> p     (first r marks the entries that p lacks as diverged)
 * shipping     p -> entries   -> r -> appended -> p            (or refused: p continues from the end of r's log)
 * idle         p -> heartbeat -> r                             (committed positions; also proves the stream alive)
 * snapshot     p -> snapshot-begin, snapshot-chunk ... snapshot-end -> r     (answers: snapshot-ack, then positions)
 * failover     any node -> fence -> replica -> fenced -> that node
 * reappending  replica with diverged entries -> offer -> p -> offered        (once a quorum has them again)
 *              replica without any -> empty offer -> p                     (while p is provisional)
 * reading      p -> check-epoch -> r -> epoch-checked -> p     (for linearizable reads, from cluster format 2 on)
 * ```
 */
export type WireMessage =
  | EpochCheckMessage
  | HelloMessage
  | GoodbyeMessage
  | { readonly kind: 'epoch-histories'; readonly items: readonly EpochHistoryItem[] }
  | { readonly kind: 'positions'; readonly items: readonly PositionItem[] }
  | { readonly kind: 'entries'; readonly groups: readonly EntryGroup[] }
  | { readonly kind: 'appended'; readonly items: readonly AppendedItem[] }
  | RefusedMessage
  | { readonly kind: 'fence'; readonly partition: number; readonly epoch: number }
  | FencedMessage
  | {
      readonly kind: 'offer';
      readonly partition: number;
      readonly epoch: number;
      readonly id: number;
      readonly entries: readonly OfferedEntry[];
    }
  | { readonly kind: 'offered'; readonly partition: number; readonly epoch: number; readonly id: number }
  | SnapshotBeginMessage
  | {
      readonly kind: 'snapshot-chunk';
      readonly partition: number;
      readonly epoch: number;
      readonly cursor: string;
      readonly next: string;
      readonly bytes: Uint8Array;
      readonly checksum: number;
    }
  | {
      readonly kind: 'snapshot-end';
      readonly partition: number;
      readonly epoch: number;
      readonly chunks: number;
      readonly checksum: number;
    }
  | {
      readonly kind: 'snapshot-ack';
      readonly partition: number;
      readonly epoch: number;
      readonly cursor: string;
      readonly outcome: 'ok' | 'corrupt' | 'unexpected';
    }
  | { readonly kind: 'heartbeat'; readonly items: readonly HeartbeatItem[] };

/** Asks whether a replica still accepts an epoch, or answers that it does. */
export interface EpochCheckMessage {
  readonly kind: 'check-epoch' | 'epoch-checked';
  readonly partition: number;
  readonly epoch: number;
  readonly id: number;
}

/** The first message of both ends: the identity of the node and its cluster. */
export interface HelloMessage {
  readonly kind: 'hello';
  readonly clusterId: ClusterId;
  readonly nodeId: NodeId;
  readonly storageId: string;
}

/** Sent before a stream is closed. It names the reason and both values. */
export interface GoodbyeMessage {
  readonly kind: 'goodbye';
  readonly reason: GoodbyeReason;
  readonly ours: string;
  readonly theirs: string;
}
/** Why a stream is closed. */
export type GoodbyeReason = 'other-cluster' | 'other-version' | 'same-node' | 'other-node' | 'malformed';

/** The primary describes its log, so that the follower can find their last common position. */
export interface EpochHistoryItem {
  readonly partition: number;
  readonly epoch: number;
  readonly seq: number;
  readonly committed: number;
  readonly lineage: readonly EpochStart[];
}

/** The follower's log equals the primary's up to `seq`. The primary ships entries from there on. */
export interface PositionItem {
  readonly partition: number;
  readonly epoch: number;
  readonly seq: number;
  /**
   * An interrupted snapshot that can continue. With an empty cursor, `checksum` is instead the fingerprint of the entry at `seq`.
   */
  readonly resume: SnapshotResume | undefined;
  /** The store lacks something up to `seq` that the primary's log will not bring. Only in format 5. */
  readonly needsSnapshot?: true;
}

/** Where an interrupted snapshot continues. */
export interface SnapshotResume {
  readonly at: Position;
  readonly cursor: string;
  readonly chunks: number;
  readonly checksum: number;
}

/** Entries of one partition, contiguous from `firstSeq` on. */
export interface EntryGroup {
  readonly partition: number;
  /** The epoch of the primary that ships the entries. Each entry names the epoch that wrote it. */
  readonly epoch: number;
  readonly firstSeq: number;
  /** The epoch of the entry before `firstSeq`. The follower uses it to check that the entries extend its own log. */
  readonly previousEpoch: number;
  readonly committed: number;
  readonly entries: readonly WireEntry[];
  /** The last entry on the primary's disk, if the group goes beyond it. From cluster format 3 on. */
  readonly durable?: number;
}

/** An entry in a message. */
export interface WireEntry {
  readonly epoch: number;
  readonly hlc: Hlc;
  readonly origin: NodeId;
  readonly payload: Uint8Array;
  /** Checksum of the whole entry, including its position. */
  readonly checksum: number;
}

/** Everything up to and including `seq` is durable on the replica. */
export interface AppendedItem {
  readonly partition: number;
  readonly epoch: number;
  readonly seq: number;
}

/** All refusal reasons. A message carries the index of the reason, so their order must not change. */
export const refusalReasons = ['stale-epoch', 'not-attached', 'gap', 'corrupt', 'disk'] as const;
/** Why a replica refused entries. */
export type RefusalReason = (typeof refusalReasons)[number];

/** A replica refused entries. */
export interface RefusedMessage {
  readonly kind: 'refused';
  readonly partition: number;
  /** The epoch that was refused. */
  readonly epoch: number;
  readonly reason: RefusalReason;
  /** The epoch that the replica has promised. */
  readonly promised: number;
  /** The end of the replica's log. */
  readonly seq: number;
}

/**
 * The answer to `fence`. If `granted`, the replica has promised to refuse lower epochs. It also reports its position.
 */
export interface FencedMessage {
  readonly kind: 'fenced';
  readonly partition: number;
  /** The requested epoch. */
  readonly epoch: number;
  readonly granted: boolean;
  readonly promised: number;
  readonly seq: number;
  readonly lineage: readonly EpochStart[];
}

/** A diverged entry that a replica offers to the current primary. */
export interface OfferedEntry extends WireEntry {
  /** Together with `epoch` the original position of the entry. */
  readonly seq: number;
}

/** Starts the transfer of a snapshot of the partition. */
export interface SnapshotBeginMessage {
  readonly kind: 'snapshot-begin';
  readonly partition: number;
  readonly epoch: number;
  /** The snapshot holds everything up to this entry, and may hold more. */
  readonly seq: number;
  readonly lineage: readonly EpochStart[];
  readonly takenUp: readonly ReappendedRange[];
  /** The cursor of the first chunk: empty, or the one that the receiver asked to resume from. */
  readonly cursor: string;
}

/** The committed position of one partition. */
export interface HeartbeatItem {
  readonly partition: number;
  readonly epoch: number;
  readonly committed: number;
  /** The end of the primary's own log. */
  readonly seq: number;
}
