import type { ClusterId, NodeId } from '@engram/kernel';
import type { Listenable, ServiceHost } from '@engram/kernel/node';
import type { Address, IdConflict } from '../core/index.js';
import type { SwimMember, SwimMembers } from './membership/member-view.js';
import type { FailedSeed } from './membership/seeds.js';
import type { SwimRequests } from './requests/swim-requests.js';
import type { Change, MessageEvent, SwimEvents, SwimEventType } from './swim-events.js';
import type { SwimMetrics } from './swim-metrics.js';

/** Options of every asynchronous method. */
export interface Waiting {
  /** Stops waiting and rejects with the signal's reason. An operation that has begun continues. */
  readonly signal?: AbortSignal;
}

/** The result of contacting the seeds. */
export interface Joined {
  /** Seeds that answered, as addresses. */
  readonly contacted: readonly Address[];
  /** Seeds that could not be resolved or did not answer, with the reason. The node keeps trying to reach them. */
  readonly failed: readonly FailedSeed[];
}

/** Bytes, or text that is sent as UTF-8. */
export type Payload = Uint8Array | string;

/**
 * One member of a cluster, in this process. Created by `createSwim`. Later releases may add members, so do not implement it.
 *
 * Asynchronous methods reject with an EngramError, or with the reason of the given signal. After `close` the error
 * is `shutting_down`. No input from the network causes an exception.
 */
export interface SwimNode<M = Uint8Array> extends SwimRequests<M>, Listenable, AsyncDisposable {
  readonly cluster: ClusterId;
  readonly name: NodeId;
  /** Where other nodes reach this one. It follows the machine's address if the node listens everywhere without `advertise`. */
  readonly address: Address;
  /** The bound port, for UDP and TCP. */
  readonly port: number;
  /** The machine that this node runs on. A shared map over the node uses it too. */
  readonly host: ServiceHost;
  /** All members that this node knows. Returns the same object until something changes. */
  readonly members: SwimMembers<M>;
  /** This node as a member of its own view. */
  readonly self: SwimMember<M>;
  /**
   * The id of the cluster; undefined while this node does not know it. Members of a cluster with the same name and
   * another id are refused.
   */
  readonly clusterId: string | undefined;

  /**
   * Asks the seeds, without joining, whether another process uses this node's name. If there is one, the process
   * that started later takes over the name when this node joins.
   *
   * Resolves with the address of the other process. Resolves with undefined if none answers or no seed could be
   * asked. A process that has died is not reported, even if other members still see it alive. Takes at most twice
   * `streamTimeoutMs`, and less once a seed has answered. Rejects with `not_ready` after the node has joined.
   */
  findIdConflict(options?: Waiting): Promise<IdConflict<M | undefined> | undefined>;

  /**
   * Makes this process the one that started later, whatever the clocks say, so that it takes the name over when it
   * joins. For a caller that knows that the other process has no right to the name. Rejects with `not_ready` after the
   * node has joined.
   */
  supersede(conflict: Pick<IdConflict, 'generation'>, options?: Waiting): Promise<void>;

  /**
   * Joins the cluster and contacts the seeds. Resolves shortly after the first has answered, or when all have failed;
   * without seeds, at once.
   *
   * If no seed answered, the join resolves with an empty `contacted` only if this node may be the first of its cluster:
   * it is a seed itself and the others are merely not running, a seed is running but has not joined yet, or no seed name
   * has an address yet. Any other node rejects with `unavailable`. In both cases the node has joined and keeps trying.
   * Allowed again after `leave`.
   */
  join(options?: Waiting): Promise<Joined>;
  /** Joins through these seeds as well as those of the options. They stay seeds until another call gives a list. */
  join(seeds: readonly string[], options?: Waiting): Promise<Joined>;

  /**
   * Refuses new requests, and gives running handlers and queued broadcasts up to `leaveTimeoutMs` to finish. Then
   * announces that this node leaves, and waits until it is acknowledged or `leaveTimeoutMs` has passed. A silent member
   * delays it by less than a second if another one stays. Resolves with the number of acknowledgements.
   */
  leave(options?: Waiting): Promise<{ readonly confirmed: number }>;

  /**
   * Stops without an announcement, like a crash. Other members detect the failure. The port is free when this
   * resolves.
   */
  close(): Promise<void>;

  /** Leaves, then closes. */
  [Symbol.asyncDispose](): Promise<void>;

  /**
   * Every change of a member after this call, in the order of the view. A consumer that falls more than
   * `changesBufferMax` changes behind receives one `resync` with the whole view instead of the changes that it
   * missed. Ends with the signal, with `close`, and when the consumer leaves the loop.
   */
  changes(options?: Waiting): AsyncIterableIterator<Change<M>>;

  /**
   * Calls `listener` with each event of this type. Returns a function that removes the listener. Listeners may call
   * any method of the node.
   * @throws EngramError `invalid_argument` for an unknown type
   */
  on<T extends SwimEventType>(type: T, listener: (event: SwimEvents<M>[T]) => void): () => void;

  /** Short for `on('message', listener)`. */
  onMessage(listener: (message: MessageEvent) => void): () => void;

  /** Publishes new metadata of this node. Rejects with `payload_too_large` beyond `metadataBytesMax`. */
  setMetadata(metadata: M, options?: Waiting): Promise<void>;

  /**
   * Sets the id of the cluster, after it was formed or its id was found elsewhere. Other members learn it from this
   * node. Allowed before `join`. Rejects with `id_conflict`, without any effect, if another id is known already.
   */
  setClusterId(clusterId: string, options?: Waiting): Promise<void>;

  /**
   * Sends a message to all other members, which get it once and in this node's order, as a `broadcast` event with
   * `{from, topic, bytes}`. A member that is more than a minute behind gets `broadcasts-missed` instead.
   *
   * Resolves when the message is queued, so a later request may overtake it. Waits while most members are far behind. Rejects with
   * `payload_too_large` beyond `messageBytesMax` or a member's limit, and with `overloaded` after a minute or if 4096 wait already.
   */
  broadcast(topic: string, bytes: Payload, options?: Waiting): Promise<void>;

  /**
   * Sends a message to one member, which receives it as a `message` event with `{from, bytes}`. By default it goes
   * over a stream, and the promise resolves when the member has received it. With `reliable: false` it is a single
   * datagram, and the promise resolves when it is sent. Rejects with `unavailable` if the member is not alive or
   * does not acknowledge, and with `overloaded` if too many messages wait already.
   */
  send(to: string, bytes: Payload, options?: Waiting & { readonly reliable?: boolean }): Promise<void>;

  /**
   * Probes a member next, out of turn. For callers that suspect a failure, for example because a connection broke.
   * A member gets at most two such probes between two regular ones.
   * The call alone does not make the member suspect. Has no effect for an unknown member or after `close`.
   */
  doubt(name: string): void;

  /**
   * Marks a dead member as `left`, and tells the other members. Rejects with `invalid_argument` unless the member is
   * dead or has left.
   */
  forget(name: string, options?: Waiting): Promise<void>;

  /** A snapshot of all counters and current values. */
  metrics(): SwimMetrics;
}
