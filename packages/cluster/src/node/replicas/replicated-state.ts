import type { LogEntry } from '@engram/replication';
import type { AppliedEntry, ReplicaRecord, ReviewedEntry } from '@engram/replication/core';
import type { ReplicaContents } from './replica-contents.js';

/**
 * What a cluster replicates: a state per partition, changed by the entries of the log.
 *
 * An entry is applied once it is durable on this node, and it may not be durable anywhere else yet. After a failover
 * replicas apply the same entries in another order, and an entry may arrive in a snapshot and again from the log. So
 * the same set of entries must give the same state, in any order and with repetitions. A counter that adds 1 per entry
 * counts wrongly; one that keeps the highest total of each writer does not.
 */
export interface ReplicatedState {
  /** Applies durable entries in log order. A node whose state machine throws here takes no more writes. */
  apply(entries: readonly AppliedEntry[]): void;
  /**
   * The state of a partition at this moment, for a new replica of it.
   *
   * @param seq Entries after this one may be left out, because the replica gets them from the log.
   */
  openSnapshot(partition: number, seq?: number): StateSnapshot;
  /** Adds a part of a snapshot to the state and removes nothing. @throws when the part cannot be read */
  merge(partition: number, part: Uint8Array): void;
  /** Removes the state of a partition that this node no longer replicates. Resolves to whether there was any. */
  remove(partition: number): Promise<boolean>;
  /** Throws for an operation that `apply` could not apply, so that it never enters the log. @default none is refused */
  check?(operation: Uint8Array): void;
  /** Called at the start. Throws if the state lacks entries that the replica records count. @internal */
  checkComplete?(records: readonly ReplicaRecord[]): void;
  /** Returns a promise if these entries must not enter the log yet. The whole log waits, and refuses them if it rejects. @internal */
  prepareFor?(entries: readonly LogEntry[]): Promise<void> | undefined;
  /**
   * Resolves operations of a failed primary against the present state, before they are appended again. Writes to the
   * same keys wait until `release` is called. @default they are appended as they are
   *
   * @param mayBeCommitted By operation, whether a quorum may have acknowledged it. That takes a primary that was promoted without a majority.
   */
  review?(operations: readonly Uint8Array[], mayBeCommitted?: readonly boolean[]): Promise<ReviewedState>;
  /** Where the state is kept when it survives a restart by itself. */
  readonly storage: StateStorage;
  /** Lets replicas be compared and repaired. @default they are not compared */
  readonly contents?: ReplicaContents;
}

/** The state of a partition at the moment of `openSnapshot`, read in parts. */
export interface StateSnapshot {
  /**
   * The part after `cursor`, of about `bytesMax` bytes.
   *
   * @param cursor `next` of the part before, or '' for the first part.
   */
  read(cursor: string, bytesMax: number): { readonly bytes: Uint8Array; readonly next: string };
}

/** Result of `review`: the entries to append, while other writes to the same keys wait. */
export interface ReviewedState {
  readonly entries: readonly ReviewedEntry[];
  /** Lets the waiting writes continue. Called when the entries are applied, or after 2 seconds. */
  release(): void;
}

/** How much room a disk has for writes that add data. */
export interface StorageRoom {
  /** `low`: no new ones are taken. `exhausted`: those of other primaries are refused too. */
  readonly level: 'ok' | 'low' | 'exhausted';
  /** Whether that many new ones, of that size in all, are taken. */
  fits(payloadBytes: number, count: number): boolean;
}

/** Storage of a replicated state. New entries wait for it when it falls behind. */
export interface StateStorage {
  /** Whether the storage is so far behind that new entries must wait for `flush`. */
  isSaturated(): boolean;
  /** Resolves when everything that was applied or merged is durable. */
  flush(): Promise<void>;
  /** Why nothing can be made durable at the moment, as a clause such as `its disk is full`. @default nothing */
  problem?(): string | undefined;
  /** The room that its disk keeps for writes that free some. @default none is kept */
  readonly room?: StorageRoom | undefined;
  /** Bytes of a snapshot that may be merged before the storage is flushed. @default 8 MiB */
  readonly mergedBytesMax?: number;
  /** The last entry of each partition that was applied, by partition. */
  positions(): ReadonlyMap<number, { readonly epoch: number; readonly seq: number }>;
}
