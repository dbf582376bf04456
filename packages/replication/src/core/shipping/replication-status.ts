import type { Instant } from '@engram/kernel';
import type { ReplicationContext } from './context.js';
import type { Position } from './epoch-history.js';
import { lagOf, type PeerLag } from './lag.js';
import type { PartitionReplica } from './partition-replica.js';
import type { Peers } from './peers.js';

/** State of one partition on this node. */
export interface PartitionStatus {
  readonly partition: number;
  readonly role: 'primary' | 'replica' | 'idle';
  readonly epoch: number;
  readonly promised: number;
  readonly position: Position;
  readonly committed: number;
  /** The end of the primary's log, as last reported. */
  readonly primarySeq: number;
  /** When the last message from the primary arrived. */
  readonly heardAt: Instant | undefined;
  readonly entriesSetAside: number;
  /** The end of the log, with the entries that still wait for the disk. @internal */
  readonly queued?: Position;
  /** See `setStale`. @internal */
  readonly isStale?: true;
  /** The last entries that a replica which has moved would offer again after a recovery. @internal */
  readonly offeredAway?: { readonly epoch: number; readonly to: number };
}

/** State of replication on this node. */
export interface ReplicationStatus {
  readonly partitions: readonly PartitionStatus[];
  readonly peers: readonly (PeerLag & {
    readonly connected: boolean;
    /** True after `lag-high`, until `lag-normal`. */
    readonly isLagging: boolean;
    readonly inFlightEntries: number;
    readonly inFlightBytes: number;
  })[];
  /** Entries that this node has as a primary and no quorum has. They would be lost with the disk of this node. */
  readonly unshippedEntries: number;
  /** Memory use. Each value has a limit in the options. */
  readonly held: {
    readonly recentEntries: number;
    readonly recentBytes: number;
    readonly queuedBytes: number;
    readonly pending: number;
    readonly waiters: number;
  };
}

export function statusOf(
  shared: ReplicationContext,
  peers: Peers,
  held: Pick<ReplicationStatus['held'], 'pending' | 'waiters'>,
  now: Instant,
): ReplicationStatus {
  const copies = [...shared.replicas.values()];
  return {
    partitions: copies.map((copy) => partitionStatusOf(copy, peers)),
    peers: [...peers.all].map((peer) => ({
      ...lagOf(shared, peer.node, now),
      connected: peer.storage !== undefined,
      isLagging: peer.lagHigh,
      inFlightEntries: peer.inFlightEntries,
      inFlightBytes: peer.inFlightBytes,
    })),
    unshippedEntries: copies.reduce(
      (sum, { reign, durable }) =>
        sum + (reign === undefined ? 0 : durable - Math.max(reign.committed, reign.epochStartSeq - 1)),
      0,
    ),
    held: {
      recentEntries: shared.recent.entries,
      recentBytes: shared.recent.bytes,
      queuedBytes: shared.writer.bytes,
      ...held,
    },
  };
}

export function partitionStatusOf(copy: PartitionReplica, peers: Peers): PartitionStatus {
  // A primary reports only changes. While its stream is alive, a partition without news is therefore up to date.
  const primary = copy.following && copy.entry && peers.get(copy.entry.primary);
  const heardAt = primary?.lastContactAt ?? copy.heardAt;
  return {
    partition: copy.partition,
    role: copy.reign !== undefined ? 'primary' : copy.following !== undefined ? 'replica' : 'idle',
    epoch: copy.reign?.epoch ?? copy.following?.epoch ?? copy.entry?.epoch ?? 0,
    promised: copy.promisedEpoch,
    position: copy.position,
    committed: copy.committed,
    primarySeq: copy.reign === undefined ? copy.primarySeq : copy.durable,
    heardAt,
    entriesSetAside: copy.diverged.entries,
    ...(copy.offeredAway.length > 0 && { offeredAway: copy.offeredAway.at(-1)! }),
    ...(copy.isStale && { isStale: true }),
    ...(!copy.isIdle && { queued: { epoch: copy.lineage.epoch, seq: copy.lineage.seq } }),
  };
}
