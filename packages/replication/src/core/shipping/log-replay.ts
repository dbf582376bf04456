import type { Lsn } from '../lsn.js';
import type { LoggedEntry, ReplicaRecord } from './messages.js';
import { PartitionReplica } from './partition-replica.js';

/**
 * Rebuilds the replicas of a node from their records and the log. It keeps no entry, so its memory does not depend on the length
 * of the log. The core that starts from it takes over its replicas.
 */
export class LogReplay {
  readonly replicas = new Map<number, PartitionReplica>();
  /** The position of the first entry that was added. */
  first: Lsn | undefined;

  constructor(records: Iterable<ReplicaRecord>) {
    for (const record of records) this.replicas.set(record.partition, new PartitionReplica(record.partition, record));
  }

  replicaOf(partition: number): PartitionReplica {
    let replica = this.replicas.get(partition);
    if (!replica) this.replicas.set(partition, (replica = new PartitionReplica(partition)));
    return replica;
  }

  /** Adds the next entry of the log. Returns the reason if it does not continue its replica. */
  add({ lsn, entry }: LoggedEntry): string | undefined {
    const { partition, epoch, seq } = entry;
    const replica = this.replicaOf(partition);
    if (lsn > replica.lastLsn) {
      if (seq !== replica.durable + 1)
        return `entry ${lsn} is number ${seq} of partition ${partition}, where ${replica.durable + 1} should follow`;
      if (epoch < replica.lineage.epoch)
        return `entry ${lsn} is of epoch ${epoch} of partition ${partition}, after epoch ${replica.lineage.epoch} began`;
    }
    this.first ??= lsn;
    replica.replay(entry, lsn);
    return undefined;
  }
}
