/**
 * A state that a cluster replicates. Keys are spread over partitions, and each node holds some of them.
 *
 * An entry is applied once it is durable on this node, and it may not be durable on any other node yet. After a
 * failover replicas apply the same entries in another order, and after a restart or a snapshot they apply some again.
 * So the contract is: **the same set of entries gives the same state, in any order and with repetitions.** A counter
 * that adds 1 for each entry breaks it. One that keeps the highest total of each writer does not.
 */
export interface StateMachine {
  /**
   * Applies entries that are durable on this node. Must not throw and must not be async: an entry in the log is applied
   * again at every start. Refuse bad payloads before `append`, or in `check`.
   */
  apply(entries: readonly Entry[]): void;
  /** Throws for a payload that `apply` could not apply, so that it never enters the log. @default none is refused */
  check?(payload: Uint8Array): void;
  /**
   * Returns the state of all keys in the range, in parts that `merge` accepts. Called for each changed partition as the log
   * grows, and for a new replica. With more than some thousand keys, keep the state by partition.
   */
  snapshot(range: KeyRange): Iterable<Uint8Array>;
  /** Adds a part of a snapshot of the range to the state. Removes nothing. */
  merge(part: Uint8Array, range: KeyRange): void;
  /**
   * Removes the state of all keys in the range, because this node no longer replicates them.
   * @default it stays in memory until the next start
   */
  remove?(range: KeyRange): void;
  /**
   * Returns the state of one key, for `read` on any node. Runs on the primary of the key. Must change nothing, and must
   * not be async. @default `read` fails
   */
  readKey?(key: string, partition: number): Uint8Array;
  /**
   * Returns the best `limit` hits of one partition, for `shards` on any node. Runs on a replica that is up to date. Must change
   * nothing, and must not be async. The query and the result may be whatever a store takes as a value. @default `shards` fails
   */
  searchPartition?(query: unknown, scope: { readonly partition: number; readonly limit: number }): unknown;
}

/** An appended payload, with the partition of its key. */
export interface Entry {
  readonly partition: number;
  /** The bytes that were appended. */
  readonly payload: Uint8Array;
}

/** The keys of one partition. */
export interface KeyRange {
  readonly partition: number;
  /** Whether a key belongs to the partition. Selects the keys to return, merge or remove. */
  holds(key: string): boolean;
}
