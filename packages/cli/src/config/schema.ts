/**
 * The schema of the configuration. Keys have the same names in code and in the file (`config.server.http_bind`), so
 * one search finds the definition, its use and its documentation. `docs/configuration.md` is generated from the
 * descriptions here.
 */
import { followersMax, labelLengthMax } from '@engram/placement/internal/core';
import { defaultReplicationOptions } from '@engram/replication/internal/core';
import { z } from 'zod';
import { discovery, discoveryTitles } from './discovery-schema.js';
import { defaultMaxMemories } from './sizes.js';
import {
  address,
  boolean,
  choice,
  clusterId,
  directory,
  duration,
  endpoints,
  hostNames,
  optionalAddress,
  optionalDuration,
  optionalFile,
  optionalNodeId,
  optionalShare,
  optionalSize,
  optionalText,
  optionalUrl,
  optionalWholeNumber,
  secretFile,
  size,
  texts,
  wholeNumber,
} from './values.js';

const node = z.object({
  id: optionalNodeId({
    description:
      'Node name. If unset, the first start generates one. It is kept in the data directory and cannot change.',
  }),
  data_dir: directory({
    default: './data',
    description: 'Directory of the log and the store. Created if missing; one running node at a time.',
  }),
  ram_limit: optionalSize({
    min: '64MiB',
    max: '64TiB',
    description: 'RAM that the node may use, if less than its cgroup, rlimits and machine allow.',
  }),
});

const server = z.object({
  http_bind: address({ default: '127.0.0.1:7432', description: 'Listen address for HTTP. Port 0 picks a free port.' }),
  grpc_bind: address({
    default: '127.0.0.1:50051',
    description:
      'Listen address for gRPC, which nodes also use to call each other. Port 0 picks a free port. Unless a host is set here, the port also accepts nodes, but no clients, on the host of `cluster.swim.bind`.',
  }),
  auth_mode: choice({
    default: 'none',
    of: ['none', 'optional', 'keys'],
    description:
      'With `keys`, requests need a key from `engram keys create`; `/livez` and `/readyz` do not. With `optional`, requests without a key are served too, while clients migrate. With `none`, anyone who reaches the port has full access. Use the same value on every node.',
  }),
  allow_unauthenticated: boolean({
    default: false,
    description:
      'Allows listening beyond loopback without authentication. Anyone who reaches the port can read, write and forget.',
  }),
  allow_plain_http: boolean({
    default: false,
    description:
      'Allows listening beyond loopback without `server.tls`, such as behind a TLS proxy. Implied by `allow_unauthenticated`.',
  }),
  tls: z.object({
    cert_file: optionalFile({
      description:
        'Server certificate chain (PEM). Makes HTTP and gRPC require TLS 1.3. Reloaded within seconds of a change.',
    }),
    key_file: optionalFile({ description: 'Unencrypted private key of `cert_file` (PEM).' }),
  }),
  allowed_hosts: hostNames({
    description:
      'Extra accepted `Host` names, such as that of a proxy; `*` accepts all. Others get 421, which prevents DNS rebinding. Always accepted: IP addresses, `localhost`, the names in the server certificate, `http_bind`, `cluster.advertise` and `cluster.swim.bind`, and, when listening beyond loopback, names without a dot or under `.local`, `.internal` and `.svc`.',
  }),
  headers_timeout_ms: duration({
    default: '20s',
    minMs: 100,
    maxMs: 300_000,
    description: 'Timeout for receiving request headers.',
  }),
  body_timeout_ms: duration({
    default: '30s',
    minMs: 100,
    maxMs: 86_400_000,
    description:
      'Timeout for receiving a gRPC message, or each `limits.body_bytes` of a body. Streamed batches use `request_timeout_ms`.',
  }),
  request_timeout_ms: duration({
    default: '10m',
    minMs: 100,
    maxMs: 86_400_000,
    description: 'Timeout for receiving a whole request, including streamed batches.',
  }),
  keep_alive_timeout_ms: duration({
    default: '72s',
    minMs: 1,
    maxMs: 3_600_000,
    description: 'Idle timeout of HTTP connections. Keep it above that of a proxy in front.',
  }),
  shutdown_delay_ms: duration({
    default: '0s',
    minMs: 0,
    maxMs: 600_000,
    description: 'How long a stopping node still serves while `/readyz` fails, so that a proxy stops sending first.',
  }),
  shutdown_timeout_ms: duration({
    default: '10s',
    minMs: 100,
    maxMs: 600_000,
    description: 'Timeout of a graceful stop. Exceeding it loses no acknowledged write.',
  }),
});

const log = z.object({
  level: choice({
    default: 'info',
    of: ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'],
    description: 'Minimum severity.',
  }),
  format: choice({
    default: 'auto',
    of: ['auto', 'json', 'pretty'],
    description:
      'Log format: `json` writes one object per line; `auto` is `pretty` on a terminal and `json` elsewhere.',
  }),
});

const tracing = z.object({
  endpoint: optionalUrl({
    like: 'http://127.0.0.1:4318',
    description: 'OTLP/HTTP collector; `/v1/traces` is appended. Without it or an `OTEL_` endpoint, tracing is off.',
  }),
  sample: optionalShare({
    description:
      'Sampling ratio for requests without a trace context; the others follow their parent. Defaults to `OTEL_TRACES_SAMPLER`, else 1.',
  }),
});

const wal = z.object({
  segment_bytes: size({
    default: '64MiB',
    min: '6MiB',
    max: '1GiB',
    description: 'Segment size, above `group_bytes`. Smaller ones free disk sooner and need less RAM in recovery.',
  }),
  group_bytes: size({
    default: '8MiB',
    min: '5MiB',
    max: '256MiB',
    description: 'Maximum size of a group commit.',
  }),
  queue_bytes: size({
    default: '64MiB',
    min: '5MiB',
    max: '4GiB',
    description: 'Maximum bytes waiting for the disk. Beyond it, or beyond 16 MiB in a cluster, stores get 429.',
  }),
  retain_bytes: size({
    default: '128MiB',
    min: '0',
    max: '1TiB',
    description:
      'The most log retained after a checkpoint, plus one segment, so that replicas can catch up without a snapshot.',
  }),
  checkpoint_every_ms: duration({
    default: '5s',
    minMs: 100,
    maxMs: 3_600_000,
    description: 'Checkpoint interval. Longer means less disk I/O and slower crash recovery.',
  }),
});

const memory = z.object({
  max_memories: wholeNumber({
    default: defaultMaxMemories,
    min: 1,
    max: 1_000_000_000,
    description:
      'Maximum memories on this node. Beyond it, stores fail with `capacity_exhausted`; recall, forget and replication to this node still work.',
  }),
  purge_after_ms: duration({
    default: '24h',
    minMs: 1_000,
    maxMs: 365 * 86_400_000,
    description: 'A purge, which rewrites the store, starts this long after the oldest unpurged forget.',
  }),
  max_spaces: wholeNumber({
    default: 100_000,
    min: 1,
    max: 1_000_000,
    description:
      'Maximum spaces on this node. Health warns from 90 %. Beyond it, new spaces fail with `capacity_exhausted`.',
  }),
  flush_every_ms: duration({
    default: '500ms',
    minMs: 1,
    maxMs: 60_000,
    description: 'Interval for committing logged operations to the store.',
  }),
  flush_at_operations: wholeNumber({
    default: 4_096,
    min: 1,
    max: 65_536,
    description: 'Number of pending operations that triggers an earlier commit.',
  }),
  embedder: optionalText({
    isPath: true,
    description:
      'Embedding model for recall by meaning: `minilm` (23 MB), `e5` (134 MB, half as fast) or `multilingual` (480 MB), a BERT model on Hugging Face such as `intfloat/e5-base-v2`, or a model directory. Models are fetched at the first start. Needs `@engram/embedder`. Each replica embeds existing memories in the background. A space holds vectors of one model; `engram reembed` copies it after a change.',
  }),
  embedder_wait_ms: duration({
    default: '10m',
    minMs: 0,
    maxMs: 3_600_000,
    description:
      'How long a start waits for a named embedder; after that, recall uses words until it is ready. `engram fetch-models` prefetches it.',
  }),
  reranker: optionalText({
    isPath: true,
    description:
      'Cross-encoder that reranks the best hits: `ms-marco` (91 MB) or `mxbai` (150 MB, better with paraphrases, half as fast), fetched at the first start, or a model directory. Needs `@engram/embedder`. Costs one or two CPU seconds per recall.',
  }),
  reranker_hits: wholeNumber({
    default: 20,
    min: 1,
    max: 50,
    description:
      'Number of hits to rerank. 30 finds slightly more; with `mxbai` that needs `onnxruntime-node` or a longer `reranker_timeout_ms`.',
  }),
  reranker_timeout_ms: duration({
    default: '3s',
    minMs: 1,
    maxMs: 60_000,
    description: 'Reranker timeout. After it, a recall returns the first ranking with `rerank_skipped`.',
  }),
});

const limits = z.object({
  body_bytes: size({
    default: '4MiB',
    min: '2MiB',
    max: '256MiB',
    description:
      'Maximum body with one memory or cue, and maximum item of a JSON batch. Above the 1 MiB of content, to allow for JSON escapes.',
  }),
  line_bytes: size({
    default: '4MiB',
    min: '2MiB',
    max: '256MiB',
    description: 'Maximum line of an NDJSON batch. A longer one is refused, and the stream continues.',
  }),
  batch_body_bytes: size({
    default: '32MiB',
    min: '2MiB',
    max: '1GiB',
    description: 'Maximum body of a JSON batch. NDJSON streams are unlimited.',
  }),
  batch_items: wholeNumber({
    default: 10_000,
    min: 1,
    max: 1_000_000,
    description: 'Maximum memories in a JSON batch.',
  }),
  stores_in_flight: wholeNumber({
    default: 10_000,
    min: 1,
    max: 1_000_000,
    description: 'Maximum concurrent HTTP store requests; further ones get 429.',
  }),
  request_bytes_in_flight: size({
    default: '256MiB',
    min: '2MiB',
    max: '64GiB',
    description:
      'Maximum body bytes of concurrent HTTP and gRPC requests; further ones get 429 or `RESOURCE_EXHAUSTED`.',
  }),
  connections: wholeNumber({
    default: 10_000,
    min: 1,
    max: 1_000_000,
    description:
      'Maximum connections for each of HTTP and gRPC, lowered to fit the open-file limit. One address may use a tenth of those for gRPC.',
  }),
});

const query = z.object({
  timeout_ms: duration({
    default: '5s',
    minMs: 1,
    maxMs: 600_000,
    description: 'Default recall deadline.',
  }),
  threads: optionalWholeNumber({
    min: 0,
    max: 64,
    description:
      'Maximum recall threads, lowered to one per 256 MiB of RAM. Unless it is 0, one more indexes. Unset: cores − 1, at most 8.',
  }),
});

const consolidation = z.object({
  interval_ms: duration({
    default: '5m',
    minMs: 1_000,
    maxMs: 86_400_000,
    description: 'Refresh interval of patterns, for spaces where they were requested.',
  }),
});

const backup = z.object({
  directory: optionalText({
    isPath: true,
    description:
      'Backup directory, outside `node.data_dir` and preferably on another disk. Required for this node to make backups.',
  }),
  bytes_per_second: size({
    default: '64MiB',
    min: '64KiB',
    max: '64GiB',
    description: 'Read rate limit of a backup.',
  }),
  archive_every_ms: optionalDuration({
    minMs: 1_000,
    maxMs: 60_000,
    description:
      'Interval for archiving the log of the cluster, which enables `engram restore --to` between backups. Set it on one node. The first backup is automatic.',
  }),
  part_bytes: size({
    default: '64MiB',
    min: '64KiB',
    max: '1GiB',
    description:
      'Target size of a backup file. An interrupted export or restore repeats at most one, and an export holds one in RAM.',
  }),
});

const network = z.object({
  max_message_size: size({
    default: '4MiB',
    min: '64KiB',
    max: '256MiB',
    description: 'Maximum message size, for gRPC and between nodes. A cluster needs at least 4 MiB.',
  }),
  connection_pool_size: wholeNumber({
    default: 4,
    min: 1,
    max: 256,
    description: 'Ignored; accepted for compatibility.',
  }),
});

const cluster = z.object({
  enabled: boolean({
    default: false,
    description: 'Run as a member of a cluster.',
  }),
  name: clusterId({
    default: 'engram',
    description: 'Only nodes with the same name join. Use a unique one, or a reused address may merge two clusters.',
  }),
  allow_keyless: boolean({
    default: false,
    description:
      'Allows a cluster beyond loopback without `cluster.swim.keys`. Anyone who reaches its ports can join and receive every memory.',
  }),
  allow_plain_nodes: boolean({
    default: false,
    description:
      'Allows a cluster beyond loopback without `cluster.tls`. Only the cluster keys then encrypt traffic, and any key holder can impersonate any node. Implied by `server.allow_unauthenticated` and `allow_keyless`.',
  }),
  tls: z.object({
    ca_file: optionalFile({
      description:
        'CA certificates (PEM). Enables mutual TLS; set it on all nodes or none. A certificate must name the cluster and the node, as those of `engram certs create` do.',
    }),
    crl_file: optionalFile({
      description:
        'Revocation lists (PEM), extended by `engram certs revoke`. A revoked node is refused and disconnected. Expired lists still apply.',
    }),
    cert_file: optionalFile({ description: 'Node certificate. Defaults to that of `server.tls`.' }),
    key_file: optionalFile({ description: 'The key of `cert_file`.' }),
    optional: boolean({
      default: false,
      description: 'Also accept nodes without TLS, while rolling out certificates.',
    }),
  }),
  coordinator: choice({
    default: 'builtin',
    of: ['builtin', 'etcd'],
    description:
      'Where the cluster map is kept: on voting nodes (`builtin`) or in the etcd of `cluster.coordination`. The same on every node; fixed at formation.',
  }),
  coordination: z.object({
    endpoints: endpoints({
      description: 'Up to 16 etcd members, tried in order. Required when `cluster.coordinator` is `etcd`.',
    }),
    prefix: optionalText({
      description: 'Key prefix, ending with a slash and unique to the cluster. Defaults to `/engram/clusters/NAME/`.',
    }),
    username: optionalText({ description: 'User name in etcd.' }),
    password: optionalText({ secret: true, description: 'Its password.' }),
    password_file: secretFile({ of: 'password' }),
    ca_file: optionalFile({
      description: 'CA certificates of etcd (PEM). Defaults to those of Node.js.',
    }),
    cert_file: optionalFile({
      description: 'Client certificate. If etcd has users, it must have no common name.',
    }),
    key_file: optionalFile({ description: 'The key of `cert_file`.' }),
  }),
  advertise: optionalAddress({
    like: '10.0.0.5:7946',
    description: 'SWIM address advertised to other nodes. Required when binding to all interfaces.',
  }),
  bootstrap_expect: optionalWholeNumber({
    min: 1,
    max: 1_000,
    description:
      'Form a cluster once this many nodes (usually 1, 3 or 5, including this one) have met; otherwise run `engram cluster init`. Use the same number on all. Ignored by a node that already belongs to a cluster.',
  }),
  join_timeout_ms: duration({
    default: '5s',
    minMs: 100,
    maxMs: 600_000,
    description: 'Timeout of one join attempt across all seeds. Attempts repeat with backoff.',
  }),
  discovery,
  swim: z.object({
    bind: address({ default: '127.0.0.1:7946', description: 'UDP and TCP listen address.' }),
    preset: choice({
      default: 'lan',
      of: ['fast', 'lan', 'wan'],
      description: 'Set of timings, which the keys below override.',
    }),
    period_ms: optionalDuration({ minMs: 20, maxMs: 60_000, description: 'Probe interval.' }),
    timeout_ms: optionalDuration({
      minMs: 10,
      maxMs: 60_000,
      description: 'Timeout of a direct probe, below the period.',
    }),
    indirect_probes: optionalWholeNumber({ min: 0, max: 16, description: 'Number of indirect probes.' }),
    suspicion_multiplier: optionalWholeNumber({
      min: 1,
      max: 32,
      description: 'Minimum suspicion timeout, in periods. Above ten nodes, it is multiplied by log10 of their number.',
    }),
    gossip_interval_ms: optionalDuration({
      minMs: 10,
      maxMs: 60_000,
      description: 'Gossip interval.',
    }),
    sync_interval_ms: optionalDuration({
      minMs: 1_000,
      maxMs: 3_600_000,
      description: 'Interval of full state syncs.',
    }),
    keys: texts({
      secret: true,
      description: 'Base64 AES-256-GCM keys; the first encrypts, all decrypt. Empty disables encryption.',
    }),
    keys_file: secretFile({ of: 'keys', content: 'with one key per line', isReloaded: true }),
  }),
  replication: z.object({
    factor: wholeNumber({
      default: 2,
      min: 0,
      max: followersMax,
      description: 'Replicas of each space besides the primary. Change it later through `replication/config`.',
    }),
    ack: choice({
      default: 'quorum',
      of: ['local', 'replica', 'quorum', 'all'],
      description: 'Default ack level, which a request or space can override. A single node has only `local`.',
    }),
    timeout_ms: duration({
      default: '1s',
      minMs: 10,
      maxMs: 600_000,
      description:
        'Timeout for reaching that level; the result is then indeterminate. A write waits up to five times as long while the replicas that it needs are reachable.',
    }),
    batch_size: wholeNumber({
      default: 100,
      min: 1,
      max: defaultReplicationOptions.windowEntries,
      description: 'Maximum log entries per message.',
    }),
    session_wait_ms: duration({
      default: '1s',
      minMs: 0,
      maxMs: 60_000,
      description: 'How long a replica waits to catch up with a session token before it returns `copy_behind`.',
    }),
  }),
  placement: z.object({
    partitions: wholeNumber({
      default: 1_024,
      min: 1,
      max: 65_536,
      description:
        'Fixed at formation; the same on every node. A single node uses it too, and can grow into a cluster only with the value that its data was written with.',
    }),
    strategy: choice({
      default: 'random',
      of: ['random', 'rack_aware', 'zone_aware'],
      description:
        'Failure domain that separates replicas. Applies at formation; change it later through `replication/config`.',
    }),
    zone: optionalText({ lengthMax: labelLengthMax, description: 'Zone of this node. Required for `zone_aware`.' }),
    rack: optionalText({ lengthMax: labelLengthMax, description: 'Rack of this node. Required for `rack_aware`.' }),
  }),
  partition: z.object({
    policy: choice({
      default: 'majority',
      of: ['majority', 'available'],
      description:
        'With `majority`, a partition waits for a majority of its replicas. With `available`, the best reachable replica takes over, and spaces accept provisional writes by default. Applies at formation; change it later through `replication/config`.',
    }),
  }),
  gossip: z.object({
    interval_ms: duration({
      default: '5s',
      minMs: 100,
      maxMs: 3_600_000,
      description: 'Interval of replica comparisons. Idle, equal replicas are compared less often.',
    }),
  }),
});

export const configSchema = z.object({
  node,
  server,
  log,
  tracing,
  wal,
  memory,
  limits,
  query,
  consolidation,
  backup,
  network,
  cluster,
});

/** Every key with its checked value: durations in milliseconds, sizes in bytes, addresses as host and port. */
export type Config = DeepReadonly<z.infer<typeof configSchema>>;

type DeepReadonly<T> = T extends string | number | boolean | undefined
  ? T
  : T extends readonly (infer E)[]
    ? readonly DeepReadonly<E>[]
    : { readonly [K in keyof T]: DeepReadonly<T[K]> };

/** The purpose of each table, in the order of the reference. */
export const tableTitles: Readonly<Record<string, string>> = {
  node: 'Identity and data directory.',
  server: 'Client-facing listeners.',
  'server.tls': 'Encryption for clients. `engram certs create` makes the files.',
  log: 'Process logging.',
  tracing: 'OpenTelemetry tracing. See [the runbook](operations/tracing.md), also for the `OTEL_` variables.',
  wal: 'The write-ahead log.',
  memory: 'The memory store.',
  limits: 'Request limits.',
  query: 'Recalls.',
  consolidation: 'Patterns: the topics that keep coming up in a space.',
  backup: 'Backups of the whole cluster. See [the runbook](operations/backup-and-restore.md).',
  network: 'Messages over gRPC and between nodes.',
  cluster: 'Membership and formation.',
  ...discoveryTitles,
  'cluster.coordination':
    'The [etcd](operations/etcd.md) that keeps the cluster map when `cluster.coordinator` is `etcd`. Its files are read once, at the start.',
  'cluster.tls':
    'Mutual TLS between nodes, which gives each its own identity. Membership is encrypted by `cluster.swim.keys`.',
  'cluster.swim': 'Membership and failure detection. Unset keys follow the preset.',
  'cluster.replication': '`factor` and `ack` apply when the cluster is formed.',
  'cluster.placement': 'Placement of replicas.',
  'cluster.partition': 'What happens when the network splits.',
  'cluster.gossip': 'Anti-entropy.',
};
