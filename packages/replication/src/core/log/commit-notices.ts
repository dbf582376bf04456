import { plusMs, type Instant, type NodeId } from '@engram/kernel';
import { encodeMessage } from '../shipping/codec.js';
import type { PartitionReplica } from '../shipping/partition-replica.js';

type Send = (to: NodeId, bytes: Uint8Array, hasMore: boolean) => void;

const intervalMs = 10;

/**
 * Tells followers of a commit, so that their readers need not wait for a heartbeat. The first commit after a pause is told at once.
 * Later ones mostly travel with the next entries, so they get at most one message in an interval.
 */
export class CommitNotices {
  dueAt: Instant | undefined;
  readonly #replica: PartitionReplica;
  readonly #send: Send;
  #told = 0;

  constructor(replica: PartitionReplica, send: Send) {
    this.#replica = replica;
    this.#send = send;
  }

  advance(now: Instant): void {
    if (this.dueAt !== undefined && now < this.dueAt) return;
    const { reign } = this.#replica;
    const hasNews = reign !== undefined && reign.cursors.size > 0 && reign.committed !== this.#told;
    this.dueAt = hasNews ? plusMs(now, intervalMs) : undefined;
    if (hasNews) this.send();
  }

  send(): void {
    this.#told = this.#replica.reign?.committed ?? this.#told;
    this.#tell(() => true, false);
  }

  /** Tells one follower, in the same write as the message that it gets next. */
  sendAhead(isRecipient: (node: NodeId) => boolean): void {
    this.#tell(isRecipient, true);
  }

  #tell(isRecipient: (node: NodeId) => boolean, hasMore: boolean): void {
    const { reign, durable: seq } = this.#replica;
    if (!reign) return;
    const { epoch, committed, cursors } = reign;
    for (const cursor of cursors.values()) {
      if (cursor.mode === 'detached' || cursor.sentCommitted === committed || !isRecipient(cursor.node)) continue;
      cursor.sentCommitted = committed;
      const bytes = encodeMessage({ kind: 'heartbeat', items: [{ partition: 0, epoch, committed, seq }] });
      this.#send(cursor.node, bytes, hasMore);
    }
  }
}
