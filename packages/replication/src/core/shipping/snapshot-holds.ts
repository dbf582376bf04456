import { plusMs, type Instant, type NodeId } from '@engram/kernel';
import type { Lsn } from '../lsn.js';
import type { LogHold } from '../retention.js';
import type { PartitionReplica } from './partition-replica.js';

interface Hold {
  /** The replica needs the log after this entry. */
  seq: number;
  sentBytes: number;
  /** Set while the assignment does not name the replica. */
  endsAt?: Instant | undefined;
}

/** A node with a new disk leaves the assignment, returns as a learner, and resumes its snapshot. */
const unassignedMs = 60_000;
/** Bytes of log for each byte of a snapshot that was sent, so that a small or stalled one cannot fill the disk. */
const heldPerSentByte = 4;
/** Less than the growth of the log that ends a backup. */
const heldBytesMax = 4 * 2 ** 30;

/**
 * The log that replicas need from the start of their snapshot until they have caught up. Without it, they would need another.
 * A hold outlasts the replica's cursor, because the promotion of a learner opens a new epoch.
 */
export class SnapshotHolds {
  readonly #replicas: ReadonlyMap<number, PartitionReplica>;
  readonly #holds = new Map<NodeId, Map<number, Hold>>();

  constructor(replicas: ReadonlyMap<number, PartitionReplica>) {
    this.#replicas = replicas;
  }

  begun(node: NodeId, partition: number, seq: number): void {
    const holds = this.#holds.get(node) ?? new Map<number, Hold>();
    if (holds.get(partition)?.seq !== seq) this.#holds.set(node, holds.set(partition, { seq, sentBytes: 0 }));
  }

  sent(node: NodeId, partition: number, bytes: number): void {
    const hold = this.#holds.get(node)?.get(partition);
    if (hold) hold.sentBytes += bytes;
  }

  acked(node: NodeId, partition: number, seq: number): void {
    const hold = this.#holds.get(node)?.get(partition);
    if (hold === undefined) return;
    hold.seq = seq;
    if (seq >= this.#replicas.get(partition)!.committed) this.#holds.get(node)!.delete(partition);
  }

  lost(node: NodeId): void {
    this.#holds.delete(node);
  }

  needed(now: Instant): LogHold | undefined {
    let from: Lsn | undefined;
    let sentBytes = 0;
    for (const [node, holds] of this.#holds)
      for (const [partition, hold] of holds) {
        const copy = this.#replicas.get(partition);
        hold.endsAt = copy?.reign?.cursors.has(node) ? undefined : (hold.endsAt ?? plusMs(now, unassignedMs));
        if (copy?.reign === undefined || (hold.endsAt ?? Infinity) <= now) holds.delete(partition);
        else if (hold.seq < copy.durable) {
          const at = copy.logIndex.searchFrom(hold.seq + 1);
          if (at !== undefined && at < (from ?? Infinity)) from = at;
          sentBytes += hold.sentBytes;
        }
      }
    return from === undefined ? undefined : { from, bytes: Math.min(heldPerSentByte * sentBytes, heldBytesMax) };
  }
}
