import type { ClusterId, NodeId, Random } from '@engram/kernel';
import type { LogEntry } from '../entry.js';
import type { Counters } from './counters.js';
import type { EntryChecksum } from './entry-checksum.js';
import type { LogWriter } from './log-writer.js';
import type { ReplicationEffect } from './messages.js';
import type { ResolvedReplicationOptions } from './options.js';
import { PartitionReplica } from './partition-replica.js';
import type { RecentEntries } from './recent-entries.js';
import type { WireEntry } from './wire.js';

/** The identity of this node. */
export interface Identity {
  readonly clusterId: ClusterId;
  readonly nodeId: NodeId;
  /** The id of the local disk. It is drawn when the data directory is created and never copied to another disk. */
  readonly storageId: string;
}

/** State that the parts of the replication core share. */
export interface ReplicationContext {
  readonly self: Identity;
  options: ResolvedReplicationOptions;
  readonly checksum: EntryChecksum;
  readonly random: Random;
  readonly replicas: Map<number, PartitionReplica>;
  /** The replica of each `persist-replica` in flight, by its id. */
  readonly records: Map<number, PartitionReplica>;
  readonly writer: LogWriter;
  readonly recent: RecentEntries;
  readonly counters: Counters;
  /** Effects of the current event, in order. */
  effects: ReplicationEffect[];
  nextId(): number;
}

export function replicaOf(shared: ReplicationContext, partition: number): PartitionReplica {
  let copy = shared.replicas.get(partition);
  if (copy === undefined) {
    copy = new PartitionReplica(partition);
    shared.replicas.set(partition, copy);
  }
  return copy;
}

/** Requests that the record of the replica is persisted. Returns the id of the request. */
export function persist(shared: ReplicationContext, copy: PartitionReplica): number {
  const id = shared.nextId();
  copy.promiseRecorded = copy.promisedEpoch;
  copy.recordAsked = id;
  shared.records.set(id, copy);
  shared.effects.push({ kind: 'persist-replica', id, record: copy.record() });
  return id;
}

export function toWire(shared: ReplicationContext, entry: LogEntry): WireEntry {
  return {
    epoch: entry.epoch,
    hlc: entry.hlc,
    origin: entry.origin,
    payload: entry.payload,
    checksum: shared.checksum.of(entry),
  };
}

/** Returns the received entry at its position, or undefined if its checksum does not match. */
export function fromWire(
  shared: ReplicationContext,
  partition: number,
  seq: number,
  wire: WireEntry,
): LogEntry | undefined {
  const entry: LogEntry = {
    partition,
    epoch: wire.epoch,
    seq,
    hlc: wire.hlc,
    origin: wire.origin,
    payload: wire.payload,
  };
  return shared.checksum.of(entry) === wire.checksum ? entry : undefined;
}
