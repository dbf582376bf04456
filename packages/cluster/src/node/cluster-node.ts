import type { NodeId } from '@engram/kernel';
import type { Listenable } from '@engram/kernel/node';
import type { AckLevel, SessionToken } from '@engram/replication/core';
import type { MemberState } from '@engram/swim';
import type { PartitionShard } from './calls/shards.js';
import type { ClusterSwim } from './membership/cluster-swim.js';
import type { LeaveOptions } from './leave.js';
import type { ClusterNodeEvents } from './node-events.js';
import type { RecoverOptions, RecoveryReport } from './recovery/recovery-report.js';
import type { Durability } from './replicas/replicated-log.js';
import type { Store } from './store/store.js';
import type { ReplicatedValue, ValueOptions } from './turns/replicated-value.js';
import type { Leader, LockAttempt, TakesTurns, Turn, TurnOptions } from './turns/turn.js';
import type { LostMajority } from './watch/majority-watch.js';
import type { NodeMetrics } from './watch/node-watch.js';

/** How durable an entry must be when `append` resolves, and how long to try. */
export interface AppendOptions {
  /** @default the policy of the cluster */
  readonly ack?: AckLevel;
  /** Time for all attempts together, in milliseconds. @default 10000 */
  readonly timeoutMs?: number;
  /** Ends the wait, and the call rejects with its reason. The entry may be applied all the same. */
  readonly signal?: AbortSignal | undefined;
}

/** Where the state of a key is, as this node sees it. */
export interface ReplicaView {
  /** The node that takes writes. Undefined until the map of the cluster is known. */
  readonly primary: NodeId | undefined;
  /** Whether that is this node, and its lease is valid. */
  readonly isPrimary: boolean;
  /** Whether this node has a replica. Without one its state machine does not know the key. */
  readonly isReplica: boolean;
  /** Number of entries that the replica here lacks. Undefined if that cannot be known. */
  readonly entriesMissing: number | undefined;
}

/** A node of the cluster, as this node sees it. */
export interface ClusterMember {
  readonly id: NodeId;
  /** `host:port` of its membership. */
  readonly address: string;
  /** `alive`, `suspect`, `dead` or `left`. */
  readonly state: MemberState;
  readonly isSelf: boolean;
}

/** The node of `startClusterNode` has this too. */
export interface ListsShards {
  /**
   * Lists all partitions with their live replicas, for `createSearch` of `@engram/query`. A replica responds with what `searchPartition`
   * of the state machine returns, or rejects if it may lack an append that a quorum had acknowledged when it was asked.
   *
   * ```ts
   * const search = createSearch({ shards: () => node.shards(), order, key });
   * ```
   *
   * @throws EngramError `precondition_failed` if `searchPartition` is missing
   */
  shards<Query, Result>(): Record<string, PartitionShard<Query, Result>>;
}

/** What every running node has, whatever it replicates. Later releases may add members, so do not implement it. */
export interface RunningNode extends TakesTurns, Listenable, AsyncDisposable {
  readonly id: NodeId;
  /** `host:port` for the `peers` option of other nodes. */
  readonly address: string;
  /**
   * Resolves when the cluster accepts writes and has as many voters and replicas as its live nodes allow, and the
   * replicas of this node have caught up. A node that has been ready stays so, even if its cluster loses a majority.
   *
   * @throws EngramError when the node has failed, or with the reason of the signal
   */
  ready(options?: { readonly signal?: AbortSignal }): Promise<void>;
  /** What a node that is not ready waits for. Undefined when it is ready. */
  readonly waitsFor: string | undefined;
  /** Why this node takes no part in the cluster any more. Undefined while it does. */
  readonly failure: string | undefined;
  /** The nodes that this one knows of, itself included, sorted by id. Nodes that are gone stay listed for some time. */
  members(): readonly ClusterMember[];
  /** What has had no majority for about ten seconds. Undefined while the voters and all partitions have one. */
  readonly lostMajority: LostMajority | undefined;
  /** Returns the state and the counters of this node. It asks no other node. */
  metrics(): NodeMetrics;
  /**
   * Like `lock`, but does not wait in line: if another call has or awaits the name, `work` does not run.
   *
   * @param options `timeoutMs` limits the wait for a majority. It is 10000 by default.
   */
  tryLock<Result>(
    name: string,
    work: (turn: Turn) => Result | PromiseLike<Result>,
    options?: TurnOptions,
  ): Promise<LockAttempt<Result>>;
  /**
   * Asks a majority which node leads or holds a name. Undefined if none does. A failed holder is named until its lease has
   * expired, so use the answer to route or to display, and the token to fence.
   */
  leaderOf(name: string, options?: ValueOptions): Promise<Leader | undefined>;
  /**
   * A small value that a majority of the cluster agrees on, such as a setting. Every node sees each change of it.
   *
   * ```ts
   * const rate = await node.value<number>('rate').change((present = 0) => present + 1);
   * ```
   */
  value<Value>(name: string): ReplicatedValue<Value>;
  /** Calls the listener for each event. Returns a function that removes it. */
  on<Name extends keyof ClusterNodeEvents>(name: Name, listener: (about: ClusterNodeEvents[Name]) => void): () => void;
  /**
   * Removes a node from the cluster permanently. Resolves when its replicas are on other nodes, so that it can be stopped.
   * That may take minutes; the signal ends only the waiting. With an empty data directory the node may join again.
   *
   * @throws EngramError `precondition_failed` when too few nodes would remain for all replicas
   */
  removeNode(id: string, options?: { readonly signal?: AbortSignal }): Promise<void>;
  /**
   * Waits for this node's turn, hands over to other nodes, then closes. Writes continue elsewhere without a failover. The node
   * keeps its vote and its replicas for its return, unless the leave is permanent, or enough other nodes can take them.
   * `close` ends the wait.
   *
   * @throws EngramError `unavailable` if it gave up while the cluster needed it. The node is closed then too.
   */
  leave(options?: LeaveOptions): Promise<void>;
  /** Closes without a hand-over of partitions. Everything that was acknowledged is on disk. */
  close(): Promise<void>;
}

/** The metrics of a node that has a store. */
export interface ClusterNodeMetrics extends NodeMetrics {
  /** What the replicas on this node hold. Bytes are counted as for `storeBytesMax`. */
  readonly store: { readonly keys: number; readonly bytes: number };
}

/** What `startClusterNode` returns. Later releases may add members, so do not implement it. */
export interface ClusterNodeHandle extends RunningNode {
  /** The node's membership, for requests, shared maps and `ownersOf`, with the same port, seeds and keys. */
  readonly swim: ClusterSwim;
  /**
   * Keys and values that all nodes share. Each name has keys of its own.
   *
   * ```ts
   * await node.store<Session>('sessions').set(id, session, { ttlMs: 3_600_000 });
   * ```
   */
  store<Value = unknown>(name?: string): Store<Value>;
  metrics(): ClusterNodeMetrics;
  /**
   * Appends an entry for a key, on whichever node is its primary. Resolves once enough replicas have it on disk.
   * Attempts that failed are repeated until the timeout, so an entry may be applied more than once.
   *
   * @throws EngramError `details.indeterminate` is true if the entry may be applied all the same.
   */
  append(key: string, payload: Uint8Array, options?: AppendOptions): Promise<Durability>;
  /** Returns which node takes writes for a key, and how complete the replica on this node is. */
  replica(key: string): ReplicaView;
  /**
   * Returns what `readKey` of the state machine returns on the primary of the key. The read is linearizable: it reflects
   * every append that a quorum had acknowledged when it began. It works on any node, and retries through a failover.
   *
   * @throws EngramError `unavailable` or `deadline_exceeded` without a quorum; `precondition_failed` if `readKey` is
   *   missing or fails
   */
  read(key: string, options?: ValueOptions): Promise<Uint8Array>;
  /** Resolves when this node has applied the entry of a token from `append`. False after the timeout, 5000 ms by default. */
  waitFor(token: SessionToken, timeoutMsOrOptions?: number | ValueOptions): Promise<boolean>;
  /**
   * After the loss of a majority, gives up the nodes that are not running and makes a cluster of the others. Resolves
   * when that takes writes. Call it on any survivor, and only if the lost nodes are stopped and not merely cut off. It
   * changes nothing in a cluster that has its majorities.
   *
   * @throws EngramError `precondition_failed` if a survivor has failed; `deadline_exceeded`
   */
  recover(options?: RecoverOptions): Promise<RecoveryReport>;
  /**
   * Ends an upgrade: no node can go back to an earlier release. Call it on any one
   * node. Resolves to whether anything changed.
   *
   * @throws EngramError `precondition_failed` while a node is not upgraded
   */
  finalizeUpgrade(options?: { readonly signal?: AbortSignal }): Promise<boolean>;
}
