import type { NodeId } from '@engram/kernel';

/** Options of `recover`. */
export interface RecoverOptions {
  /** Only reports what a recovery would give up. @default false */
  readonly dryRun?: boolean;
  /** In milliseconds. It includes the time until membership takes the lost nodes for dead. @default 180000 */
  readonly timeoutMs?: number;
  /** Ends the wait, and the call rejects with its reason. The recovery goes on. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * What is left of some data. `whole`: every write that a quorum acknowledged, which takes a majority of the voters and of
 * its replicas. `behind`: writes may be missing. `gone`: no replica, so it begins empty.
 */
export type RecoveredState = 'whole' | 'behind' | 'gone';

/** What a recovery has given up, or would give up. */
export interface RecoveryReport {
  /** False if the voters and all partitions had their majorities. Nothing was changed then. */
  readonly isNeeded: boolean;
  /** The nodes that form the cluster, including new ones. */
  readonly survivors: readonly NodeId[];
  /** The nodes whose disks are given up. A node that came back with an empty disk is a survivor too. */
  readonly lostNodes: readonly NodeId[];
  /** The numbers of the partitions, as the state machine sees them. */
  readonly partitions: Readonly<Record<RecoveredState, readonly number[]>>;
  /** What is left of everything that `value()` has stored. */
  readonly values: RecoveredState;
  /** What is left of the partition of a key. */
  stateOf(key: string): RecoveredState;
}
