import type { EngramError, NodeId } from '@engram/kernel';
import type { SwimMember } from '../membership/member-view.js';
import type { Payload } from '../swim-node.js';

/** Options of `request` and `query`. */
export interface RequestOptions {
  /** Selects the handler: 1 to 64 bytes of UTF-8. @default the handler without a topic */
  readonly topic?: string;
  /** Includes the time to connect and to wait behind other requests. @default 10_000 */
  readonly timeoutMs?: number;
  /** Rejects with the signal's reason, and aborts the signal of the handler. */
  readonly signal?: AbortSignal;
}

/** Options of `query`. */
export interface QueryOptions<M = Uint8Array> extends RequestOptions {
  /** Selects the members to ask, for example by their metadata. It runs on this node, once the member's metadata has arrived. @default all running members */
  readonly filter?: (member: SwimMember<M>) => boolean | undefined;
}

/** What a handler knows about a request. */
export interface RequestContext {
  /** The member that asks. */
  readonly from: NodeId;
  /** Aborted when nobody waits for the answer any more: after a timeout or an abort, or when either side is gone. */
  readonly signal: AbortSignal;
}

/**
 * Answers a request. Returning nothing sends an empty answer. The caller gets the message of an exception, and of an
 * `EngramError` also the code, the hint and the details.
 */
export type RequestHandler = (
  bytes: Uint8Array,
  context: RequestContext,
) => Payload | void | PromiseLike<Payload | void>;

/** The outcome of a query. Each running member is in one of the two maps, under its name, unless the filter has turned it down. */
export interface QueryResult {
  readonly answers: ReadonlyMap<string, Uint8Array>;
  /** Members that did not answer, have no route, or whose metadata did not come in time for the filter, each with its error. */
  readonly failed: ReadonlyMap<string, EngramError>;
}

/** Requests between members, on a `SwimNode` or on the `swim` of a cluster node. */
export interface SwimRequests<M = unknown> {
  /**
   * Sends a request to a member, which may be this node, and resolves with the answer of its handler. The request is
   * delivered at most once. `details.mayHaveRun` of an error is false if it is certain that no handler has seen it.
   *
   * Rejects with `unavailable` if the member is not alive, or dies, leaves or restarts meanwhile; `deadline_exceeded`
   * after `timeoutMs`; `route_not_found` if it has no handler; `payload_too_large` if the request or the answer exceeds
   * the limit of either side; `overloaded` if too many requests wait already; and `precondition_failed` if the member has no
   * version in common with this node. If the handler throws an `EngramError`, it rejects with its code, and after any other error with `internal`.
   */
  request(member: string | { readonly name: string }, bytes: Payload, options?: RequestOptions): Promise<Uint8Array>;

  /**
   * Answers the requests and queries of one topic. Handlers run concurrently. Returns a function that removes the
   * handler; requests that it has begun are still answered.
   * @throws EngramError `invalid_argument` if the topic has a handler already
   */
  handle(handler: RequestHandler, options?: { readonly topic?: string }): () => void;

  /**
   * Sends a request to every running member that `filter` selects, including this node. Resolves when each has answered or
   * failed.
   */
  query(bytes: Payload, options?: QueryOptions<M>): Promise<QueryResult>;

  /**
   * The smoothed round-trip time of this node's probes to a member, in milliseconds; 0 for this node. Undefined until
   * the member has answered a probe, and once it is gone.
   */
  rttMs(member: string | { readonly name: string }): number | undefined;
}
