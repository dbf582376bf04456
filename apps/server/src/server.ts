/**
 * The composition root: turns a configuration into a running node. Components start in the order of their
 * dependencies and stop in the reverse order.
 */
import { statfs } from 'node:fs/promises';
import { resolve } from 'node:path';
import type { RunningServer } from '@engram/cli/commands/started-server';
import { EngramError, formatAddress, isLoopback, isUnspecified, parseAddress, type Address } from '@engram/kernel';
import { refuseToLeave } from '@engram/cluster/node';
import { within } from '@engram/kernel/node';
import type { Logger } from 'pino';
import { forNodes } from '@engram/api/access/access';
import { withdrawLocalAccess } from '@engram/api/access/local-key';
import { openAccess, type OpenedAccess } from '@engram/api/access/open-access';
import { readinessOf } from '@engram/api/health/node-health';
import type { MembershipLifecycle } from '@engram/cluster/internal/membership';
import { connectionLimit } from './connection-limit.js';
import { exposedKeys, printableConfig, type Config, type LoadedConfig } from '@engram/cli/config';
import { openBackups, type OpenedBackups } from './open-backups.js';
import { openModels, type Models } from '@engram/api/models/models';
import { startGrpcServer, type GrpcServer } from '@engram/api/grpc/grpc-server';
import { Admission } from '@engram/api/http/admission';
import type { HttpServer } from '@engram/api/http/context';
import type { HttpLimits } from '@engram/api/http/limits';
import { createHttpServer, unplaced } from '@engram/api/http/server';
import { ServerMetrics } from '@engram/api/metrics';
import { openNode, stopNode, type OpenedNode } from './node.js';
import { operationsAlone, type OperationsFor } from '@engram/engine/node';
import { NodeCertificates } from '@engram/api/tls/node-certificates';
import { version } from '@engram/api/version';
import { openTracing } from '@engram/api/tracing/open-tracing';
import type { Tracing } from '@engram/api/tracing/tracing';

export type { RunningServer };

/**
 * Starts a node. If the start fails, every component that was already started is stopped and its ports are released.
 *
 * A cluster node serves requests before it has found the other nodes: its local data does not depend on them.
 *
 * @param options How often certificates and keys are read again, in milliseconds. @default some seconds
 * @throws EngramError `data_directory_locked`, `log_damaged`, `store_damaged`, `invalid_config`, `address_in_use`.
 */
export async function startServer(
  loaded: LoadedConfig,
  log: Logger,
  { reloadEveryMs }: { readonly reloadEveryMs?: number } = {},
): Promise<RunningServer> {
  const { config, provenance } = loaded;
  if (!config.cluster.enabled && provenance.get('cluster.enabled')?.kind === 'default')
    await refuseToLeave(config.node.data_dir);
  const metrics = new ServerMetrics(version);
  const tracing = await openTracing(config.tracing, process.env, log);
  const certificates = new NodeCertificates(config, log, reloadEveryMs);
  const node = await openNode(config, metrics, log, undefined, {
    tls: certificates.nodes,
    reloadEveryMs,
    tracing,
  }).catch((error: unknown) => {
    certificates.close();
    throw error;
  });
  const { engine, replicated, membership, routed } = node;
  tracing?.start(engine.nodeId, version);
  const exceptions = loaded.warnings.filter(({ key }) => exposedKeys.has(key)).map(({ message }) => message);
  const backup = openBackups(config, node, log);
  let http: HttpServer | undefined;
  let opened: OpenedAccess | undefined;
  let models: Models | undefined;
  try {
    let requestShutdown: () => void = () => undefined;
    const { auth_mode: mode } = config.server;
    if (mode === 'none') await withdrawLocalAccess(engine.dataDirectory);
    else
      opened = await openAccess({
        mode,
        nodeId: engine.nodeId,
        dataDirectory: engine.dataDirectory,
        replicated,
        onWithoutKey: () => metrics.answeredWithoutKey(),
        onRefused: ({ reason }) => metrics.keyRefused(reason),
      });
    const access = opened?.access;
    const all: OperationsFor = routed
      ? (caller) => routed.for(caller)
      : operationsAlone(tracing?.followRecalls(engine) ?? engine);
    const everything = tracing?.beside(all) ?? all;
    models = await openModels(config.memory, engine, replicated === undefined, log);
    const forClients = models.addTo(everything);
    const operationsFor = access ? access.forClients(forClients) : forClients;
    const connections = connectionLimit(config.limits.connections);
    const admission = new Admission(config.limits.stores_in_flight, config.limits.request_bytes_in_flight);
    const answers = new Admission(Infinity, config.limits.request_bytes_in_flight);
    http = createHttpServer({
      engine,
      admission,
      answers,
      operationsFor,
      access,
      membership,
      log,
      metrics,
      tracing,
      limits: httpLimits(config, connections),
      allowedHosts: ownHosts(config),
      tls: certificates.clients,
      warnings: () => [
        ...exceptions,
        ...(mode === 'optional'
          ? ['clients are answered without a key too, because server.auth_mode is "optional"']
          : []),
        ...certificates.warnings(Date.now()),
        ...models!.warnings(),
        ...(membership.keysProblem === undefined
          ? []
          : [`the new keys of the cluster are not used: ${membership.keysProblem}`]),
      ],
      models: models.status,
      isLocal: isLoopback(config.server.http_bind.host),
      effectiveConfig: () => printableConfig(loaded),
      ...(replicated && { placement: replicated, operator: replicated }),
      backups: backup.backups,
      restores: backup.restores,
      onShutdownRequested: () => requestShutdown(),
    });
    const httpAddress = await listenHttp(http, config.server.http_bind);
    const grpc = await startGrpcServer({
      bind: formatAddress(config.server.grpc_bind),
      engine,
      operationsFor,
      authorize: access && ((path, authorization) => access.authorizeCall(path, authorization)),
      isReady: () => readinessOf(engine.ready(), membership, replicated ?? unplaced).ready,
      forwardedFor: forNodes(everything, access),
      log,
      metrics,
      tracing,
      admission,
      answers,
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
    metrics.observe({
      certificates: () => certificates.states(Date.now()),
      disk: () => statfs(engine.dataDirectory),
    });
    if (connections < config.limits.connections)
      log.warn(
        { connections, configured: config.limits.connections },
        'the open file limit of this process is too low for limits.connections; raise it with ulimit -n',
      );
    log.info(
      { node: engine.nodeId, http: httpAddress, grpc: grpc.address, data: engine.dataDirectory, version },
      replicated ? 'the node is serving requests; /readyz reports when it accepts writes' : 'the node is ready',
    );

    void membership.join({
      http: callable(httpAddress, membership),
      grpc: callable(grpc.address, membership),
      version,
    });

    metrics.observe({ backups: () => backup.counters(), spans: () => tracing?.counts });
    const { cert_file: certificate } = config.server.tls;
    const { embedder, reranker } = config.memory;
    await opened?.publish({
      url: `${certificate === undefined ? 'http' : 'https'}://${formatAddress(fromHere(httpAddress))}`,
      ...(certificate !== undefined && { certificate_file: resolve(certificate) }),
      pid: process.pid,
      ...(embedder !== undefined && { embedder }),
      ...(reranker !== undefined && { reranker }),
    });
    const running = new Running(
      { ...node, backup, models, tracing },
      certificates,
      http,
      grpc,
      opened,
      log,
      config.server.shutdown_timeout_ms,
      httpAddress,
    );
    requestShutdown = () => void running.close('asked over HTTP');
    return running;
  } catch (error) {
    await opened?.close();
    await models?.close();
    await backup.close();
    await membership.close();
    await tracing?.close(0);
    await http?.close();
    await engine.close();
    certificates.close();
    throw error;
  }
}

/** How long a node that stops waits for the collector of its traces. */
const lastSpansMs = 500;

class Running implements RunningServer {
  readonly version = version;
  readonly nodeId: string;
  readonly dataDirectory: string;
  readonly grpcAddress: string;
  readonly swimAddress?: string;
  readonly isHttps: boolean;
  readonly wantsKeys: boolean;
  readonly closed: Promise<void>;
  #settleClosed!: (stopping: Promise<void>) => void;
  #closing: Promise<void> | undefined;
  #calledAtMs = performance.now();

  constructor(
    private readonly node: OpenedNode & {
      readonly backup: OpenedBackups;
      readonly models: Models;
      readonly tracing: Tracing | undefined;
    },
    private readonly certificates: NodeCertificates,
    private readonly http: HttpServer,
    private readonly grpc: GrpcServer,
    private readonly access: OpenedAccess | undefined,
    private readonly log: Logger,
    private readonly graceMs: number,
    readonly httpAddress: string,
  ) {
    const { engine, membership } = node;
    this.nodeId = engine.nodeId;
    this.dataDirectory = engine.dataDirectory;
    this.grpcAddress = grpc.address;
    this.isHttps = certificates.clients !== undefined;
    this.wantsKeys = access?.access.isOptional === false;
    if (membership.address !== undefined) this.swimAddress = membership.address;
    this.closed = new Promise((resolve) => (this.#settleClosed = resolve));
    http.server.on('request', () => (this.#calledAtMs = performance.now()));
  }

  idleMs(): number {
    return performance.now() - this.#calledAtMs;
  }

  close(reason: string): Promise<void> {
    if (!this.#closing) {
      this.#closing = this.#stop(reason);
      this.#settleClosed(this.#closing);
    }
    return this.#closing;
  }

  async #stop(reason: string): Promise<void> {
    const { log, graceMs } = this;
    log.info({ reason }, 'stopping');
    await this.node.backup.close();
    const flushed = await stopNode(
      this.node,
      { closeHttp: (ms) => closeHttp(this.http, ms), closeGrpc: (ms) => this.grpc.close(ms) },
      graceMs,
    );
    if (!flushed)
      log.warn(
        { graceMs },
        'the store was not flushed in time; the next start applies the missing entries from the log',
      );
    await this.node.models.close();
    await this.access?.close();
    await this.node.tracing?.close(lastSpansMs);
    this.certificates.close();
    log.info('stopped');
  }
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

/** The address that other nodes can call. A wildcard such as `0.0.0.0` is replaced by the host that SWIM advertises. */
function callable(listening: string, membership: MembershipLifecycle): string {
  const [address, known] = [parseAddress(listening), parseAddress(membership.address ?? '')];
  return address && known && isUnspecified(address.host)
    ? formatAddress({ host: known.host, port: address.port })
    : listening;
}

/** The address under which commands on this machine reach the node. */
function fromHere(listening: string): Address {
  const address = parseAddress(listening)!;
  if (!isUnspecified(address.host)) return address;
  return { host: address.host.includes(':') ? '::1' : '127.0.0.1', port: address.port };
}

/** @returns `host:port` with the port that was bound. */
async function listenHttp(http: HttpServer, bind: Address): Promise<string> {
  try {
    const listenTextResolver = (): string => `HTTP listens on ${formatAddress(bind)}`;
    await http.listen({ host: bind.host, port: bind.port, listenTextResolver });
  } catch (cause) {
    throw cannotListen('HTTP', 'server.http_bind', formatAddress(bind), cause);
  }
  const bound = http.server.address();
  return formatAddress({ ...bind, port: typeof bound === 'object' && bound ? bound.port : bind.port });
}

function cannotListen(what: string, key: string, address: string, cause: unknown): EngramError {
  const { code, message } = cause as NodeJS.ErrnoException;
  if (code === 'EADDRINUSE') {
    return new EngramError('address_in_use', `${what} cannot listen on ${address}: another process does already.`, {
      hint: `Stop that process, or choose another address with ${key}.`,
      cause,
    });
  }
  return new EngramError('invalid_config', `${what} cannot listen on ${address}: ${message}.`, {
    hint: `Choose an address of this machine with ${key}.`,
    cause,
  });
}

/** Lets requests finish for at most `graceMs`, then closes the remaining connections. */
async function closeHttp(http: HttpServer, graceMs: number): Promise<void> {
  const closed = http.close();
  if (!(await within(graceMs, closed))) {
    http.server.closeAllConnections();
    await closed;
  }
}
