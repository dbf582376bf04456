import type { ServiceHost } from '@engram/kernel/node';
import type { Store } from '../node/store/store.js';
import type { LockAttempt, Turn, TurnOptions } from '../node/turns/turn.js';
import type { CallMetrics } from '../node/watch/call-watch.js';
import type { Scope } from './client/scope.js';

/** When a call of `lead` or `lock` gives up, and how long a silent holder keeps the name. */
export interface ClusterLockOptions extends TurnOptions {
  /**
   * A holder that has crashed, stalled or lost its cluster loses the name after this many milliseconds, 500 at least. The
   * lease is renewed after a third of that. @default 10000
   */
  readonly leaseMs?: number | undefined;
}

/** When a call of `publish` gives up. */
export interface PublishOptions {
  /** How long the call retries, in milliseconds. @default 10000 */
  readonly timeoutMs?: number | undefined;
  /** Ends the wait, and the call rejects with its reason. A message may be delivered all the same. */
  readonly signal?: AbortSignal | undefined;
}

/** When a call of `subscribe` gives up, and who is told of lost messages. */
export interface SubscribeOptions extends PublishOptions {
  /** Called when the subscription works again after an interruption, before any later message. Some may be missing. */
  readonly onMissed?: (() => unknown) | undefined;
}

/** What one process knows of its use of the cluster. Later releases may add fields. */
export interface ClusterMetrics {
  /** Whether the node of the directory runs in this process. */
  readonly holdsNode: boolean;
  /** Open connections to nodes. */
  readonly connections: number;
  /** By method, such as `store.get` or `lock`. A method appears with its first call. */
  readonly calls: Readonly<Record<string, CallMetrics>>;
}

/** The state of the cluster, as this process finds it. Later releases may add fields. */
export interface ClusterHealth {
  /** Whether a node responds to this process, and accepts it. */
  readonly isReachable: boolean;
  /** Whether the voters and all partitions have a majority, and a node that responds reaches their primaries. Calls need both. */
  readonly hasMajority: boolean;
  /** Whether they keep it if any one node fails. */
  readonly canLoseNode: boolean;
  /** Why `hasMajority` is false, for a person. */
  readonly problem: string | undefined;
}

/** What `openCluster` returns. Later releases may add members, so do not implement it. */
export interface Cluster extends AsyncDisposable {
  /** Keys and values that all processes share. Each name has keys of its own. */
  store<Value = unknown>(name?: string): Store<Value>;
  /**
   * Runs `work` once, while no other call has this name, and returns its result. A lock is not reentrant.
   *
   * @throws What `work` throws. EngramError `unavailable` with `details.indeterminate` if the lock was lost before `work`
   *   returned; `deadline_exceeded`, `overloaded`, `shutting_down`
   */
  lock<Result>(
    name: string,
    work: (turn: Turn) => Result | PromiseLike<Result>,
    options?: ClusterLockOptions,
  ): Promise<Result>;
  /** Like `lock`, but `work` does not run if another call has the name. `timeoutMs` is 10000 by default. */
  tryLock<Result>(
    name: string,
    work: (turn: Turn) => Result | PromiseLike<Result>,
    options?: ClusterLockOptions,
  ): Promise<LockAttempt<Result>>;
  /**
   * Runs `work` in one of the processes that call `lead` with this name. When the signal aborts, `work` must return; it is
   * called again when this process leads again. Resolves when `work` returns while it leads, and at `close`.
   */
  lead(name: string, work: (turn: Turn) => unknown, options?: ClusterLockOptions): Promise<void>;
  /**
   * Sends text or bytes, up to 1 MiB, to the present subscribers of the topic in all processes, and returns their number.
   * Each gets it at most once, after the earlier messages of this process. It is not stored.
   *
   * @throws EngramError `deadline_exceeded`, with `details.indeterminate` if it may have been sent; `payload_too_large`, `overloaded`
   */
  publish(topic: string, message: string | Uint8Array, options?: PublishOptions): Promise<number>;
  /**
   * Calls `listener` with each message that is published once this has resolved: text as a string, and bytes as a `Buffer`.
   * Returns a function that ends the subscription at once, and resolves when `publish` no longer counts it.
   */
  subscribe<Message extends string | Uint8Array = string | Uint8Array>(
    topic: string,
    listener: (message: Message) => unknown,
    options?: SubscribeOptions,
  ): Promise<() => Promise<void>>;
  /**
   * Connects, and resolves when the cluster takes writes. With a directory, it also waits until that node has caught up.
   * After 10 s it logs what it waits for.
   *
   * @throws EngramError for what waiting cannot mend, such as a wrong key; or the reason of the signal
   */
  ready(options?: { readonly signal?: AbortSignal }): Promise<void>;
  /** Asks the nodes how the cluster is. An outage is a result, which takes `timeoutMs`, 2000 by default. */
  health(options?: { readonly timeoutMs?: number; readonly signal?: AbortSignal }): Promise<ClusterHealth>;
  /** Returns the counters of this process. It asks no node, and opens nothing. */
  metrics(): ClusterMetrics;
  /** Lets open calls finish, releases the locks, and stops the node if this process holds it. No data depends on it. */
  close(): Promise<void>;
  /** The machine that this process runs on. */
  readonly host: ServiceHost;
  /** @internal */
  readonly scope?: Pick<Scope, 'place' | 'nameOf'>;
  /** The time of day by the clocks of the nodes, never ahead of them. @internal */
  timeOfDay(): Promise<number>;
  /** What `socketIoAdapter` sends its messages through. @internal */
  busOf(topic: string): object;
}

/** The members of a `Cluster` that the adapters ask for. A wrapper of your own needs no others. */
export type AdapterCluster = Omit<Cluster, 'health' | 'publish' | 'subscribe'>;
