/** Puts HTTP and gRPC in front of a node. MCP and the page are routes of HTTP. */
import { forNodes, type Access, withOneOwner } from '@engram/api/access';
import { connectionLimit } from '@engram/api/connection-limit';
import { startGrpcServer, type GrpcServer } from '@engram/api/grpc';
import { Admission, createHttpServer, NodeReports, type HttpLimits, type HttpServer } from '@engram/api/http';
import type { ServerMetrics } from '@engram/api/metrics';
import type { Models } from '@engram/api/models';
import type { NodeCertificates } from '@engram/api/tls';
import type { Tracing } from '@engram/api/tracing';
import { printableConfig, type Config, type LoadedConfig } from '@engram/cli/config';
import { unplaced } from '@engram/cluster/internal/node';
import type { OpenedNode } from '@engram/engine/internal/open-node';
import { admitted, operationsAlone, RequestQueues, type OperationsFor } from '@engram/engine/internal/node';
import { formatAddress, isLoopback, parseAddress } from '@engram/kernel/internal/core';
import { systemClock } from '@engram/kernel/node';
import { turnForShortWork, type CloseStack } from '@engram/kernel/internal/node';
import type { Logger } from 'pino';
import { listenHttp } from './listen.js';
import type { OpenedBackups } from './open-backups.js';

export interface ApiParts {
  readonly node: OpenedNode;
  readonly access: Access | undefined;
  /** Throws while no client may be answered. */
  readonly admitClient: (() => void) | undefined;
  readonly models: Models;
  readonly backup: OpenedBackups;
  readonly certificates: NodeCertificates;
  readonly metrics: ServerMetrics;
  readonly tracing: Tracing | undefined;
  readonly log: Logger;
  /** What health reports besides the state of the node. */
  readonly warnings: () => readonly string[];
  /** Whether the node is about to stop. */
  readonly isStopping: () => boolean;
  readonly onHttpRequest: () => void;
  readonly onShutdownRequested: () => void;
}

export interface Apis {
  readonly http: HttpServer;
  /** `host:port` with the port that was bound. */
  readonly httpAddress: string;
  readonly grpc: GrpcServer;
}

export async function openApis(loaded: LoadedConfig, parts: ApiParts, stack: CloseStack): Promise<Apis> {
  const { config } = loaded;
  const { node, access, admitClient, models, backup, certificates, metrics, tracing, log } = parts;
  const { engine, membership, replicated, routed, accountant } = node;

  // A request passes the keys, its queue, the models and tracing, and then reaches the router or the engine.
  const ofNode: OperationsFor = routed
    ? (caller) => routed.for(caller)
    : operationsAlone(tracing?.followRecalls(engine) ?? engine);
  const traced = tracing?.beside(ofNode) ?? ofNode;
  const queues = new RequestQueues(systemClock);
  const ofClients = admitted(models.addTo(traced), { queues, turn: turnForShortWork });
  const shared = {
    engine,
    operationsFor: access ? access.forClients(ofClients) : withOneOwner(ofClients),
    admission: new Admission(config.limits.stores_in_flight, config.limits.request_bytes_in_flight),
    answers: new Admission(Infinity, config.limits.request_bytes_in_flight),
    log,
    metrics,
    tracing,
  };

  const connections = connectionLimit(config.limits.connections);
  const http = createHttpServer({
    ...shared,
    queues,
    access,
    membership,
    accountant,
    limits: httpLimits(config, connections),
    allowedHosts: ownHosts(config),
    tls: certificates.clients,
    warnings: parts.warnings,
    isStopping: parts.isStopping,
    models: models.status,
    isLocal: isLoopback(config.server.http_bind.host),
    effectiveConfig: () => printableConfig(loaded),
    ...(replicated && {
      placement: replicated,
      operator: replicated,
      addressOf: (id) => replicated.addressOf(id, 'http'),
    }),
    backups: backup.backups,
    restores: backup.restores,
    purges: node.purges,
    nodeReports: stack.use(new NodeReports(node, replicated ?? unplaced)),
    admitClient,
    onRequest: parts.onHttpRequest,
    onShutdownRequested: parts.onShutdownRequested,
  });
  stack.use(http);
  const httpAddress = await listenHttp(http, config.server.http_bind);

  const grpc = await startGrpcServer({
    ...shared,
    bind: formatAddress(config.server.grpc_bind),
    peerHost: loaded.peerHost,
    authorize: access ? (path, authorization) => access.authorizeCall(path, authorization) : admitClient,
    isReady: () => accountant.readiness({ isStopping: parts.isStopping() }).ready,
    cluster: { membership, placement: replicated ?? unplaced, accountant, operator: replicated, access },
    forwardedFor: forNodes(admitted(traced, { queues, turn: turnForShortWork, areForwarded: true }), access),
    limits: {
      maxMessageBytes: config.network.max_message_size,
      connectionsMax: connections,
      messageTimeoutMs: config.server.body_timeout_ms,
    },
    tls: certificates,
    ...(replicated && { peers: backup.answering(replicated) }),
    isNodeAt: (ip) =>
      membership.nodes().some(({ address }) => address !== undefined && parseAddress(address)?.host === ip),
  });
  stack.defer(() => grpc.close(0));
  if (grpc.peerHostFailure)
    log.warn(
      { host: loaded.peerHost, reason: grpc.peerHostFailure.message },
      'the gRPC port cannot be opened for nodes on other machines; choose another with server.grpc_bind or --grpc-port',
    );
  if (connections < config.limits.connections)
    log.warn(
      { connections, configured: config.limits.connections },
      'the open file limit of this process is too low for limits.connections; raise it with ulimit -n',
    );
  return { http, httpAddress, grpc };
}

/** The host names under which clients and other nodes reach this node, including the configured ones. */
function ownHosts({ server, cluster }: Config): readonly string[] {
  return [
    server.http_bind.host,
    cluster.swim.bind.host,
    ...(cluster.advertise ? [cluster.advertise.host] : []),
    ...server.allowed_hosts,
  ];
}

function httpLimits({ limits, server }: Config, connectionsMax: number): HttpLimits {
  return {
    bodyBytesMax: limits.body_bytes,
    lineBytesMax: limits.line_bytes,
    batchBodyBytesMax: limits.batch_body_bytes,
    batchItemsMax: limits.batch_items,
    storesInFlightMax: limits.stores_in_flight,
    requestBytesInFlightMax: limits.request_bytes_in_flight,
    connectionsMax,
    headersTimeoutMs: server.headers_timeout_ms,
    bodyTimeoutMs: server.body_timeout_ms,
    requestTimeoutMs: server.request_timeout_ms,
    keepAliveTimeoutMs: server.keep_alive_timeout_ms,
  };
}
