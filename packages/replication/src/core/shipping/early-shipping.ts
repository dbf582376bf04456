import type { Instant, NodeId } from '@engram/kernel';
import type { LogEntry } from '../entry.js';
import { persist, type ReplicationContext } from './context.js';
import type { PartitionReplica } from './partition-replica.js';
import type { Peers } from './peers.js';
import { heartbeatItem } from './primary-state.js';
import type { Shipper } from './shipper.js';
import type { HeartbeatItem } from './wire.js';

/** What the owner of a core decides about shipping during the sync. */
export interface EarlyShippingPolicy {
  /** Whether the entries of this epoch may go early now. The owner must answer `cannot-be-primary` with a new epoch. */
  allows(epoch: number, now: Instant): boolean;
  /** Whether followers are told at once when the primary has synced. Otherwise they learn it with the next message. */
  readonly announcesSyncs: boolean;
  /** Entries go early only while every follower lacks fewer than this many. @default 128 */
  readonly lagEntriesMax?: number;
}

/**
 * Ships a primary's entries while it writes them, so that a write waits for one sync instead of two in a row. An entry still
 * counts toward an ack level only once it is on the primary's disk.
 *
 * After a crash or a refused append, followers may have entries that the primary lacks, and it must not give their positions to
 * others. So it first stores a fence against its own epoch, which takes effect in those two cases. It then goes on in a later epoch,
 * where the entries return as diverged ones.
 */
export class EarlyShipping {
  policy: EarlyShippingPolicy | undefined;
  readonly #shared: ReplicationContext;
  readonly #peers: Peers;
  readonly #shipper: Shipper;
  /** The replicas whose entries in the append in flight went early. */
  readonly #ahead: PartitionReplica[] = [];
  /** Whether the disk has refused the latest append. The next one may well be refused too. */
  #wasRefused = false;

  constructor(shared: ReplicationContext, peers: Peers, shipper: Shipper) {
    this.#shared = shared;
    this.#peers = peers;
    this.#shipper = shipper;
  }

  appendBegins(entries: readonly LogEntry[], now: Instant): void {
    if (this.policy === undefined || this.#wasRefused) return;
    for (const entry of entries) {
      const copy = this.#shared.replicas.get(entry.partition)!;
      if (copy.shippedEarly === 0 && !(entry.seq === copy.durable + 1 && this.#goAhead(copy, now))) continue;
      copy.shippedEarly = entry.seq;
      this.#shared.recent.push(entry, now);
    }
  }

  appended(): void {
    this.#wasRefused = false;
    if (this.#ahead.length === 0) return;
    if (this.policy!.announcesSyncs) this.#announceSync();
    for (const copy of this.#ahead.splice(0)) copy.shippedEarly = 0;
  }

  /** The append is certainly not in the log. Returns the replicas whose fence has taken effect. */
  refused(): readonly PartitionReplica[] {
    this.#wasRefused = true;
    const fenced = this.#ahead.splice(0);
    for (const copy of fenced) {
      copy.promisedEpoch = Math.max(copy.promisedEpoch, copy.crashFence!.epoch);
      copy.shippedEarly = 0;
    }
    this.liftFences();
    return fenced;
  }

  /** With their next records, idle primaries can resume their epochs after a restart, which needs no room on the disk. */
  liftFences(): void {
    for (const copy of this.#shared.replicas.values()) if (copy.shippedEarly === 0) copy.crashFence = undefined;
  }

  #goAhead(copy: PartitionReplica, now: Instant): boolean {
    const { reign, durable } = copy;
    if (!reign?.open || reign.cursors.size === 0 || !this.policy!.allows(reign.epoch, now)) return false;
    const { lagEntriesMax = 128 } = this.policy!;
    // A primary with a full disk cannot open the later epoch, and could then not help a replica that is behind.
    for (const { mode, acked } of reign.cursors.values())
      if (mode !== 'live' || durable - acked >= lagEntriesMax) return false;
    if (copy.crashFence?.epoch !== reign.epoch + 1) {
      copy.crashFence = { epoch: reign.epoch + 1, record: Infinity };
      copy.crashFence.record = persist(this.#shared, copy);
    }
    if (copy.recorded < copy.crashFence.record) return false;
    for (const cursor of reign.cursors.values()) this.#shipper.advanced(this.#peers.get(cursor.node)!, cursor);
    this.#ahead.push(copy);
    return true;
  }

  /** A follower shows an entry once it knows that a quorum has it. This message leaves before the client's response. */
  #announceSync(): void {
    const byNode = new Map<NodeId, HeartbeatItem[]>();
    for (const copy of this.#ahead)
      for (const cursor of copy.reign?.cursors.values() ?? []) {
        if (cursor.mode === 'detached') continue;
        const items = byNode.get(cursor.node) ?? [];
        items.push(heartbeatItem(copy.reign!, cursor, copy.durable));
        byNode.set(cursor.node, items);
      }
    for (const [node, items] of byNode) this.#peers.send(this.#peers.get(node), { kind: 'heartbeat', items });
  }
}
