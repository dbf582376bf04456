import { operationNames, requestRoutes } from '@engram/engine/node';

export const batchOutcomes = ['stored', 'already_stored', 'refused'] as const;
export type BatchOutcome = (typeof batchOutcomes)[number];

export const walStates = ['accepting', 'full', 'failed', 'closed'] as const;

export const spanOutcomes = ['sent', 'dropped', 'failed'] as const;

export const probeOutcomes = ['acked', 'acked_by_relay', 'acked_by_stream', 'failed'] as const;
export const directions = ['in', 'out'] as const;
export const transports = ['udp', 'tcp'] as const;

export interface MetricDefinition {
  readonly type: 'counter' | 'gauge' | 'histogram';
  readonly help: string;
  /** Each label with its possible values, as printed in the reference. Never ids, because their number is unbounded. */
  readonly labels?: Readonly<Record<string, string>>;
  /** Upper bounds of the histogram buckets. */
  readonly buckets?: readonly number[];
}

/** What can be wrong with the key of a request. */
export const refusedKeys = ['missing', 'malformed', 'unknown', 'expired', 'outdated'] as const;

const sourceLabel = { source: 'static, dns, consul, etcd, kubernetes, aws, multicast' };
const operationLabel = { operation: operationNames.join(', ') };
/** In seconds. */
export const operationBuckets = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];

/**
 * Every metric that Engram exports, except those of the process. The registry and the reference are built from this
 * table, and dashboards and alerts are checked against it.
 */
export const metricDefinitions = {
  engram_up: {
    type: 'gauge',
    help: '1 while the node serves requests, 0 when it has failed and acknowledges no writes.',
  },
  engram_event_loop_utilization: {
    type: 'gauge',
    help: 'Share of the time since the last scrape in which the main thread worked, from 0 to 1. Near 1, requests wait for each other.',
  },
  engram_build_info: {
    type: 'gauge',
    help: 'Always 1; its label says which version runs.',
    labels: { version: 'the version of the server' },
  },

  engram_warning: {
    type: 'gauge',
    help: '1 while /health has this warning.',
    labels: { name: 'its subject, such as clock' },
  },

  engram_tls_certificate_expires_seconds: {
    type: 'gauge',
    help: 'Time until the certificate in use expires; negative afterwards. Replaced files are used without a restart.',
    labels: { certificate: 'clients, nodes' },
  },
  engram_tls_certificate_refused: {
    type: 'gauge',
    help: '1 while the files of a certificate cannot be used and the previous one stays in use.',
    labels: { certificate: 'clients, nodes' },
  },

  engram_operations_total: {
    type: 'counter',
    help: 'Operations of clients that were answered, whether they succeeded or not. Each counts once, on the node that the client asked.',
    labels: operationLabel,
  },
  engram_operation_errors_total: {
    type: 'counter',
    help: 'Operations of clients that were answered with an error, by its code.',
    labels: { ...operationLabel, error_type: 'the error codes, such as invalid_argument' },
  },
  engram_memory_operation_duration_seconds: {
    type: 'histogram',
    help: 'Time from a checked request of a client to its answer. For a store this includes the wait for the disk.',
    labels: operationLabel,
    buckets: operationBuckets,
  },
  engram_forwarded_duration_seconds: {
    type: 'histogram',
    help: 'Time that this node took for operations that other nodes forwarded to it, whether they succeeded or not.',
    labels: operationLabel,
    buckets: operationBuckets,
  },
  engram_batch_items_total: {
    type: 'counter',
    help: 'Items of batches, by what became of them.',
    labels: { outcome: batchOutcomes.join(', ') },
  },
  engram_store_pending_operations: { type: 'gauge', help: 'Store requests at work over HTTP at this moment.' },

  engram_http_refused_hosts_total: {
    type: 'counter',
    help: 'Requests answered 421 because they called the node by a name that is not its own. Either a name is missing in server.allowed_hosts, or a web page tries to reach the node through a browser.',
  },

  engram_auth_without_key_total: {
    type: 'counter',
    help: 'Requests that were answered without a key, where server.auth_mode is "optional". Set it to "keys" when this stands still.',
  },
  engram_auth_refused_total: {
    type: 'counter',
    help: 'Requests refused for their key, by what is wrong with it.',
    labels: { reason: refusedKeys.join(', ') },
  },

  engram_memory_damaged: {
    type: 'gauge',
    help: 'Memories that are damaged on the disk of this node. They are replaced within a minute if another copy has them.',
  },
  engram_consolidation_runs_total: {
    type: 'counter',
    help: 'How often this node has brought patterns up to date in the background: at consolidation.interval_ms, and after a restart or failover. Only spaces whose patterns somebody has asked for have any.',
  },
  engram_consolidation_last_run_seconds: { type: 'gauge', help: 'How long the last of these runs took.' },
  engram_consolidation_last_success_timestamp_seconds: {
    type: 'gauge',
    help: 'When the last of these runs ended, in seconds since 1970. 0 before the first.',
  },
  engram_consolidation_patterns: {
    type: 'gauge',
    help: 'Patterns that this node keeps up to date, all spaces together. Those gossiped by other nodes are not counted.',
  },
  engram_provisional_writes: {
    type: 'gauge',
    help: 'Writes that this node accepted while no primary could be reached, and that are not replicated yet. They are on this disk only.',
  },
  engram_memory_conflicts: {
    type: 'gauge',
    help: 'Ids that several memories were stored under, on sides that did not see each other. GET /api/v1/cluster/conflicts lists them.',
  },
  engram_memories: { type: 'gauge', help: 'Memories held, all spaces together, forgotten ones not counted.' },
  engram_memories_without_vector: {
    type: 'gauge',
    help: 'Memories held that are found by their words only. It falls while `memory.embedder` computes their vectors; 0 without that key.',
  },
  engram_spaces: { type: 'gauge', help: 'Spaces held.' },
  engram_store_bytes: {
    type: 'gauge',
    help: 'Bytes of the memories held, as encoded, without the overhead of the embedded store.',
  },
  engram_store_unflushed_operations: {
    type: 'gauge',
    help: 'Log entries visible to reads that are not yet durable in the store; a restart applies them again from the log.',
  },

  engram_disk_free_bytes: {
    type: 'gauge',
    help: 'Space that this node may still use on the file system of its data directory.',
  },
  engram_disk_size_bytes: { type: 'gauge', help: 'Size of that file system.' },

  engram_wal_fsync_seconds: {
    type: 'histogram',
    help: 'Time one fdatasync of the write-ahead log takes. One covers a group of stores.',
    buckets: [0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5],
  },
  engram_wal_bytes: { type: 'gauge', help: 'Bytes of the write-ahead log on disk.' },
  engram_wal_segments: { type: 'gauge', help: 'Files the write-ahead log consists of.' },
  engram_wal_queued_bytes: { type: 'gauge', help: 'Bytes that wait for the next fdatasync.' },
  engram_wal_state: {
    type: 'gauge',
    help: '1 for the state the write-ahead log is in, 0 for the others.',
    labels: { state: walStates.join(', ') },
  },

  engram_trace_spans_total: {
    type: 'counter',
    help: 'Spans of traced requests: sent to the collector, dropped because too many waited for it, or failed because it did not take them.',
    labels: { outcome: spanOutcomes.join(', ') },
  },

  engram_backup_last_taken_timestamp_seconds: {
    type: 'gauge',
    help: 'The moment that the last complete backup on this node shows, in seconds since 1970. 0 without one.',
  },
  engram_backup_archived_until_timestamp_seconds: {
    type: 'gauge',
    help: 'Up to when the log is archived on this node, in seconds since 1970. `time()` less this is what would be lost. 0 without an archive.',
  },
  engram_backup_last_bytes: { type: 'gauge', help: 'Size of that backup.' },
  engram_backup_failures_total: {
    type: 'counter',
    help: 'Backups that this node could not complete. `engram backup list` says why.',
  },

  engram_cluster_members_alive: {
    type: 'gauge',
    help: 'Other nodes that are alive, as this node sees them. 0 on a node that runs alone, as are all metrics of the cluster.',
  },
  engram_cluster_members_suspect: { type: 'gauge', help: 'Other nodes that have not answered lately.' },
  engram_cluster_members_dead: {
    type: 'gauge',
    help: 'Other nodes that are gone without a goodbye, or belong to the cluster and were not seen since this node started.',
  },
  engram_cluster_members_left: { type: 'gauge', help: 'Other nodes that said goodbye and are not yet forgotten.' },

  engram_cluster_quorum: {
    type: 'gauge',
    help: '1 while this node reaches a majority of its cluster, and on a node that runs alone; 0 while it does not, and takes no writes.',
  },
  engram_cluster_coordinator_failing: {
    type: 'gauge',
    help: '1 while the etcd that keeps the map of the cluster does not answer this node, refuses changes or has a wrong map. Always 0 with the built-in coordinator.',
  },
  engram_cluster_partitioned: {
    type: 'gauge',
    help: '1 while this node does not hear from another one that has not said that it stops, or from no majority. A node that has crashed looks the same as one that is cut off. `engram cluster partition` names them.',
  },
  engram_cluster_minority_mode: {
    type: 'gauge',
    help: '1 while an operator has turned minority mode on, so that this node takes no writes itself; otherwise 0.',
  },
  engram_cluster_joined: {
    type: 'gauge',
    help: '1 while this node belongs to a cluster, 0 while one has yet to be formed or found, and on a node that runs alone.',
  },

  engram_router_requests_total: {
    type: 'counter',
    help: 'Requests and items of batches, by who answered: this node, the primary elsewhere, a copy because the primary could not be asked, or nobody. 0 on a node that runs alone.',
    labels: { ...operationLabel, route: requestRoutes.join(', ') },
  },
  engram_router_retries_total: {
    type: 'counter',
    help: 'Times a request was tried again on another node or after a pause. Many of them mean a failover, or a node that is hard to reach.',
  },

  engram_query_fanout: {
    type: 'histogram',
    help: 'Nodes that were asked for a recall from several spaces. Recalls from one space are in engram_router_requests_total.',
    buckets: [1, 2, 3, 5, 7, 10, 20, 50],
  },
  engram_query_gather_seconds: {
    type: 'histogram',
    help: 'Time until the answers of these nodes were put together.',
    buckets: [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10],
  },
  engram_query_partial_total: {
    type: 'counter',
    help: 'Recalls answered with `partial`, because a node or a copy could not be asked or was behind. 0 on a node that runs alone.',
  },

  engram_cluster_epoch: {
    type: 'gauge',
    help: 'Version of the map that this node knows: it grows with every change of who holds what. 0 before there is one.',
  },
  engram_cluster_imbalance_ratio: {
    type: 'gauge',
    help: 'The largest share of copies on a node over the fair one, less 1: 0.2 is a fifth too much.',
  },
  engram_cluster_under_replicated_partitions: {
    type: 'gauge',
    help: 'Partitions with fewer copies than the cluster wants.',
  },
  engram_cluster_refusals_total: {
    type: 'counter',
    help: 'What was turned away of other nodes: calls of who is none of this cluster or cannot prove it, and claims that cannot be true. The log names who.',
    labels: { what: 'call or claim' },
  },
  engram_cluster_divergence_count: {
    type: 'gauge',
    help: 'Copies that differ from their primary on this node. They are repaired by themselves; one that stays needs somebody to look at the disks.',
  },
  engram_cluster_records_repaired_total: {
    type: 'counter',
    help: 'Records that a copy or its primary on this node lacked, although their logs were equal. Any is a reason to look at the disks.',
  },
  engram_gossip_rounds_total: {
    type: 'counter',
    help: 'How often this node has compared its copies with those of other nodes. It stands still while nothing changes.',
  },
  engram_gossip_bytes_total: {
    type: 'counter',
    help: 'Payload sent and received for these comparisons and for repairs, counted where the primary is.',
  },
  engram_gossip_waiting_copies: {
    type: 'gauge',
    help: 'Copies that this node has yet to compare since they, or it, were away.',
  },
  engram_gossip_failing_nodes: {
    type: 'gauge',
    help: 'Nodes that are alive, but whose copies this node could not compare the last time. The log says why.',
  },
  engram_cluster_moves_paused: {
    type: 'gauge',
    help: 'Whether an operator has paused moves: 1 while no copy is sent on its way, also none in place of what is gone.',
  },
  engram_cluster_partitions: {
    type: 'gauge',
    help: 'Partitions of which this node holds a copy, by its role.',
    labels: { role: 'primary, replica' },
  },
  engram_replication_unshipped_entries: {
    type: 'gauge',
    help: 'Entries that this node has as a primary and a majority of copies has not: what is at stake if its disk were lost now.',
  },
  engram_replication_lagging_replicas: {
    type: 'gauge',
    help: 'Nodes that are further behind this one than is usual: 10 000 entries or 5 s. They count again as level below half of that.',
  },
  engram_replication_lag_entries: {
    type: 'gauge',
    help: 'Entries of partitions that this node leads, which another node has not acknowledged.',
    labels: { replica: 'the id of that node' },
  },
  engram_replication_lag_seconds: {
    type: 'histogram',
    help: 'How long the oldest of those entries has been waiting, seen whenever the metrics are read.',
    labels: { replica: 'the id of that node' },
    buckets: [0.01, 0.05, 0.1, 0.5, 1, 2.5, 5, 10, 30, 60, 300],
  },

  engram_discovery_attempts_total: {
    type: 'counter',
    help: 'Times a source of discovery was asked.',
    labels: sourceLabel,
  },
  engram_discovery_successes_total: { type: 'counter', help: 'Times it answered.', labels: sourceLabel },
  engram_discovery_duration_seconds: {
    type: 'histogram',
    help: 'Time a source took to answer or to fail.',
    labels: sourceLabel,
    buckets: [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10],
  },
  engram_discovery_peers: { type: 'gauge', help: 'Endpoints in the last answer of a source.', labels: sourceLabel },

  engram_swim_probes_total: {
    type: 'counter',
    help: 'Probes of other nodes, by how they ended.',
    labels: { outcome: probeOutcomes.join(', ') },
  },
  engram_swim_probe_rtt_seconds: {
    type: 'histogram',
    help: 'Time from ping to acknowledgement of direct probes.',
    buckets: [0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5],
  },
  engram_swim_suspicions_total: { type: 'counter', help: 'Suspicions that began, raised by this node or by others.' },
  engram_swim_deaths_declared_total: { type: 'counter', help: 'Other nodes that this node itself declared dead.' },
  engram_swim_refutations_total: {
    type: 'counter',
    help: 'Times this node was taken for dead or suspect and denied it. Many of them mean that it is slow or its network is.',
  },
  engram_swim_syncs_total: { type: 'counter', help: 'Full comparisons of the view with another node.' },
  engram_swim_stalls_total: {
    type: 'counter',
    help: 'Times the process could not run for long enough to matter to its probes.',
  },
  engram_swim_health_score: {
    type: 'gauge',
    help: '0 while this node keeps up; up to 8 when it is slow and stretches its own timeouts.',
  },
  engram_swim_isolated: {
    type: 'gauge',
    help: '1 while no other node is alive as far as this one knows, though some were.',
  },
  engram_swim_datagrams_total: {
    type: 'counter',
    help: 'Datagrams, by direction.',
    labels: { direction: directions.join(', ') },
  },
  engram_swim_bytes_total: {
    type: 'counter',
    help: 'Bytes of payload, by direction and transport. UDP and IP add 28 to each datagram on IPv4, 48 on IPv6.',
    labels: { direction: directions.join(', '), transport: transports.join(', ') },
  },
  engram_swim_send_errors_total: { type: 'counter', help: 'Datagrams that this machine did not send.' },
  engram_swim_rejected_total: {
    type: 'counter',
    help: 'Input that was dropped, by reason. `other_cluster`, `unknown_key` and `not_sealed` are usually a mistake in a configuration.',
    labels: {
      reason: 'the reasons of @engram/swim with underscores, such as malformed, other_cluster, unknown_key, replayed',
    },
  },
} as const satisfies Readonly<Record<string, MetricDefinition>>;

export type MetricName = keyof typeof metricDefinitions;
