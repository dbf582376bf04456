/** Turns a configuration into the options of `openNode`. */
import { readFileSync } from 'node:fs';
import type { ServerMetrics } from '@engram/api/metrics';
import type { Tracing } from '@engram/api/tracing';
import { version } from '@engram/common/version';
import type { Config } from '@engram/cli/config';
import type { ClusterKeyring } from '@engram/cluster';
import type { MembershipSettings, NodeSettings } from '@engram/cluster/internal/membership';
import { EtcdEngine, type Host, type PeerTls } from '@engram/cluster/internal/node';
import type { OpenNodeOptions } from '@engram/engine/internal/open-node';
import { SpacePartitions, type RoutingMetrics } from '@engram/engine/internal/node';
import { EngramError, type Log } from '@engram/kernel';
import { formatAddress } from '@engram/kernel/internal/core';
import { workerThreads } from '@engram/memory';
import { removedMax, rosterMax } from '@engram/placement/internal/core';
import type { SwimOptions } from '@engram/swim';
import { discoverySources } from './peer-discovery.js';

/** What the server has opened before the node. */
export interface NodeParts {
  readonly host: Pick<Host, 'clock' | 'random'>;
  readonly metrics: Pick<ServerMetrics, 'walFsync'> & RoutingMetrics;
  readonly log: Log;
  readonly keyring?: ClusterKeyring | undefined;
  /** The certificate for other nodes. */
  readonly tls?: PeerTls | undefined;
  readonly tracing?: Tracing | undefined;
}

export function nodeOptions(config: Config, parts: NodeParts): OpenNodeOptions {
  const { host, metrics, log, tracing } = parts;
  return {
    engine: engineOptions(config, parts),
    cluster: config.cluster.enabled
      ? {
          membership: membershipSettings(config, parts),
          replication: replicationSettings(config),
          random: { replication: host.random.fork('replication'), membership: host.random.fork('membership') },
          log,
        }
      : undefined,
    routing: { service: 'http', metrics, sessionWaitMs: config.cluster.replication.session_wait_ms },
    reports: log,
    around: tracing,
  };
}

function engineOptions(config: Config, { metrics, log, tls, tracing }: NodeParts): OpenNodeOptions['engine'] {
  const { node, wal, memory, query, consolidation } = config;
  const nodeId = node.id ?? tls?.node;
  return {
    dataDirectory: node.data_dir,
    ...(nodeId === undefined ? {} : { nodeId }),
    version,
    recallTimeoutMs: query.timeout_ms,
    checkpointEveryMs: wal.checkpoint_every_ms,
    purgeAfterMs: memory.purge_after_ms,
    consolidateEveryMs: consolidation.interval_ms,
    partitions: config.cluster.placement.partitions,
    wal: {
      segmentBytesMax: wal.segment_bytes,
      groupBytesMax: wal.group_bytes,
      queueBytesMax: wal.queue_bytes,
      retainBytes: wal.retain_bytes,
      onFsync: metrics.walFsync,
    },
    memory: {
      maxMemories: memory.max_memories,
      maxSpaces: memory.max_spaces,
      flushEveryMs: memory.flush_every_ms,
      flushAtOperations: memory.flush_at_operations,
      recallThreads: workerThreads(query.threads, (err) =>
        log.warn({ err }, 'a thread of the recall index has failed'),
      ),
      onStatusChange: (status) => log.warn({ status }, 'the store changed its state'),
    },
    log,
    ...(tracing && { aroundCommitLog: (open) => tracing.followWrites(open) }),
  };
}

export function membershipSettings(
  { cluster, server }: Config,
  { host, keyring, tls }: Pick<NodeParts, 'host' | 'keyring' | 'tls'>,
): MembershipSettings {
  const { bootstrap_expect: expect, discovery } = cluster;
  return {
    cluster: cluster.name,
    expect,
    mayOutnumberFounders:
      expect !== undefined &&
      (discovery.sources.some((source) => source !== 'static') || discovery.static.seeds.length > expect),
    bind: formatAddress(cluster.swim.bind),
    reword: blameConfig,
    advertise: cluster.advertise && formatAddress(cluster.advertise),
    preset: cluster.swim.preset,
    protocol: protocolOptions(cluster.swim),
    discovery: discoverySources(cluster, host.clock),
    remembersPeers: true,
    keyring,
    publishesKeyIds: true,
    tls,
    joinTimeoutMs: cluster.join_timeout_ms,
    isHttps: server.tls.cert_file !== undefined,
  };
}

/** Only the options that are set. The preset determines the others. */
function protocolOptions(swim: Config['cluster']['swim']): SwimOptions {
  const options = {
    // As many members as a cluster map can name. Further nodes could not join the cluster.
    membersMax: rosterMax + removedMax,
    periodMs: swim.period_ms,
    timeoutMs: swim.timeout_ms,
    indirectProbes: swim.indirect_probes,
    suspicionMult: swim.suspicion_multiplier,
    gossipMs: swim.gossip_interval_ms,
    syncMs: swim.sync_interval_ms,
  };
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined));
}

/** The options of a server's node come from its configuration. */
function blameConfig(cause: unknown): unknown {
  const codes = ['invalid_argument', 'invalid_options', 'id_conflict'];
  if (!(cause instanceof EngramError && codes.includes(cause.code))) return cause;
  const hint =
    cause.code === 'id_conflict'
      ? cause.hint
      : 'Correct cluster.swim, cluster.advertise or the seeds; `engram config check` shows where each value comes from.';
  return new EngramError('invalid_config', cause.message, { hint, details: cause.details, cause });
}

function replicationSettings({ cluster, network }: Config): NodeSettings['replication'] {
  const { placement, replication, partition, gossip, bootstrap_expect: expect = 1 } = cluster;
  const partitions = new SpacePartitions(placement.partitions);
  return {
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
          hint: 'Check the path and the file permissions.',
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
