import { randomBytes } from 'node:crypto';
import { after, EngramError, OptionsError, type Clock, type ErrorCode } from '@engram/kernel';
import { systemClock } from '@engram/kernel/node';
import {
  MemoryDefinition,
  toGrpcService,
  type CallTime,
  type FinishedCall,
  type GrpcServiceOptions,
} from '@engram/rpc';
import { ClusterDefinition, limitReadAhead, toCallHandler, standardServices } from '@engram/rpc/internal/node';
import type { Accept, ClusterDriver, PeerLinks, PeerTls } from '@engram/cluster/internal/node';
import { logVerbosity, ServerCredentials, setLogVerbosity, type Server, type ServerOptions } from '@grpc/grpc-js';
import { Admission } from '../http/admission.js';
import { backgroundClock, LongWork } from '@engram/kernel/internal/node';
import {
  fromClient,
  memoryCalls,
  operationsAlone,
  type Engine,
  type MemoryOperations,
  type OperationName,
  type OperationsFor,
} from '@engram/engine/internal/node';
import type { ClientTls } from '../tls/client-tls.js';
import type { Tracing } from '../tracing/tracing.js';
import { BoundedServer } from './bounded-server.js';
import { clusterService, type ClusterServiceParts } from './cluster-service.js';
import { boundRequests } from './request-bounds.js';
import { memoryService, type GrpcMetrics } from './memory-service.js';
import { isBug, isRefusal, RefusalLog, type RefusalLogger } from '../refusal-log.js';
import { isVerbose } from '../verbose.js';

/** The part of the engine that gRPC needs. */
export type GrpcEngine = MemoryOperations & Pick<Engine, 'nodeId' | 'recallTimeoutMs'>;

/** Limits of the gRPC server. */
export interface GrpcLimits {
  /** Largest message in either direction, in bytes. A larger request is refused before it is read. @default 4 MiB */
  readonly maxMessageBytes?: number;
  /** Maximum number of concurrent calls per connection. Clients queue further ones. @default 128 */
  readonly maxConcurrentStreams?: number;
  /**
   * Maximum number of concurrent `StoreStream` calls on this node. Each has up to two batches in progress and one
   * that waits. @default 64
   */
  readonly maxStoreStreams?: number;
  /**
   * Maximum number of open connections. Further ones are closed. One address may use a tenth of them. @default 10000
   */
  readonly connectionsMax?: number;
  /** How long a message may take to arrive after its first byte, in ms. @default 30000 */
  readonly messageTimeoutMs?: number;
  /** How long a connection may be idle before the server sends a keepalive ping, in ms. @default 30000 */
  readonly keepaliveMs?: number;
  /** How long the server waits for the answer to a ping before it closes the connection, in ms. @default 10000 */
  readonly keepaliveTimeoutMs?: number;
}

export interface GrpcServerOptions {
  /** `host:port`. Port 0 takes any free port. */
  readonly bind: string;
  /** A further host on which the port accepts other nodes, but no clients. `bind` must then be on loopback. */
  readonly peerHost?: string | undefined;
  readonly engine: GrpcEngine;
  /** Executes the calls of clients. @default the engine */
  readonly operationsFor?: OperationsFor;
  /** Throws for a call that the client may not make. `operationsFor` checks the spaces. @default nothing is refused */
  readonly authorize?: ((path: string, authorization: string | undefined) => void) | undefined;
  /** What `grpc.health.v1` reports. @default ready until it stops */
  readonly isReady?: () => boolean;
  /** Executes the calls that other nodes forward. @default as those of clients */
  readonly forwardedFor?: OperationsFor;
  /** A pino logger, or an object with these methods. Only failures are logged, and at level `debug` each call. */
  readonly log: GrpcLog;
  readonly metrics?: GrpcMetrics;
  /** @default nothing is traced */
  readonly tracing?: Tracing | undefined;
  readonly limits?: GrpcLimits;
  /** Limits the requests in progress, shared with HTTP. @default a separate one for 256 MiB */
  readonly admission?: Admission;
  /**
   * Limits the bytes of answers that clients have not read yet, shared with HTTP. @default a separate one for 256
   * MiB
   */
  readonly answers?: Admission;
  /** Takes the connections of other nodes to this port. Calls that they forward are answered like calls of clients. */
  readonly peers?: Pick<ClusterDriver, 'answerForwarded'> & {
    readonly links: Pick<PeerLinks, 'accept' | 'forwardedAnswered'>;
  };
  /** Serves `engram.v1.Cluster`. @default it is not served */
  readonly cluster?: ClusterServiceParts;
  /** Whether a node of the cluster has this IP address. @default none has */
  readonly isNodeAt?: (address: string) => boolean;
  /** Certificates. @default none: clients and nodes speak without TLS */
  readonly tls?: { readonly clients: ClientTls | undefined; readonly nodes: PeerTls | undefined };
  /** Dependencies on the machine, which simulations replace. @default those of the machine */
  readonly ports?: GrpcServerPorts;
}

/** The part of a pino logger that gRPC needs. */
export interface GrpcLog extends RefusalLogger {
  /** @default not `debug` */
  readonly level?: string;
  debug?(details: object, message: string): void;
}

export interface GrpcServerPorts extends CallTime {
  /** Creates the server that listens. It passes the connections of other nodes to `acceptPeer`. */
  readonly makeServer: (options: ServerOptions, acceptPeer: Accept | undefined) => Server;
  /** Prefix of the request ids that this node generates. */
  readonly requestIdPrefix: string;
}

export interface GrpcServer {
  /** `host:port` with the port that was bound. */
  readonly address: string;
  /** Why the port could not be opened on `peerHost`. */
  readonly peerHostFailure?: Error | undefined;
  /**
   * Refuses new calls, ends streams between two batches, and lets other calls finish. After `graceMs` the remaining
   * connections are closed. Resolves when no connection is open.
   */
  close(graceMs: number): Promise<void>;
}

/**
 * Starts the gRPC server.
 *
 * @throws EngramError `address_in_use` or `invalid_config`; OptionsError for a limit that is not a positive integer.
 */
export async function startGrpcServer(options: GrpcServerOptions): Promise<GrpcServer> {
  const { bind, engine, log, metrics, ports, tracing } = options;
  const limits = resolveGrpcLimits(options.limits);
  const stopping = new AbortController();
  const { operationsFor = operationsAlone(engine), forwardedFor = operationsFor } = options;
  const calls = {
    recallTimeoutMs: engine.recallTimeoutMs,
    messageBytesMax: limits.maxMessageBytes,
  };
  const handlers = memoryService({
    ...calls,
    operationsFor: (caller) => operationsFor(fromClient(caller)),
    metrics,
    storeStreamsMax: limits.maxStoreStreams,
    stopping: stopping.signal,
    tracing,
  });
  const refusals = new RefusalLog(log, ports?.clock ?? backgroundClock);
  const serviceOptions: GrpcServiceOptions = {
    messageBytesMax: limits.maxMessageBytes,
    newRequestId: requestIds(ports?.requestIdPrefix),
    node: engine.nodeId,
    onFinished: observing((finished) => countCall(finished, metrics), log, refusals),
    ...(ports ? { time: ports } : { turns: () => new LongWork() }),
  };
  const { definition, implementation } = toGrpcService(MemoryDefinition, handlers, serviceOptions);
  // grpc-js writes unstructured lines to standard error about problems that it also reports as errors.
  if (process.env['GRPC_VERBOSITY'] === undefined) setLogVerbosity(logVerbosity.NONE);
  const acceptPeer: Accept | undefined =
    options.peers && ((connection, from, certified) => options.peers?.links.accept(connection, from, certified));
  const boundClients = boundRequests({
    admission: options.admission ?? new Admission(Infinity, requestBytesMax),
    messageTimeoutMs: limits.messageTimeoutMs,
    answers: options.answers ?? new Admission(Infinity, requestBytesMax),
    authorize: options.authorize,
    onRefused: (path, { code }) => metrics?.failed(operationOf[path.slice(clientPaths.length)]!, code),
  });
  // Health and reflection need no key, like /readyz and /openapi.json. So they take nothing from the budget of clients.
  // Neither do the calls about the cluster, which check their keys themselves and must work while clients use all of it.
  const standardBudget = new Admission(Infinity, standardBytesMax);
  const boundStandard = boundRequests({
    admission: standardBudget,
    answers: standardBudget,
    messageTimeoutMs: limits.messageTimeoutMs,
    sentBytesMax: 16_384,
    onRefused: () => undefined,
  });
  const server = (
    ports?.makeServer ??
    ((given, accept) =>
      new BoundedServer(
        given,
        {
          connectionsMax: limits.connectionsMax,
          connectionsOfAddressMax: Math.ceil(limits.connectionsMax / 10),
          silentMs: limits.messageTimeoutMs,
          isNodeAt: options.isNodeAt ?? (() => false),
          peerHost: options.peerHost,
        },
        accept && options.tls?.nodes ? options.tls.nodes.accepting(accept) : accept,
        options.tls?.clients,
      ))
  )(
    {
      'grpc.max_receive_message_length': limits.maxMessageBytes,
      'grpc.max_concurrent_streams': limits.maxConcurrentStreams,
      'grpc.keepalive_time_ms': limits.keepaliveMs,
      'grpc.keepalive_timeout_ms': limits.keepaliveTimeoutMs,
      // Otherwise two servers could listen on one port and share its connections without an error.
      'grpc.so_reuseport': 0,
      interceptors: [
        (method, call) => (method.path.startsWith(clientPaths) ? boundClients : boundStandard)(method, call),
        // Two batches in progress and one that waits keep the network, the processor and the disk busy.
        limitReadAhead(1),
      ],
    },
    acceptPeer,
  );
  server.addService(definition, implementation);
  if (options.cluster) {
    const onFinished = observing(() => undefined, log, refusals);
    const service = toGrpcService(ClusterDefinition, clusterService(options.cluster), {
      ...serviceOptions,
      onFinished,
    });
    server.addService(service.definition, service.implementation);
  }
  const others = options.cluster ? [ClusterDefinition.fullName] : [];
  for (const standard of standardServices({
    isReady: options.isReady ?? (() => true),
    stopping: stopping.signal,
    others,
  }))
    server.addService(standard.definition, standard.implementation);
  const forwarded = memoryCalls({ ...calls, operationsFor: forwardedFor, areForwarded: true });
  options.peers?.answerForwarded({
    answer: toCallHandler(MemoryDefinition, tracing?.followCalls(forwarded) ?? forwarded, {
      ...serviceOptions,
      onFinished: observing(({ method, seconds }) => metrics?.answeredForwarded(operationOf[method]!, seconds), log),
    }),
    stopping: stopping.signal,
  });
  const port = await listen(server, bind);
  return {
    address: `${bind.slice(0, bind.lastIndexOf(':'))}:${port}`,
    peerHostFailure: server instanceof BoundedServer ? server.peerHostFailure : undefined,
    close(graceMs) {
      stopping.abort();
      const forwardedAnswered = options.peers?.links.forwardedAnswered();
      return shutDown(server, forwardedAnswered, graceMs, ports?.clock).finally(() => refusals.close());
    },
  };
}

function resolveGrpcLimits(limits: GrpcLimits = {}): Required<GrpcLimits> {
  const resolved = {
    maxMessageBytes: 4 * 1024 * 1024,
    maxConcurrentStreams: 128,
    maxStoreStreams: 64,
    connectionsMax: 10_000,
    messageTimeoutMs: 30_000,
    keepaliveMs: 30_000,
    keepaliveTimeoutMs: 10_000,
    ...limits,
  };
  for (const [name, value] of Object.entries(resolved)) {
    if (!Number.isSafeInteger(value) || value < 1) throw new OptionsError(name, 'must be a whole number of at least 1');
  }
  return resolved;
}

/** The path prefix of the methods for clients. */
const clientPaths = `/${MemoryDefinition.fullName}/`;

const requestBytesMax = 256 * 1024 * 1024;

/** Enough for 2048 open calls, of which streams take at most half. */
const standardBytesMax = 64 * 1024 * 1024;

const operationOf: Readonly<Record<string, OperationName>> = {
  Store: 'store',
  StoreStream: 'store_batch',
  Recall: 'recall',
  Get: 'get',
  Forget: 'forget',
  List: 'list',
  ListSpaces: 'spaces',
  GetSpace: 'spaces',
  ListPatterns: 'patterns',
  SetSpacePolicy: 'set_space_policy',
  ListConflicts: 'conflicts',
  DecideConflict: 'conflicts',
  ForgetMatching: 'forget_matching',
  DeleteSpace: 'delete_space',
};

/** The call of a client, or one that another node forwards: `from` is then its id. */
function logCall({ method, call, seconds, error }: FinishedCall, log: GrpcLog): void {
  const { requestId, peer: from } = call;
  const code = error === undefined ? 'ok' : codeOf(error);
  log.debug?.({ requestId, method, from, code, ms: Math.round(seconds * 1_000) }, 'answered a call');
}

function codeOf(error: unknown): ErrorCode {
  return error instanceof EngramError ? error.code : 'internal';
}

function countCall({ method, seconds, error }: FinishedCall, metrics: GrpcMetrics | undefined): void {
  const operation = operationOf[method]!;
  if (error !== undefined) metrics?.failed(operation, codeOf(error));
  // For a stream, each batch is an operation and was counted when it was answered.
  else if (method !== 'StoreStream') metrics?.succeeded(operation, seconds);
}

/**
 * Counts each call, and logs an internal error with the request id that the client received.
 *
 * @param refusals Absent for forwarded calls, because the node of the client logs their refusal.
 */
function observing(
  count: (finished: FinishedCall) => void,
  log: GrpcLog,
  refusals?: RefusalLog,
): (finished: FinishedCall) => void {
  const logsAll = isVerbose(log);
  return (finished) => {
    const { method, call, error } = finished;
    if (logsAll) logCall(finished, log);
    count(finished);
    if (error instanceof EngramError && isRefusal(error.code))
      refusals?.add(error, { requestId: call.requestId, method });
    if (error === undefined || !isBug(codeOf(error))) return;
    log.error(
      { err: error, method, requestId: call.requestId, peer: call.peer },
      'gRPC call failed with an unexpected error',
    );
  };
}

/** Generates request ids. The random prefix makes them unique across restarts. */
function requestIds(prefix = randomBytes(4).toString('hex')): () => string {
  let count = 0;
  return () => `${prefix}-g${(count++).toString(36)}`;
}

async function listen(server: Server, bind: string): Promise<number> {
  try {
    return await new Promise<number>((resolve, reject) => {
      server.bindAsync(bind, ServerCredentials.createInsecure(), (error, port) =>
        error === null ? resolve(port) : reject(error),
      );
    });
  } catch (cause) {
    server.forceShutdown();
    const message = cause instanceof Error ? cause.message : String(cause);
    if (message.includes('EADDRINUSE')) {
      throw new EngramError('address_in_use', `gRPC cannot listen on ${bind}: the address is already in use.`, {
        hint: 'Stop that process, or choose another address with server.grpc_bind.',
        cause,
      });
    }
    throw new EngramError('invalid_config', `gRPC cannot listen on ${bind}: ${message}.`, {
      hint: 'Choose an address of this machine with server.grpc_bind.',
      cause,
    });
  }
}

function shutDown(
  server: Server,
  forwardedAnswered: Promise<void> | undefined,
  graceMs: number,
  clock: Clock = systemClock,
): Promise<void> {
  return new Promise((resolve) => {
    const cancelForce = after(clock, graceMs, () => {
      server.forceShutdown();
      // The connections to nodes that cannot be reached any more would close only minutes later.
      resolve();
    });
    server.tryShutdown(() => {
      void Promise.resolve(forwardedAnswered).then(() => {
        cancelForce();
        resolve();
      });
    });
  });
}
