import { EngramError, nowMs, type Clock, type ClusterId, type ErrorCode, type NodeId } from '@engram/kernel';
import { backgroundClock } from '@engram/kernel/internal/node';
import { RequestStreams, type PeerDialer } from '@engram/cluster/internal/node';
import { MemoryDefinition, type MessageCodec, type MethodDefinition } from '@engram/rpc';
import { requestIdHeader, sessionHeader } from '@engram/rpc/internal/headers';
import { decodeMessage, encodeMessage } from '@engram/rpc/internal/node';
import { CircuitBreaker, type CircuitBreakerOptions } from './circuit-breaker.js';
import {
  addressUnknown,
  clientCancelled,
  deadlineExceeded,
  peerUnreachable,
  refusedLater,
  requireAdmitted,
} from './forward-failures.js';
import { clientHeader, forwardedByHeader, provisionalHeader } from './forwarded.js';
import { retryAgeHeader } from './retry-age.js';

/**
 * Methods with one request and one answer. `storeStream` is not forwarded as a stream, because its items belong to
 * several nodes.
 */
export type UnaryMethods = Omit<typeof MemoryDefinition.methods, 'storeStream'>;
/** A method that can be forwarded to another node. */
export type ForwardableMethod = keyof UnaryMethods;
/** The request of a method. */
export type RequestOf<Method extends ForwardableMethod> =
  UnaryMethods[Method]['requestType'] extends MessageCodec<infer Request> ? Request : never;
/** The answer of a method. */
export type ResponseOf<Method extends ForwardableMethod> =
  UnaryMethods[Method]['responseType'] extends MessageCodec<infer Response> ? Response : never;

/** How other nodes are reached. */
export interface PeerRequestsOptions {
  /** The cluster that this node belongs to. */
  readonly clusterId: () => ClusterId | undefined;
  /** Opens the streams to other nodes: `links.dialer`. */
  readonly dialer: PeerDialer;
  /** Timeout for connecting and for the handshake with the other node, in milliseconds. @default 500 */
  readonly connectTimeoutMs?: number;
  readonly breaker?: CircuitBreakerOptions;
  /** @default the machine's */
  readonly clock?: Clock;
}

/** Details of the client call that is forwarded. */
export interface ForwardedCall {
  /** Reads a key of its metadata: `context.header`. */
  readonly header: (name: string) => string | undefined;
  /** Time limit for the call, in milliseconds. */
  readonly deadlineMs: number;
  /** Id of the request in the logs of this node. It is forwarded, so that the logs of both nodes can be correlated. */
  readonly requestId?: string;
  /** Whether the call may be repeated without a different result. @default for reads, and with an idempotency key */
  readonly idempotent?: boolean;
  readonly signal?: AbortSignal | undefined;
  /** Receives the metadata of the answer. If it throws, the call fails with that error. */
  readonly onAnswer?: (header: (name: string) => string | undefined) => void;
}

const forwardedKeys = [
  'traceparent',
  'tracestate',
  'x-engram-consistency',
  provisionalHeader,
  retryAgeHeader,
  sessionHeader,
  clientHeader,
];
const reads: ReadonlySet<ForwardableMethod> = new Set([
  'get',
  'list',
  'recall',
  'listSpaces',
  'getSpace',
  'listPatterns',
  'listConflicts',
] as const);
/** Methods whose answers may be large. */
const largeAnswers: ReadonlySet<ForwardableMethod> = new Set([
  'list',
  'recall',
  'listSpaces',
  'listPatterns',
  'listConflicts',
] as const);
/** Requests from this size on are large. */
const largeRequestBytes = 64 * 1024;
/** The most bytes of large requests that may wait for the answers of one node. */
const largeRequestBytesMax = 128 * 1024 * 1024;

type CallOutcome = Awaited<ReturnType<NonNullable<ReturnType<RequestStreams['to']>>['call']>>;

interface Terms {
  readonly method: string;
  readonly request: Buffer;
  readonly safe: boolean;
  readonly idempotent: boolean;
}

/**
 * Forwards calls of the Memory service to the node that can answer them, over streams on which both nodes have proved
 * that they know a key of the cluster.
 */
export class PeerRequests {
  readonly #options: PeerRequestsOptions;
  readonly #breakers = new Map<NodeId, CircuitBreaker>();
  /** Small requests must not wait behind large ones, so each kind has a stream of its own to every node. */
  readonly #small: RequestStreams;
  readonly #large: RequestStreams;
  readonly #clock: Clock;
  #closed: Promise<unknown> | undefined;

  constructor(options: PeerRequestsOptions) {
    const { dialer, connectTimeoutMs = 500, clock = backgroundClock } = options;
    this.#options = options;
    this.#clock = clock;
    const streams = { dialer, connectTimeoutMs, clock };
    this.#small = new RequestStreams(streams);
    this.#large = new RequestStreams({ ...streams, requestBytesMax: largeRequestBytesMax });
  }

  /** Waits a while for requests in progress. Must be called before the connections are closed. */
  async close(): Promise<void> {
    await (this.#closed ??= Promise.all([this.#small.close(), this.#large.close()]));
  }

  /**
   * Returns the answer of the other node, or throws its error. A request that did not arrive, or that is idempotent, is
   * sent a second time when the connection breaks.
   *
   * @throws EngramError of the other node; `unavailable` or `deadline_exceeded`, with `details.indeterminate` when a
   *   write may have happened; `not_ready` while this node belongs to no cluster.
   */
  async forward<Method extends ForwardableMethod>(
    to: NodeId,
    name: Method,
    request: RequestOf<Method>,
    call: ForwardedCall,
  ): Promise<ResponseOf<Method>> {
    if (this.#options.clusterId() === undefined)
      throw new EngramError('not_ready', 'This node belongs to no cluster yet.');
    const before = call.header(forwardedByHeader);
    if (before !== undefined) {
      throw new EngramError(
        'unavailable',
        `The call was already forwarded by ${before}, and is not forwarded again to ${to}.`,
        {
          hint: 'The nodes do not have the same cluster map yet. Try again in a moment.',
          details: { node: to },
        },
      );
    }
    const method = MemoryDefinition.methods[name] as unknown as MethodDefinition<RequestOf<Method>, ResponseOf<Method>>;
    const bytes = encodeMessage(method.requestType, request, `the request of ${method.name}`);
    const safe = reads.has(name);
    const isLarge = largeAnswers.has(name) || bytes.byteLength >= largeRequestBytes;
    const idempotent =
      call.idempotent ?? (safe || (request as { idempotencyKey?: string }).idempotencyKey !== undefined);
    const terms = { method: method.name, request: bytes, safe, idempotent };
    const answer = await this.#send(isLarge ? this.#large : this.#small, to, terms, call);
    return decodeMessage(method.responseType, answer, `the answer of ${method.name}`);
  }

  /** Makes a call of this node on the stream that its clients' small requests take, so it fails where they would. @internal */
  async probe(to: NodeId, method: string, timeoutMs: number): Promise<CallOutcome | undefined> {
    if (this.#closed !== undefined) return undefined;
    return this.#small.to(to)?.call({ method, request: Buffer.alloc(0), metadata: new Map(), timeoutMs });
  }

  async #send(
    streams: RequestStreams,
    to: NodeId,
    { method, request, safe, idempotent }: Terms,
    { deadlineMs, signal, header, requestId, onAnswer }: ForwardedCall,
  ): Promise<Uint8Array> {
    let sinceMs = nowMs(this.#clock);
    const endsAtMs = sinceMs + deadlineMs;
    const breaker = this.#breaker(to);
    requireAdmitted(breaker, to, sinceMs);
    let metadata = passed(header, requestId);
    let written = false;
    for (let tries = 1; ; tries += 1, sinceMs = nowMs(this.#clock)) {
      const sender = streams.to(to);
      // While this node stops it reaches nobody. An attempt before may have arrived.
      if (sender === undefined) throw written && !safe ? refusedLater(addressUnknown(to)) : addressUnknown(to);
      const outcome = await sender.call({ method, request, metadata, timeoutMs: endsAtMs - sinceMs, signal });
      if (sender.connected) breaker.succeeded();
      if (outcome.kind === 'answered') {
        onAnswer?.((name) => outcome.metadata.get(name));
        return outcome.response;
      }
      if (outcome.kind === 'refused') throw written && !safe ? refusedLater(outcome.error) : outcome.error;
      written ||= outcome.written;
      const failed = {
        to,
        written,
        safe,
        cause: outcome.kind === 'disconnected' ? (outcome.end.error ?? outcome.end.reason) : undefined,
      };
      if (outcome.kind !== 'disconnected')
        throw outcome.kind === 'cancelled' ? clientCancelled(failed) : deadlineExceeded(failed, deadlineMs);
      const { error } = outcome.end;
      if (!written && error !== undefined && !lostOnTheWay.has(error.code)) throw error;
      if (!sender.connected) breaker.failed(nowMs(this.#clock), sinceMs);
      if (tries > 1 || (written && !idempotent) || breaker.state(nowMs(this.#clock)) === 'open')
        throw peerUnreachable(failed);
      if (written && !safe) {
        const ageMs = Number(metadata.get(retryAgeHeader) ?? 0) + nowMs(this.#clock) - sinceMs;
        metadata = new Map([...metadata, [retryAgeHeader, String(Math.ceil(ageMs))]]);
      }
    }
  }

  #breaker(to: NodeId): CircuitBreaker {
    let breaker = this.#breakers.get(to);
    if (breaker === undefined) this.#breakers.set(to, (breaker = new CircuitBreaker(this.#options.breaker)));
    return breaker;
  }
}

/** Errors of a lost connection. A stream that ends with any other error was refused by the other node. */
const lostOnTheWay: ReadonlySet<ErrorCode> = new Set(['unavailable', 'deadline_exceeded', 'internal'] as const);

/** Metadata of the client that is forwarded. */
function passed(header: ForwardedCall['header'], requestId: string | undefined): ReadonlyMap<string, string> {
  const metadata = new Map<string, string>();
  for (const key of forwardedKeys) {
    const value = header(key);
    if (value !== undefined) metadata.set(key, value);
  }
  if (requestId !== undefined && requestId !== '') metadata.set(requestIdHeader, requestId);
  return metadata;
}
