import type { EngramError } from '@engram/kernel';

/** What the cluster needs of a replicated state to compare the replicas of a partition, and to repair them. */
export interface ReplicaContents {
  /** Sum of the fingerprints of all records. Replicas with the same records have the same digest. */
  digest(partition: number): number;
  /**
   * Earlier digests, with the entry that was the last applied one. All replicas must note them at the same entries. They let
   * partitions be compared that are never at rest.
   */
  marks(partition: number): readonly DigestAt[];
  /** The records after a key, by key, at most `limit`. `after` is '' for the first ones. */
  fingerprints(partition: number, after: string, limit: number): readonly KeyFingerprint[];
  /** These records, as a part of a snapshot. Those that do not exist are left out. */
  read(partition: number, keys: readonly string[]): Uint8Array;
  /**
   * Appends the records of such a part to the log. Called on a primary that lacks them.
   *
   * @param areLater Whether they replace mutable records of the primary, which was promoted without a majority.
   */
  append(partition: number, part: Uint8Array, areLater?: boolean): Promise<void>;
  /**
   * Whether a later write replaces the record. Such a record is repaired through the log, because a copy that is sent beside it could
   * arrive after that write. @default none is
   */
  isMutable?(key: string): boolean;
  /** Whether records of a partition, or of any, wait for their primary. A decommissioned node stays in the roster until none does. @default none does */
  hasUnsent?(partition?: number): boolean;
  /** Reads all records from the disk, so that the digests show which are damaged. Never rejects. @default none can be */
  verify?(): Promise<void>;
}

/** The primaries of the partitions, for records that were accepted while their primary could not be reached. */
export interface Primaries {
  /** Whether a replica may accept them, unless the keys have a policy of their own. */
  readonly partitionPolicy: 'majority' | 'available';
  /** Why this node may accept none, whatever the policies say. Undefined if it may. @default it may */
  readonly refusal?: EngramError | undefined;
  /** Whether `append` makes sense now. */
  canReach(partition: number): boolean;
  /**
   * Has the primary append these records to its log, unless it has them. Resolves once they are replicated.
   *
   * @param part A part of a snapshot.
   * @throws EngramError when they may not be in the log. Calling it again does no harm.
   */
  append(partition: number, part: Uint8Array): Promise<void>;
  /**
   * Asks the other replicas for records that are damaged here. Resolves once all are taken or every replica has had its
   * turn, and never rejects.
   *
   * @param take Receives each answer as a part of a snapshot, and returns how many of its records it has taken.
   */
  fetch?(partition: number, keys: readonly string[], take: (part: Uint8Array) => number): Promise<void>;
}

/** The digest of a partition at an entry of its log. */
export interface DigestAt {
  readonly epoch: number;
  readonly seq: number;
  readonly digest: number;
}

/** A record, as replicas compare it. */
export interface KeyFingerprint {
  readonly key: string;
  readonly fingerprint: number;
  /** Whether it only says that the key was removed. */
  readonly isTombstone: boolean;
}
