/** The composition root: configuration, node, APIs, stop. What is opened goes on one stack, and closes in the reverse order. */
import { resolve } from 'node:path';
import { guardKeysLeftOff, openAccess, withdrawLocalAccess, type OpenedAccess } from '@engram/api/access';
import { ServerMetrics } from '@engram/api/metrics';
import { openModels } from '@engram/api/models';
import { NodeCertificates } from '@engram/api/tls';
import { openTracing } from '@engram/api/tracing';
import { version } from '@engram/common/version';
import type { RunningServer } from '@engram/cli/commands';
import { callable, exposedKeys, fromHere, onHostOf, type Config, type LoadedConfig } from '@engram/cli/config';
import { machineHost, refuseToLeave } from '@engram/cluster/internal/node';
import { namedRequestFormat, SpacePartitions } from '@engram/engine/internal/node';
import { closeInTime, leaveCluster, machineRam, openNode, type OpenedNode } from '@engram/engine/internal/open-node';
import { nowMs, type SpaceId } from '@engram/kernel';
import { formatAddress } from '@engram/kernel/internal/core';
import { diskSpace, CloseStack, processLogOutput } from '@engram/kernel/internal/node';
import { sleep, systemClock } from '@engram/kernel/node';
import type { Logger } from 'pino';
import { openClusterKeys } from './keys-file.js';
import { closeHttp } from './listen.js';
import { nodeOptions } from './node-options.js';
import { openApis } from './open-apis.js';
import { openBackups } from './open-backups.js';

export type { RunningServer };

interface StartOptions {
  /** How often certificates and keys are read again. @default some seconds */
  readonly reloadEveryMs?: number;
  readonly onOpening?: (ram: ReturnType<typeof machineRam>) => void;
  readonly onServing?: (ram: ReturnType<typeof machineRam>) => void;
}

/** How long a node that stops waits for the collector of its traces. */
const lastSpansMs = 500;

/**
 * Starts a node. If the start fails, every component that was already started is stopped and its ports are released.
 *
 * A cluster node serves requests before it has found the other nodes: its local data does not depend on them.
 *
 * @throws EngramError `data_directory_locked`, `log_damaged`, `store_damaged`, `invalid_config`, `address_in_use`.
 */
export function startServer(
  loaded: LoadedConfig,
  log: Logger,
  { reloadEveryMs, onOpening, onServing }: StartOptions = {},
): Promise<RunningServer> {
  return CloseStack.opening(async (stack) => {
    // Configuration.
    const { config, provenance } = loaded;
    const graceMs = config.server.shutdown_timeout_ms;
    if (!config.cluster.enabled && provenance.get('cluster.enabled')?.kind === 'default')
      await refuseToLeave(config.node.data_dir);
    const metrics = new ServerMetrics(version);
    const tracing = await openTracing(config.tracing, process.env, log);
    stack.defer(() => tracing?.close(lastSpansMs));
    const certificates = stack.use(new NodeCertificates(config, log, reloadEveryMs));
    const { keyring, file: keysFile } = openClusterKeys(config, log, reloadEveryMs);
    stack.use(keysFile);

    // Node.
    const host = { ...machineHost(), ram: machineRam(config.node.ram_limit, log) };
    onOpening?.(host.ram);
    const node = await openNode(
      host,
      nodeOptions(config, { host, metrics, log, keyring, tls: certificates.nodes, tracing }),
    );
    let stopBeganMs: number | undefined;
    stack.defer(async () => {
      if (await closeInTime(node, graceMs, stopBeganMs ?? nowMs(systemClock), systemClock)) return;
      log.warn({ graceMs }, 'the store was not flushed in time; the next start recovers from the log');
    });
    const { engine, membership, replicated } = node;
    const { nodeId, dataDirectory } = engine;
    tracing?.start(nodeId, version);
    const isModeUnset = provenance.get('server.auth_mode')?.kind === 'default';
    const admitClient = isModeUnset ? await guardKeysLeftOff(dataDirectory, replicated) : undefined;
    const backup = stack.use(openBackups(config, node, log));
    const keys = stack.use(await openKeys(config, node, metrics, log));
    const partitions = new SpacePartitions(config.cluster.placement.partitions);
    const leads = (space: SpaceId): boolean => replicated?.leads(partitions.of(space)) ?? true;
    const namesRequests = (): boolean => replicated !== undefined && engine.mayWrite(namedRequestFormat);
    const models = stack.use(await openModels(config.memory, engine, leads, log, namesRequests));

    // APIs.
    const stopRequest = new AbortController();
    let calledAtMs = performance.now();
    let isStopping = false;
    const { http, httpAddress, grpc } = await openApis(
      loaded,
      {
        node,
        access: keys?.access,
        admitClient,
        models,
        backup,
        certificates,
        metrics,
        tracing,
        log,
        warnings: () => [
          ...engine.warnings.texts(),
          ...warningsOf(loaded),
          ...certificates.warnings(Date.now()),
          ...models.warnings(),
          ...(keysFile?.problem === undefined ? [] : [`the new keys of the cluster are not used: ${keysFile.problem}`]),
        ],
        isStopping: () => isStopping,
        onHttpRequest: () => (calledAtMs = performance.now()),
        onShutdownRequested: () => stopRequest.abort(),
      },
      stack,
    );
    metrics.observe({
      certificates: () => certificates.states(Date.now()),
      disk: () => diskSpace(dataDirectory),
      ram: () => node.ram?.status(),
      backups: () => backup.counters(),
      droppedLogLines: () => processLogOutput().dropped,
      spans: () => tracing?.counts,
      models: models.status,
      purgeOwedSeconds: () => engine.purge.owedSeconds,
      warnings: () => engine.warnings.byName(),
    });
    log.info(
      { node: nodeId, http: httpAddress, grpc: grpc.address, data: dataDirectory, version },
      replicated ? 'the node is serving requests; /readyz reports when it accepts writes' : 'the node is ready',
    );
    const advertised = (address: string) => callable(address, membership.address);
    const hasPeerHost = loaded.peerHost !== undefined && grpc.peerHostFailure === undefined;
    const forNodes = hasPeerHost ? onHostOf(membership.address!, grpc.address) : advertised(grpc.address);
    void membership.join({ http: advertised(httpAddress), grpc: forNodes, version });
    await keys?.publish(localAccess(config, httpAddress));

    onServing?.(host.ram);

    // Stop. A backup tells the other nodes that it ends, so it ends while they can be reached.
    const servers = { closeHttp: (ms: number) => closeHttp(http, ms), closeGrpc: (ms: number) => grpc.close(ms) };
    stack.defer(() => leaveCluster(node, servers, graceMs));
    stack.use(backup);
    stack.defer(async () => {
      isStopping = true;
      if (config.server.shutdown_delay_ms > 0) await sleep(systemClock, config.server.shutdown_delay_ms);
      stopBeganMs = nowMs(systemClock);
    });
    const { closed, close } = stopOnce(stack, log);
    stopRequest.signal.addEventListener('abort', () => void close('asked over HTTP'));
    return {
      version,
      nodeId,
      dataDirectory,
      httpAddress,
      grpcAddress: grpc.address,
      close,
      closed,
      ...(membership.address !== undefined && { swimAddress: membership.address }),
      isHttps: certificates.clients !== undefined,
      wantsKeys: keys?.access.isOptional === false,
      purgeIfOwed: () => engine.purge.runIfOwed(),
      idleMs: () => performance.now() - calledAtMs,
    };
  });
}

/** The keys of clients. Undefined where they need none. */
async function openKeys(
  { server: { auth_mode: mode } }: Config,
  { engine: { nodeId, dataDirectory, disk }, replicated }: OpenedNode,
  metrics: ServerMetrics,
  log: Logger,
): Promise<OpenedAccess | undefined> {
  if (mode === 'none') return void (await withdrawLocalAccess(dataDirectory));
  return openAccess({
    mode,
    nodeId,
    dataDirectory,
    replicated,
    log,
    makeRoom: () => disk.makeRoom(),
    onWithoutKey: () => metrics.answeredWithoutKey(),
    onRefused: ({ reason }) => metrics.keyRefused(reason),
  });
}

/** What a configuration exposes. */
function warningsOf({ config, warnings }: LoadedConfig): readonly string[] {
  return [
    ...warnings.filter(({ key }) => exposedKeys.has(key)).map(({ message }) => message),
    ...(config.server.auth_mode === 'optional'
      ? ['requests without a key are accepted too, because server.auth_mode is "optional"']
      : []),
  ];
}

/** What commands on this machine need to know to call the node. */
function localAccess({ server, memory }: Config, httpAddress: string): Parameters<OpenedAccess['publish']>[0] {
  const { cert_file: certificate } = server.tls;
  const { embedder, reranker } = memory;
  return {
    url: `${certificate === undefined ? 'http' : 'https'}://${formatAddress(fromHere(httpAddress))}`,
    ...(certificate !== undefined && { certificate_file: resolve(certificate) }),
    pid: process.pid,
    ...(embedder !== undefined && { embedder }),
    ...(reranker !== undefined && { reranker }),
  };
}

function stopOnce(stack: CloseStack, log: Logger): Pick<RunningServer, 'close' | 'closed'> {
  let stop!: (reason: string) => void;
  const closed = new Promise<string>((resolve) => (stop = resolve)).then(async (reason) => {
    log.info({ reason }, 'stopping');
    await stack.close();
    log.info('stopped');
  });
  return { closed, close: (reason) => (stop(reason), closed) };
}
