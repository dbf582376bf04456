/**
 * The schema of the configuration. Keys have the same names in code and in the file (`config.server.http_bind`), so
 * one search finds the definition, its use and its documentation. `docs/configuration.md` is generated from the
 * descriptions here.
 */
import { followersMax, labelLengthMax } from '@engram/placement';
import { defaultReplicationOptions } from '@engram/replication/core';
import { z } from 'zod';
import { discovery, discoveryTitles } from './discovery-schema.js';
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
      'Name of this node. When it is not set, the first start makes one up and keeps it in the data directory. A data directory that already has a name refuses another.',
  }),
  data_dir: directory({
    default: './data',
    description: 'Where the log and the store live. Made when it is missing; one running node at a time.',
  }),
});

const server = z.object({
  http_bind: address({ default: '127.0.0.1:7432', description: 'Where HTTP listens. Port 0 takes any free port.' }),
  grpc_bind: address({ default: '127.0.0.1:50051', description: 'Where gRPC listens. Port 0 takes any free port.' }),
  auth_mode: choice({
    default: 'none',
    of: ['none', 'optional', 'keys'],
    description:
      'Whether clients need a key, which `engram keys create` makes. `keys`: every request needs one, over HTTP and gRPC. `optional`: requests without a key are answered as well, which is meant for the time in which clients are given keys. `none`: everybody who reaches the port may do everything. The same on every node of a cluster.',
  }),
  allow_unauthenticated: boolean({
    default: false,
    description:
      'Confirms that listening beyond loopback without authentication is meant, for HTTP and gRPC. Everybody who reaches the port may read, write and forget.',
  }),
  allow_plain_http: boolean({
    default: false,
    description:
      'Confirms that listening beyond loopback without `server.tls` is meant, for HTTP and gRPC: something else encrypts what passes between clients and this node. `allow_unauthenticated` includes it.',
  }),
  tls: z.object({
    cert_file: optionalFile({
      description:
        'The certificate for clients in PEM format, with those of intermediate authorities after it. With it, HTTP and gRPC need TLS 1.3. Changed files are used within seconds, without a restart.',
    }),
    key_file: optionalFile({ description: 'The key of `cert_file` in PEM format, without a password.' }),
  }),
  allowed_hosts: hostNames({
    description:
      'Names that this node is called by over HTTP. Addresses, `localhost` and those of `http_bind`, `cluster.advertise` and `cluster.swim.bind` need not be listed; nor, when `http_bind` is reached from other machines, names without a dot and those below `.local`, `.internal` and `.svc`. A request that calls it by any other name is answered 421: a web page could otherwise make a browser read and write here. Add the name that a proxy in front passes on. `*` lets every name in.',
  }),
  headers_timeout_ms: duration({
    default: '20s',
    minMs: 100,
    maxMs: 600_000,
    description: 'How long a client may take to send its headers.',
  }),
  body_timeout_ms: duration({
    default: '30s',
    minMs: 100,
    maxMs: 86_400_000,
    description:
      'How long a client may take to send a body of `limits.body_bytes` or less, or one message over gRPC. A larger body may take as many times as long; a streamed batch has `request_timeout_ms`.',
  }),
  request_timeout_ms: duration({
    default: '10m',
    minMs: 100,
    maxMs: 86_400_000,
    description: 'How long a client may take to send a whole request, streamed batches included.',
  }),
  keep_alive_timeout_ms: duration({
    default: '72s',
    minMs: 1,
    maxMs: 3_600_000,
    description:
      'How long an idle connection is kept. Longer than the idle time of a proxy in front, or it will meet closed connections.',
  }),
  shutdown_timeout_ms: duration({
    default: '10s',
    minMs: 100,
    maxMs: 600_000,
    description:
      'How long a graceful stop may take before the process leaves anyway. Nothing acknowledged is lost either way.',
  }),
});

const log = z.object({
  level: choice({
    default: 'info',
    of: ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'],
    description: 'The least severe message that is written.',
  }),
  format: choice({
    default: 'auto',
    of: ['auto', 'json', 'pretty'],
    description:
      'How it is written: `json` is one object per line, `pretty` is for eyes; `auto` is pretty on a terminal and JSON elsewhere.',
  }),
});

const tracing = z.object({
  endpoint: optionalUrl({
    like: 'http://127.0.0.1:4318',
    description:
      'The collector that gets the traces of requests, by OTLP over HTTP at `/v1/traces` below this URL. When it is not set, `OTEL_EXPORTER_OTLP_ENDPOINT` names it; without either nothing is traced.',
  }),
  sample: optionalShare({
    description:
      'Of the requests that come without a trace, the share that gets one. A request that comes with one is traced if its sender says so. When it is not set, `OTEL_TRACES_SAMPLER` decides, and without that all are traced.',
  }),
});

const wal = z.object({
  segment_bytes: size({
    default: '64MiB',
    min: '6MiB',
    max: '1GiB',
    description:
      'Size at which the write-ahead log starts a new file. Smaller files are given back to the disk sooner and need less memory in recovery, which reads one at a time.',
  }),
  group_bytes: size({
    default: '8MiB',
    min: '5MiB',
    max: '256MiB',
    description:
      'The most that one write and one fdatasync carry together. It bounds how long a store waits for the bytes of others.',
  }),
  queue_bytes: size({
    default: '64MiB',
    min: '5MiB',
    max: '4GiB',
    description:
      'The most that may wait for the disk. Beyond it stores are answered with 429 instead of filling the memory.',
  }),
  retain_bytes: size({
    default: '128MiB',
    min: '0',
    max: '1TiB',
    description:
      'How much of the log is kept after the store has it, for replicas that still have to catch up. Nothing on a single node depends on it.',
  }),
  checkpoint_every_ms: duration({
    default: '5s',
    minMs: 100,
    maxMs: 3_600_000,
    description:
      'How often the store is synced so that the log can be cut. Longer means less disk traffic and a longer recovery after a crash.',
  }),
});

const memory = z.object({
  max_memories: wholeNumber({
    default: 5_000_000,
    min: 1,
    max: 1_000_000_000,
    description:
      'How many memories the node holds. Beyond it stores are refused with `capacity_exhausted`; recall and forget go on.',
  }),
  flush_every_ms: duration({
    default: '200ms',
    minMs: 1,
    maxMs: 60_000,
    description:
      'How long applied operations may wait before they are written to the embedded store. They are visible and durable in the log already.',
  }),
  flush_at_operations: wholeNumber({
    default: 4_096,
    min: 1,
    max: 1_000_000,
    description: 'How many applied operations are written at the latest, however short the wait was.',
  }),
  embedder: optionalText({
    isPath: true,
    description:
      'Finds memories by their meaning too: `minilm` (23 MB) or `e5` (134 MB; trained with questions and answers, half as fast), which are fetched at the first start, or a folder with another model. Needs the package `@engram/embedder`. This node then gives vectors to the texts that it receives; memories that were stored before get one in the background, on each replica. A space has the vectors of one model: after a change, `engram reembed` copies it.',
  }),
  embedder_wait_ms: duration({
    default: '10m',
    minMs: 0,
    maxMs: 3_600_000,
    description:
      'How long a start waits while the embedder is fetched and loaded. After that the node goes on by words until it is ready. `engram fetch-models` fetches it beforehand.',
  }),
  reranker: optionalText({
    isPath: true,
    description:
      'A model that reads the cue together with each of the best hits, and ranks them again: `ms-marco` (91 MB) or `mxbai` (150 MB; better with questions in other words, half as fast), which are fetched at the first start, or a folder with another one. Needs the package `@engram/embedder`. The best memory comes first more often, and a recall takes one or two seconds of one core.',
  }),
  reranker_hits: wholeNumber({
    default: 20,
    min: 1,
    max: 50,
    description:
      'How many of the best hits the reranker reads. Its time grows with them. 30 finds a little more; for `mxbai` that needs `onnxruntime-node`, or a longer `reranker_timeout_ms`.',
  }),
  reranker_timeout_ms: duration({
    default: '3s',
    minMs: 1,
    maxMs: 60_000,
    description:
      'How long a recall waits for the reranker. After that it answers with the first ranking, and says so in `rerank_skipped`.',
  }),
});

const limits = z.object({
  body_bytes: size({
    default: '4MiB',
    min: '2MiB',
    max: '256MiB',
    description:
      'The largest body of a request that carries one memory or one cue, and the largest item of a batch sent as one JSON array. Wider than the 1 MiB of content, because JSON may escape a byte into six.',
  }),
  line_bytes: size({
    default: '4MiB',
    min: '2MiB',
    max: '256MiB',
    description:
      'The longest line of a batch streamed as NDJSON. A longer one is refused and skipped; the stream goes on.',
  }),
  batch_body_bytes: size({
    default: '32MiB',
    min: '2MiB',
    max: '1GiB',
    description: 'The largest body of a batch sent as one JSON array. The length of an NDJSON stream has no bound.',
  }),
  batch_items: wholeNumber({
    default: 10_000,
    min: 1,
    max: 1_000_000,
    description: 'The most memories in a batch sent as one JSON array.',
  }),
  stores_in_flight: wholeNumber({
    default: 10_000,
    min: 1,
    max: 1_000_000,
    description: 'The most store requests at work at the same time; the next one is answered with 429.',
  }),
  request_bytes_in_flight: size({
    default: '256MiB',
    min: '2MiB',
    max: '64GiB',
    description:
      'The most bytes that requests at work at the same time may have in their bodies, over HTTP and gRPC together; the next one is answered with 429, or `RESOURCE_EXHAUSTED`.',
  }),
  connections: wholeNumber({
    default: 10_000,
    min: 1,
    max: 1_000_000,
    description:
      'The most open connections over HTTP, and as many over gRPC; the next one is closed at once. Over gRPC one address may have a tenth of them. They are fewer where the process may not open enough files.',
  }),
});

const query = z.object({
  timeout_ms: duration({
    default: '5s',
    minMs: 1,
    maxMs: 600_000,
    description: 'Deadline of a recall that names none.',
  }),
});

const consolidation = z.object({
  interval_ms: duration({
    default: '5m',
    minMs: 1_000,
    maxMs: 86_400_000,
    description: 'How often the patterns of a space are brought up to date, once somebody has asked for them.',
  }),
});

const backup = z.object({
  directory: optionalText({
    isPath: true,
    description:
      'Where this node writes the backups that it is asked for. On another disk than `node.data_dir`, and not within it. Without it `engram backup create` is refused on this node.',
  }),
  bytes_per_second: size({
    default: '64MiB',
    min: '64KiB',
    max: '64GiB',
    description: 'The most that a backup reads per second, so that other requests stay fast.',
  }),
  archive_every_ms: optionalDuration({
    minMs: 1_000,
    maxMs: 60_000,
    description:
      'Archives the log of the whole cluster this often, so that `engram restore --to` can return to any moment. After the loss of the cluster, what was written since the last time is missing. Set it on one node. The first backup is made by itself. Without it only backups are kept.',
  }),
  part_bytes: size({
    default: '64MiB',
    min: '64KiB',
    max: '1GiB',
    description:
      'Size at which a backup starts a new file. An interrupted export or restore repeats one file at most, and an export keeps one in memory.',
  }),
});

const network = z.object({
  max_message_size: size({
    default: '4MiB',
    min: '64KiB',
    max: '256MiB',
    description: 'The largest message that is sent or accepted, over gRPC and between nodes.',
  }),
  connection_pool_size: wholeNumber({
    default: 4,
    min: 1,
    max: 256,
    description:
      'Has no effect any more: a node opens one connection to another node for each purpose. Still accepted, so that existing files stay valid.',
  }),
});

const cluster = z.object({
  enabled: boolean({
    default: false,
    description:
      'Take part in a cluster: find other nodes, see who is alive, agree on who holds what, and keep copies of each other’s spaces.',
  }),
  name: clusterId({
    default: 'engram',
    description:
      'Nodes of differently named clusters never meet. Give each cluster its own, or a reused address may join two.',
  }),
  allow_keyless: boolean({
    default: false,
    description:
      'Confirms that a cluster beyond loopback without `cluster.swim.keys` is meant. Everybody who reaches its ports may then say who is in it, and be sent every memory.',
  }),
  allow_plain_nodes: boolean({
    default: false,
    description:
      'Confirms that a cluster beyond loopback without `cluster.tls` is meant. What nodes send each other can then be read on the way, and each holder of a key can pass itself off as any node. `server.allow_unauthenticated` and `allow_keyless` include it.',
  }),
  tls: z.object({
    ca_file: optionalFile({
      description:
        'The authorities that issue the certificates of nodes, in PEM format. With it, nodes speak TLS and prove to each other who they are: a certificate has to name the cluster and the node, as those of `engram certs create` do. Set it on all nodes or on none. Several authorities are valid at the same time.',
    }),
    crl_file: optionalFile({
      description:
        'The certificates that these authorities have revoked, as revocation lists in PEM format. `engram certs revoke` adds to it. A revoked node is refused, and its open connections end. An outdated list stays valid.',
    }),
    cert_file: optionalFile({ description: 'The certificate of this node. Without it, that of `server.tls`.' }),
    key_file: optionalFile({ description: 'The key of `cert_file`.' }),
    optional: boolean({
      default: false,
      description:
        'Also speak to nodes without TLS. For the time in which a running cluster gets its certificates, node by node.',
    }),
  }),
  coordinator: choice({
    default: 'builtin',
    of: ['builtin', 'etcd'],
    description:
      'Who keeps the map of the cluster, which says who holds what. `builtin`: some of the nodes vote on it, and nothing else is needed. `etcd`: an etcd that runs already, which `cluster.coordination` names. The same on every node, and fixed when the cluster is formed.',
  }),
  coordination: z.object({
    endpoints: endpoints({
      description:
        'Where the members of etcd answer, at most 16. If one does not, the next is asked. Needed when `cluster.coordinator` is `etcd`.',
    }),
    prefix: optionalText({
      description:
        'Every key of this cluster begins with it. It ends with a slash. `/engram/clusters/NAME/` when not set, with the name of the cluster. Two clusters in one etcd need two prefixes.',
    }),
    username: optionalText({ description: 'User of etcd, when it authenticates.' }),
    password: optionalText({ secret: true, description: 'Password of that user.' }),
    password_file: secretFile({ of: 'password' }),
    ca_file: optionalFile({
      description: 'The authorities that issue the certificates of etcd, in PEM format. Those of Node.js when not set.',
    }),
    cert_file: optionalFile({
      description:
        'The certificate that this node shows to etcd, when it asks for one. If etcd has users, the certificate must have no common name.',
    }),
    key_file: optionalFile({ description: 'The key of `cert_file`.' }),
  }),
  advertise: optionalAddress({
    like: '10.0.0.5:7946',
    description:
      'The SWIM address that other nodes are told, when it is not the bind address. Needed when SWIM listens on every network.',
  }),
  bootstrap_expect: optionalWholeNumber({
    min: 1,
    max: 1_000,
    description:
      'Form a cluster without being told to, once this many nodes have met, this one counted. Give all first nodes the same number, 1, 3 or 5. Without it an operator forms the cluster with `engram cluster init`. A node that belongs to a cluster already never forms another, and one that finds nobody waits.',
  }),
  join_timeout_ms: duration({
    default: '5s',
    minMs: 100,
    maxMs: 600_000,
    description:
      'How long one round of trying to join may take, all seeds together. Rounds are repeated, with growing pauses, until one succeeds.',
  }),
  discovery,
  swim: z.object({
    bind: address({ default: '127.0.0.1:7946', description: 'Where SWIM listens, UDP and TCP.' }),
    preset: choice({
      default: 'lan',
      of: ['fast', 'lan', 'wan'],
      description: 'A set of timings that fit together; the keys below change single ones.',
    }),
    period_ms: optionalDuration({ minMs: 20, maxMs: 60_000, description: 'Time between two probes.' }),
    timeout_ms: optionalDuration({
      minMs: 10,
      maxMs: 60_000,
      description: 'How long a probe waits before others are asked to try. Less than the period.',
    }),
    indirect_probes: optionalWholeNumber({ min: 0, max: 16, description: 'How many others are asked to try.' }),
    suspicion_multiplier: optionalWholeNumber({
      min: 1,
      max: 32,
      description: 'How long a suspect may take to answer, in periods per tenfold of the cluster size.',
    }),
    gossip_interval_ms: optionalDuration({
      minMs: 10,
      maxMs: 60_000,
      description: 'Time between two rounds of gossip besides probing.',
    }),
    sync_interval_ms: optionalDuration({
      minMs: 1_000,
      maxMs: 3_600_000,
      description: 'Time between two full comparisons with another node.',
    }),
    keys: texts({
      secret: true,
      description:
        'Base64 keys of 32 bytes for AES-256-GCM; the first encrypts, all decrypt. Empty sends in the clear.',
    }),
    keys_file: secretFile({ of: 'keys', content: 'with one key per line', isReloaded: true }),
  }),
  replication: z.object({
    factor: wholeNumber({
      default: 2,
      min: 0,
      max: followersMax,
      description:
        'Replicas of each space besides its primary, so one less than the copies. What a cluster is formed with; changed later by `replication/config`.',
    }),
    ack: choice({
      default: 'quorum',
      of: ['local', 'replica', 'quorum', 'all'],
      description:
        'How far a write has come when it is acknowledged, unless the request or the space says otherwise. A single node knows only `local`.',
    }),
    timeout_ms: duration({
      default: '1s',
      minMs: 10,
      maxMs: 600_000,
      description: 'How long a write waits for that level before it is answered as indeterminate.',
    }),
    batch_size: wholeNumber({
      default: 100,
      min: 1,
      max: defaultReplicationOptions.windowEntries,
      description: 'The most log entries in one replication message.',
    }),
    session_wait_ms: duration({
      default: '1s',
      minMs: 0,
      maxMs: 60_000,
      description:
        'How long a read that carries a session token waits on a copy for what the token stands for, before it is refused as `copy_behind`.',
    }),
  }),
  placement: z.object({
    partitions: wholeNumber({ default: 1_024, min: 1, max: 65_536, description: 'Fixed when a cluster is formed.' }),
    strategy: choice({
      default: 'random',
      of: ['random', 'rack_aware', 'zone_aware'],
      description:
        'What copies of one space are kept apart by. What a cluster is formed with; changed later by `replication/config`.',
    }),
    zone: optionalText({ lengthMax: labelLengthMax, description: 'The availability zone of this node.' }),
    rack: optionalText({ lengthMax: labelLengthMax, description: 'The rack of this node.' }),
  }),
  partition: z.object({
    policy: choice({
      default: 'majority',
      of: ['majority', 'available'],
      description:
        'What happens to partitions of which a majority of the copies is gone: they wait for it, or the best copy in reach leads them, marked as provisional. With `available`, a copy that reaches no primary accepts writes provisionally, also for spaces without a policy of their own. What a cluster is formed with; changed later by `replication/config`.',
    }),
  }),
  gossip: z.object({
    interval_ms: duration({
      default: '5s',
      minMs: 100,
      maxMs: 3_600_000,
      description:
        'How often a node looks for copies to compare with its own. Those that were equal and at rest wait longer.',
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
  node: 'Who this node is and where its data lives.',
  server: 'What listens, for whom.',
  'server.tls': 'Encryption for clients. `engram certs create` makes the files.',
  log: 'What the process writes about itself. Not to be confused with `[wal]`.',
  tracing:
    'Traces of requests through the nodes, for OpenTelemetry. See [the runbook](operations/tracing.md), also for the `OTEL_` variables.',
  wal: 'The write-ahead log: what makes an acknowledged memory durable.',
  memory: 'The memory store.',
  limits: 'Bounds that protect the node from its callers.',
  query: 'Recalls.',
  consolidation: 'Patterns: the topics that keep coming up in a space.',
  backup: 'Backups of the whole cluster. See [the runbook](operations/backup-and-restore.md).',
  network: 'Messages over gRPC and between nodes.',
  cluster:
    'More than one node. Nodes find each other, agree on who is alive and on who holds which space, and keep copies of it.',
  ...discoveryTitles,
  'cluster.coordination':
    'The etcd that keeps the map of the cluster, when `cluster.coordinator` is `etcd`. Its files are read once, at the start. Not to be confused with `[cluster.discovery.etcd]`, where nodes find each other. See [the runbook](operations/etcd.md).',
  'cluster.tls': 'Encryption between nodes, and proof of who they are. Membership is sealed by `cluster.swim.keys`.',
  'cluster.swim': 'Who is here and who is alive. Keys without a value follow the preset.',
  'cluster.replication': 'Copies. `factor` and `ack` are those that a cluster is formed with.',
  'cluster.placement':
    'Which node holds which space. `partitions` is fixed when the cluster is formed and must be the same on every node.',
  'cluster.partition': 'What happens when the network splits.',
  'cluster.gossip': 'How copies that differ become equal again.',
};
