/**
 * A node without the servers in front of it: engine, replication, membership and routing, assembled from a
 * configuration.
 */
import { readFileSync } from 'node:fs';
import { EngramError, type Clock, type Log, type NodeId, type Random } from '@engram/kernel';
import { systemRandom, wallClockMs, within } from '@engram/kernel/node';
import type { StoreDatabase } from '@engram/memory';
import type { LogFileSystem } from '@engram/replication';
import { PeerKeys } from '@engram/rpc';
import type { SwimMachine } from '@engram/swim';
import {
  clusterConflict,
  ClusterDriver,
  EtcdEngine,
  type Connect,
  type DataDirectory,
  type PeerTls,
  type ReplicatedNodeOptions,
} from '@engram/cluster/node';
import {
  SingleNodeMembership,
  summarizeMapChanges,
  formationBlocker,
  type MembershipLifecycle,
} from '@engram/cluster/internal/membership';
import { openSwimMembership, type SwimMembershipOptions } from './swim-membership.js';
import { removedFrom } from '@engram/api/health/cluster-admin';
import type { Config } from '@engram/cli/config';
import {
  clusterViewOf,
  openEngine,
  PeerRequests,
  RoutedEngine,
  SpacePartitions,
  type Engine,
  type EngineOptions,
  type RoutingMetrics,
} from '@engram/engine/node';
import type { ServerMetrics } from '@engram/api/metrics';
import { stopServing, type Serving } from './stop-serving.js';
import type { Tracing } from '@engram/api/tracing/tracing';
import { version } from '@engram/api/version';

/** Everything that a node uses of its machine. A simulation provides a simulated machine. */
export interface NodePorts {
  readonly clock: Clock;
  /** Milliseconds since 1970. */
  readonly wallClockMs: () => number;
  readonly random: Random;
  /** The log, the votes of the cluster, and the small files next to them. */
  readonly files: LogFileSystem;
  readonly directory: DataDirectory;
  /** Where the memory store keeps the entries that it has applied. */
  readonly database: StoreDatabase;
  /** Draws the nonces with which nodes prove to each other that they know the cluster keys. */
  readonly nonce: () => string;
  /** How connections to other nodes are opened. */
  readonly connect: Connect;
  readonly swim: SwimMachine;
}

type NodeMetrics = Pick<ServerMetrics, 'walFsync'> & RoutingMetrics;

export interface OpenedNode {
  readonly engine: Engine;
  readonly membership: MembershipLifecycle;
  /** The following fields are undefined for a node that runs alone. */
  readonly replicated: ClusterDriver | undefined;
  readonly requests: PeerRequests | undefined;
  readonly routed: RoutedEngine | undefined;
}

export interface OpenNodeOptions {
  /** The certificate for other nodes. */
  readonly tls?: PeerTls | undefined;
  /** How often the file of the keys is read, in milliseconds. */
  readonly reloadEveryMs?: number | undefined;
  /** @default nothing is traced */
  readonly tracing?: Tracing | undefined;
}

/**
 * Opens all parts of a node. Nothing is sent until `membership.join`, which is called once clients and other nodes
 * can connect. If opening fails, the parts that are already open are closed.
 *
 * @param ports @default those of the machine
 * @throws EngramError `data_directory_locked`, `log_damaged`, `store_damaged`, `invalid_config`, `address_in_use`.
 */
export async function openNode(
  config: Config,
  metrics: NodeMetrics,
  log: Log,
  ports?: NodePorts,
  { tls, reloadEveryMs, tracing }: OpenNodeOptions = {},
): Promise<OpenedNode> {
  let replicated: ClusterDriver | undefined;
  let membership: MembershipLifecycle | undefined;
  const peerKeys = peerKeysOf(config, ports);
  const engine = await openEngine({
    ...engineOptions(config, metrics, log, ports, tls),
    ...(config.cluster.enabled && {
      commitLog: async (parts) =>
        (replicated = await ClusterDriver.open(parts, {
          ...replicatedOptions(config, parts.nodeId, log, () => membership, ports),
          keys: peerKeys,
          connect: tls?.connect,
        })),
    }),
    ...(tracing && { aroundCommitLog: (open) => tracing.followWrites(open) }),
  });
  try {
    // The port is bound before any request is served, so that a taken port stops the start. Nothing is sent until
    // `join`.
    const part = (membership = await openMembership(
      config,
      engine,
      replicated,
      { peerKeys, keysEveryMs: reloadEveryMs, tls },
      log,
      ports,
    ));
    await part.checkIdIsUnique();
    const elsewhere = replicated ? undefined : await clusterConflict(engine.dataDirectory, ports?.files);
    if (elsewhere !== undefined) log.warn({}, `${elsewhere}; until then it takes no writes`);
    engine.blockWritesWhile(() => formationBlocker(part) ?? replicated?.failure ?? elsewhere);
    const requests =
      replicated &&
      new PeerRequests({
        clusterId: () => part.formation()?.clusterId,
        dialer: replicated.links.dialer,
        ...(ports && { clock: ports.clock }),
      });
    const routed =
      replicated &&
      requests &&
      routedEngine(
        tracing?.followRecalls(engine) ?? engine,
        replicated,
        part,
        tracing?.followRequests(requests) ?? requests,
        metrics,
        config,
        ports,
      );
    return { engine, membership, replicated, requests, routed };
  } catch (error) {
    await membership?.close();
    await engine.close();
    throw error;
  }
}

/**
 * Leaving the cluster and finishing the requests in flight share the first half of the time. The store gets the
 * second half to become durable.
 *
 * @returns Whether the store was flushed in time. The log has every entry either way.
 */
export async function stopNode(
  { engine, membership, requests }: OpenedNode,
  servers: Omit<Serving, 'leave'>,
  graceMs: number,
  clock?: Clock,
): Promise<boolean> {
  await stopServing(
    {
      leave: (ms) => membership.leave(ms),
      closeHttp: (ms) => servers.closeHttp(ms),
      closeGrpc: (ms) => servers.closeGrpc(ms),
    },
    graceMs / 2,
    clock,
  );
  await requests?.close();
  return within(graceMs / 2, engine.close(), clock);
}

async function openMembership(
  { cluster, server }: Config,
  engine: Engine,
  replicated: ClusterDriver | undefined,
  secrets: Pick<SwimMembershipOptions, 'peerKeys' | 'keysEveryMs' | 'tls'>,
  log: Log,
  ports: NodePorts | undefined,
): Promise<MembershipLifecycle> {
  const { nodeId, dataDirectory } = engine;
  if (!replicated) return new SingleNodeMembership(nodeId, (ports?.wallClockMs ?? wallClockMs)());
  const holdsMemories = engine.status().log.nextLsn > 1;
  return openSwimMembership({
    config: cluster,
    nodeId,
    dataDirectory,
    holdsMemories,
    random: randomOf(ports, 'membership'),
    replicated,
    removed: () => removedFrom(replicated.map()),
    ...secrets,
    isHttps: server.tls.cert_file !== undefined,
    wallClockMs: ports?.wallClockMs ?? wallClockMs,
    log,
    ...(ports && { ports }),
  });
}

function peerKeysOf({ cluster: { swim } }: Config, ports: NodePorts | undefined): PeerKeys | undefined {
  const secrets = swim.keys.map((key) => Buffer.from(key, 'base64'));
  return secrets.length === 0 ? undefined : new PeerKeys(secrets, ports?.nonce);
}

/** Forwards requests that this node cannot answer to a node that can. */
function routedEngine(
  engine: Engine,
  replicated: ClusterDriver,
  membership: MembershipLifecycle,
  requests: PeerRequests,
  metrics: NodeMetrics,
  { cluster }: Config,
  ports: NodePorts | undefined,
): RoutedEngine {
  const clusterId = () => membership.formation()?.clusterId;
  return new RoutedEngine(engine, {
    cluster: {
      ...clusterViewOf(replicated, clusterId),
      // Membership knows a new node earlier. For one that it suspects, replication knows more.
      isAlive: (node) => {
        const state = membership.stateOf(node);
        return state === 'alive' || (state === 'suspect' && replicated.isAlive(node));
      },
    },
    partitionOf: (space) => replicated.partitionOf(space),
    requests,
    addressOf: (node) => replicated.addressOf(node, 'http'),
    metrics,
    random: randomOf(ports, 'routing'),
    sessionWaitMs: cluster.replication.session_wait_ms,
    ...(ports && { clock: ports.clock }),
  });
}

function replicatedOptions(
  { node, cluster, network }: Config,
  nodeId: NodeId,
  log: Log,
  membership: () => MembershipLifecycle | undefined,
  ports: NodePorts | undefined,
): ReplicatedNodeOptions {
  const { placement, replication, partition, gossip, bootstrap_expect: expect = 1 } = cluster;
  const partitions = new SpacePartitions(placement.partitions);
  const note: MembershipLifecycle['recordEvent'] = (type, detail) => membership()?.recordEvent(type, detail);
  return {
    nodeId,
    dataDirectory: node.data_dir,
    random: randomOf(ports, 'replication'),
    log,
    ...(ports && { ports }),
    founding: {
      partitions: placement.partitions,
      factor: replication.factor,
      ack: replication.ack,
      partition: partition.policy,
      strategy: placement.strategy,
      expect,
    },
    replication: { batchEntries: replication.batch_size, ackTimeoutMs: replication.timeout_ms },
    compareEveryMs: gossip.interval_ms,
    ack: replication.ack,
    engine: cluster.coordinator === 'etcd' ? etcdOf(cluster) : undefined,
    maxMessageBytes: network.max_message_size,
    zone: placement.zone ?? '',
    rack: placement.rack ?? '',
    partitionOf: (space) => partitions.of(space),
    onMapChanged: ({ version: epoch }, changes) => {
      const news = summarizeMapChanges(changes);
      log.info({ epoch, ...(news !== '' && { news }) }, 'space assignment changed');
      note('assignment-changed', `epoch ${epoch}${news === '' ? '' : `: ${news}`}`);
    },
    onLeaseChanged: (held) => {
      const what = held
        ? 'this node may act as a primary: its lease was granted'
        : 'this node may not act as a primary: it has no lease any more';
      if (held) log.info({}, what);
      else log.warn({}, what);
      note(held ? 'lease-held' : 'lease-lost', what);
    },
    onMinorityModeChanged: (isOn) => {
      const what = isOn
        ? 'minority mode is on: this node takes no writes itself until the mode is turned off'
        : 'minority mode is off: this node may act as a primary again';
      log.warn({}, what);
      note(isOn ? 'minority-mode-on' : 'minority-mode-off', what);
      void membership()?.publish();
    },
    onStreamLost: (peer) => membership()?.doubt(peer),
    onLagChanged: ({ peer, entries, seconds }, isHigh) => {
      if (isHigh) log.warn({ peer, entries, seconds }, 'a replica has fallen behind');
      else log.info({ peer, entries, seconds }, 'a replica has caught up');
      note(
        isHigh ? 'replica-lagging' : 'replica-caught-up',
        `${peer} is ${entries} entries and ${seconds.toFixed(1)} s behind`,
      );
    },
  };
}

/** @throws EngramError `invalid_config` if a file cannot be read */
function etcdOf({ name, coordination }: Config['cluster']): EtcdEngine {
  const { endpoints, prefix = `/engram/clusters/${name}/`, username, password = '' } = coordination;
  const pem = (key: 'ca_file' | 'cert_file' | 'key_file'): string | undefined => {
    const file = coordination[key];
    try {
      return file === undefined ? undefined : readFileSync(file, 'utf8');
    } catch (cause) {
      throw new EngramError(
        'invalid_config',
        `cluster.coordination.${key} cannot be read: ${(cause as Error).message}.`,
        {
          hint: 'Check the path, and who may read the file.',
          cause,
        },
      );
    }
  };
  const [ca, cert, key] = [pem('ca_file'), pem('cert_file'), pem('key_file')];
  return new EtcdEngine({
    endpoints,
    prefix,
    ...(username !== undefined && { credentials: { username, password } }),
    ...((ca ?? cert) !== undefined && {
      tls: { ...(ca !== undefined && { ca }), ...(cert !== undefined && { cert }), ...(key !== undefined && { key }) },
    }),
  });
}

function engineOptions(
  config: Config,
  metrics: NodeMetrics,
  log: Log,
  ports: NodePorts | undefined,
  tls: PeerTls | undefined,
): EngineOptions {
  const { node, wal, memory, query, consolidation } = config;
  const nodeId = node.id ?? tls?.node;
  return {
    dataDirectory: node.data_dir,
    ...(nodeId === undefined ? {} : { nodeId }),
    version,
    random: randomOf(ports, 'engine'),
    wallClockMs: ports?.wallClockMs ?? wallClockMs,
    ...(ports && { clock: ports.clock, directory: ports.directory }),
    recallTimeoutMs: query.timeout_ms,
    checkpointEveryMs: wal.checkpoint_every_ms,
    consolidateEveryMs: consolidation.interval_ms,
    partitions: config.cluster.placement.partitions,
    wal: {
      segmentBytesMax: wal.segment_bytes,
      groupBytesMax: wal.group_bytes,
      queueBytesMax: wal.queue_bytes,
      retainBytes: wal.retain_bytes,
      onFsync: metrics.walFsync,
      ...(ports && { clock: ports.clock, fileSystem: ports.files, random: ports.random.fork('log') }),
    },
    memory: {
      maxMemories: memory.max_memories,
      flushEveryMs: memory.flush_every_ms,
      flushAtOperations: memory.flush_at_operations,
      onStatusChange: (status) => log.warn({ status }, 'the store changed its state'),
      ...(ports && { clock: ports.clock, database: ports.database }),
    },
    log,
  };
}

/** Each part has its own random stream, so that a draw in one part does not shift the draws in another. */
function randomOf(ports: NodePorts | undefined, part: string): Random {
  return ports?.random.fork(part) ?? systemRandom();
}
