/**
 * The HTTP server of a node. Routes declare the schemas of their requests and answers. This file contains what all
 * routes share: reading bodies, validating requests, answering errors, and limiting the work in progress.
 */
import { OpenConnections } from '../open-connections.js';
import { randomBytes } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { EngramError, type NodeId } from '@engram/kernel';
import { unplaced, type ClusterAdmin, type PlacementView } from '@engram/cluster/internal/node';
import {
  fastify,
  LogController,
  type FastifyBaseLogger,
  type FastifyError,
  type FastifyReply,
  type FastifyRequest,
  type RawServerDefault,
} from 'fastify';
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox';
import type { Access } from '../access/access.js';
import { KeyAdmin } from '../access/key-admin.js';
import { SingleNodeMembership, peersOf, type Membership } from '@engram/cluster/internal/membership';
import { noClusterAdmin } from '../health/cluster-admin.js';
import type { ServerMetrics } from '../metrics/index.js';
import { publishOpenApi } from '../openapi/openapi.js';
import {
  admitted,
  notAdmitted,
  operationsAlone,
  RequestQueues,
  type OperationsFor,
  Accountant,
} from '@engram/engine/internal/node';
import { systemClock } from '@engram/kernel/node';
import { backgroundClock, turnForShortWork, wallClockMs } from '@engram/kernel/internal/node';
import { givenRequestId, requestIdHeader } from '@engram/rpc/internal/headers';
import { acceptFirst } from './accept-first.js';
import { Admission } from './admission.js';
import { boundAnswers } from './answers.js';
import { auditRoutes } from './authorize.js';
import { admitBodies, hasBody, readBodies } from './bodies.js';
import { callerOf } from './caller.js';
import { enforceChecks, requestChecks } from './checks.js';
import type { HttpEngine, HttpServer, PrintableValue, RouteContext } from './context.js';
import { answerClientError, errorResponse, toEngramError } from './errors.js';
import { httpsServer } from './https.js';
import { KnownHosts } from './known-hosts.js';
import { resolveHttpLimits, type HttpLimits } from './limits.js';
import { lingerOnClose } from './linger.js';
import { PrimaryHeader } from './primary-header.js';
import { allSchemas, resources } from './resources.js';
import { begunOf } from './short-path/begun.js';
import { addShortPath, type FailedRequest } from './short-path/routes.js';
import { isBug, isRefusal, RefusalLog } from '../refusal-log.js';
import { isVerbose } from '../verbose.js';
import { jsonOf } from '@engram/common/well-formed-json';
import type { Backups, Restores } from '@engram/backup/node';
import type { ClientTls } from '../tls/client-tls.js';
import type { Tracing } from '../tracing/tracing.js';
import { answerUnknownRoutes } from './unknown-routes.js';
import { requestValidators, validationError } from '@engram/contract/requests/validation';

export interface HttpServerOptions {
  readonly engine: HttpEngine;
  /** Executes requests about memories. @default the engine */
  readonly operationsFor?: OperationsFor;
  /** Those in which the requests of `operationsFor` wait. @default separate ones */
  readonly queues?: RequestQueues;
  /** Checks the keys of clients. `operationsFor` must check them as well. @default everybody may do everything */
  readonly access?: Access | undefined;
  /** @default a node that runs alone */
  readonly membership?: Membership;
  /** A pino logger, or an object with its methods. Only failures of the server are logged, not each request. */
  readonly log: FastifyBaseLogger;
  readonly metrics: ServerMetrics;
  /** @default nothing is traced */
  readonly tracing?: Tracing | undefined;
  readonly limits?: HttpLimits;
  /** Limits the requests in progress, possibly shared with gRPC. @default a separate one with the limits above */
  readonly admission?: Admission;
  /**
   * Limits the bytes of answers that clients have not read yet, possibly shared with gRPC. @default a separate one
   * with the same limit as for bodies
   */
  readonly answers?: Admission;
  /**
   * Host names of this node in addition to IP addresses and private names, which no stranger can register. `*`
   * allows every name.
   * @default none
   */
  readonly allowedHosts?: readonly string[];
  /** Whether only this machine can reach the node. Its only private name is then `localhost`. @default false */
  readonly isLocal?: boolean;
  /** Serves HTTPS instead of HTTP. The names of the certificate are host names of this node. @default HTTP */
  readonly tls?: ClientTls | undefined;
  /** What an operator should look at although the node works. @default nothing */
  readonly warnings?: () => readonly string[];
  /** Whether the node is about to stop. @default never */
  readonly isStopping?: () => boolean;
  /** The local models of this node. @default none */
  readonly models?: RouteContext['models'];
  /** Which node has which partitions. @default this node has all of them */
  readonly placement?: PlacementView;
  /** Says what works. @default one that asks no other node */
  readonly accountant?: Accountant;
  /** The HTTP address of a node, as `host:port`. @default responses name no primaries */
  readonly addressOf?: (node: NodeId) => string | undefined;
  /** @default refuses every admin command, because the node runs alone */
  readonly operator?: ClusterAdmin;
  /** Makes backups, and restores them. @default the routes for it answer that this node cannot */
  readonly backups?: Backups;
  readonly restores?: Restores;
  /** @default the route answers that this node cannot purge */
  readonly purges?: RouteContext['purges'];
  /** @default the list of nodes has only what membership knows */
  readonly nodeReports?: RouteContext['nodeReports'];
  /** Every effective configuration value, without secrets. @default none */
  readonly effectiveConfig?: () => readonly PrintableValue[];
  /** Throws while no client may be answered. @default clients are always answered */
  readonly admitClient?: (() => void) | undefined;
  /** Called when a request arrives. */
  readonly onRequest?: () => void;
  /** Called after the answer to `POST /api/v1/shutdown` was written. */
  readonly onShutdownRequested: () => void;
}

/** Node.js refuses a request line with headers above 16 KiB, so no path parameter can be longer. */
const HEADER_BYTES_MAX = 16_384;

/** How often timeouts are checked. A late request can exceed its time by as much. The default of Node.js is 30 s. */
const LATE_CHECK_MS = 5_000;

/** Validators depend only on the schemas, so all servers of a process share them. */
const validators = requestValidators(allSchemas);

/** Builds the server. `listen` starts it. `close` lets requests in flight finish and then stops. */
export function createHttpServer(options: HttpServerOptions): HttpServer {
  const {
    engine,
    queues = new RequestQueues(systemClock),
    operationsFor = admitted(operationsAlone(engine), { queues, turn: turnForShortWork }),
    log,
    metrics,
    effectiveConfig = () => [],
    placement = unplaced,
    operator = noClusterAdmin,
    onShutdownRequested,
    access,
    admitClient,
    onRequest = () => undefined,
  } = options;
  const membership = options.membership ?? new SingleNodeMembership(engine.nodeId, engine.status().startedAtMs);
  const accountant = options.accountant ?? new Accountant({ engine, membership, placement });
  const limits = resolveHttpLimits(options.limits);
  const admission = options.admission ?? new Admission(limits.storesInFlightMax, limits.requestBytesInFlightMax);
  const hosts = new KnownHosts({
    allowed: options.allowedHosts ?? [],
    certified: () => options.tls?.files.current.names ?? [],
    isLocal: options.isLocal ?? false,
    log,
    metrics,
  });
  const nextRequestId = requestIds();
  const idOf = ({ headers }: IncomingMessage): string => givenRequestId(headers[requestIdHeader]) ?? nextRequestId();

  const server: HttpServer = fastify<RawServerDefault>({
    loggerInstance: log,
    logController: new LogController({ disableRequestLogging: true }),
    childLoggerFactory: (logger) => logger,
    genReqId: (request) => begunOf(request)?.id ?? idOf(request),
    bodyLimit: limits.bodyBytesMax,
    requestTimeout: limits.requestTimeoutMs,
    keepAliveTimeout: limits.keepAliveTimeoutMs,
    http: {
      headersTimeout: limits.headersTimeoutMs,
      maxHeaderSize: HEADER_BYTES_MAX,
      connectionsCheckingInterval: Math.min(LATE_CHECK_MS, limits.headersTimeoutMs),
      // Node.js would answer without a body. The check of the host answers in the common error format.
      requireHostHeader: false,
    },
    ...(options.tls && { serverFactory: httpsServer(options.tls, limits.headersTimeoutMs, nextRequestId) }),
    // During shutdown, requests on open connections still get the answer of the engine.
    return503OnClosing: false,
    routerOptions: { maxParamLength: HEADER_BYTES_MAX },
    schemaController: {
      compilersFactory: {
        // The framework passes a collection of schemas for each scope. Here the schemas are the same in all scopes.
        buildValidator: (() =>
          ({ schema, httpPart }: { schema: object; httpPart?: string }) =>
            validators.validate(schema, httpPart)) as never,
        // Compiled serializers would save a microsecond per request but cost half a second at every start.
        buildSerializer: () => () => jsonOf,
      },
    },
    schemaErrorFormatter: (errors, part) => validationError(errors, part),
    frameworkErrors: (error, request, reply) => answerError(error, request, reply),
    clientErrorHandler: (error, socket) => answerClientError(error, socket, nextRequestId()),
  }).withTypeProvider<TypeBoxTypeProvider>();

  server.server.maxConnections = limits.connectionsMax;
  const open = new OpenConnections();
  // One address leaves room for others, such as whoever checks whether the node is alive.
  server.server.on('connection', (socket) => {
    if (!open.admit(socket, limits.connectionsMax, Math.ceil(limits.connectionsMax * 0.9))) socket.destroy();
  });
  acceptFirst(server.server, queues);
  server.server.maxRequestsPerSocket = 0;
  server.server.on('request', onRequest);
  // Expectations other than 100-continue are ignored, as RFC 9110 allows. By default Node.js answers a 417 without a
  // body.
  server.server.on('checkExpectation', (request, response) => server.routing(request, response));
  metrics.observe({
    status: () => engine.status(),
    pendingStores: () => admission.stores,
    lanes: () => queues.status(),
    swim: () => membership.metrics(),
    peers: () => peersOf(membership),
    discovery: () => membership.discoveryMetrics(),
    joined: () => membership.formation()?.state === 'joined',
    placement: () => placement,
    account: () => accountant.account(),
    hasLeft: (node) => membership.stateOf(node) === 'left',
  });

  const refusals = new RefusalLog(log, backgroundClock);
  server.addHook('onClose', async () => refusals.close());
  /** Counts and logs a failure. */
  const report = (error: unknown, { id, method, url, operation }: FailedRequest, consumes?: readonly string[]) => {
    const known = toEngramError(error, consumes) ?? unforeseen(error);
    if (operation) metrics.failed(operation, known.code);
    const response = errorResponse(known, id);
    // The query is not logged, because it may contain private text.
    const about = { requestId: id, method, path: url.split('?', 1)[0], code: known.code };
    if (isBug(known.code)) log.error({ err: error, ...about }, 'a request failed with an internal error');
    else if (isRefusal(known.code)) refusals.add(known, about);
    else log.debug(about, known.message);
    return response;
  };
  const answerError = (error: unknown, request: FastifyRequest, reply: FastifyReply): void => {
    const { id, method, url, routeOptions } = request;
    const failed = { id, method, url, operation: routeOptions?.config?.operation };
    const { status, headers, body } = report(error, failed, routeOptions?.schema?.consumes);
    // The rest of an unread body must not be parsed as the next request, so the connection closes after the client
    // has read the answer. The framework closes the connection after every bad body, which is unnecessary when the
    // body was read completely.
    if (request.raw.complete || !hasBody(request.headers)) void reply.removeHeader('connection');
    else lingerOnClose(request.raw, reply.raw);
    void reply
      .code(status)
      .headers(headers)
      .type('application/json; charset=utf-8')
      .serializer(JSON.stringify)
      .send(body);
  };
  server.setErrorHandler<FastifyError>((error, request, reply) => answerError(error, request, reply));

  for (const schema of allSchemas) server.addSchema(schema);
  boundAnswers(
    server,
    options.answers ?? new Admission(Infinity, limits.requestBytesInFlightMax),
    limits.bodyTimeoutMs,
  );
  options.tracing?.followHttp(server);
  const checks = requestChecks({ hosts, access, admitClient });
  enforceChecks(server, checks);
  if (isVerbose(log)) logAnswers(server, log);
  answerUnknownRoutes(server);
  auditRoutes(server, access);
  admitBodies(server, admission, limits);
  readBodies(server);
  publishOpenApi(server, engine.version);
  // The short path runs no hooks. A check belongs in `requestChecks`; a hook that must see every request is named here.
  if (options.tracing === undefined && !isVerbose(log)) {
    const { bodyBytesMax } = limits;
    addShortPath(server, {
      checks,
      admission,
      queues,
      validators,
      bodyBytesMax,
      log: server.log,
      idOf,
      onRequest,
      onFailed: (error, request) =>
        error === notAdmitted ? metrics.failed(request.operation!, notAdmitted.code) : report(error, request),
    });
  }
  const memoryFor: RouteContext['memoryFor'] = (request, signal) => operationsFor(callerOf(request, signal));
  const context: RouteContext = {
    engine,
    memoryFor,
    queues,
    membership,
    placement,
    accountant,
    primaries: new PrimaryHeader(engine.nodeId, placement, options.addressOf ?? (() => undefined)),
    operator,
    backups: options.backups,
    restores: options.restores,
    purges: options.purges,
    nodeReports: options.nodeReports,
    metrics,
    log,
    limits,
    validators,
    effectiveConfig,
    warnings: options.warnings ?? (() => []),
    isStopping: options.isStopping ?? (() => false),
    models: options.models ?? (() => []),
    onShutdownRequested,
    access,
    keys: access && new KeyAdmin(access.store, wallClockMs),
    wallClockMs,
  };
  // Registered as a plugin, so that the routes are added once the OpenAPI plugin can collect them.
  server.register(async (scope: HttpServer) => {
    for (const { routes } of resources) routes(scope, context);
  });
  return server;
}

/** Writes a line for each request. Only added where somebody wants to read them. */
function logAnswers(server: HttpServer, log: FastifyBaseLogger): void {
  server.addHook('onResponse', (request, reply, done) => {
    const { id: requestId, method, url } = request;
    const about = { requestId, method, path: url.split('?', 1)[0], status: reply.statusCode };
    log.debug({ ...about, ms: Math.round(reply.elapsedTime) }, 'answered a request');
    done();
  });
}

/** Generates request ids. The random prefix makes them unique across restarts. */
function requestIds(): () => string {
  const prefix = randomBytes(4).toString('hex');
  let count = 0;
  return () => `${prefix}-${(count++).toString(36)}`;
}

function unforeseen(cause: unknown): EngramError {
  return new EngramError('internal', 'The server failed while processing this request.', {
    hint: 'Search the server log for the request id.',
    cause,
  });
}
