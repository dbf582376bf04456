import { operationNames, requestRoutes } from '@engram/engine/internal/node';

export const healthStatuses = ['healthy', 'degraded', 'no_quorum', 'failed'] as const;
const unservedLabels = { call: 'writes, gets, recalls', outcome: 'waiting, provisional, partial, refused' } as const;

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
const laneLabel = { lane: 'write, read, recall, mcp, forwarded_write, forwarded_read, forwarded_recall' };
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
    help: '0 when the storage of this node has failed, otherwise 1.',
  },
  engram_event_loop_utilization: {
    type: 'gauge',
    help: 'Event loop utilization since the last scrape, from 0 to 1.',
  },
  engram_build_info: {
    type: 'gauge',
    help: 'Always 1.',
    labels: { version: 'the version of the server' },
  },

  engram_health: {
    type: 'gauge',
    help: '1 for the status that /health has.',
    labels: { status: healthStatuses.join(', ') },
  },
  engram_unserved_partitions: {
    type: 'gauge',
    help: 'Partitions in which such a call through this node meets this outcome, unless its space has a policy of its own.',
    labels: unservedLabels,
  },
  engram_unserved_spaces: {
    type: 'gauge',
    help: 'Existing spaces in which such a call through this node meets this outcome, whatever their policy.',
    labels: unservedLabels,
  },
  engram_indispensable_nodes: {
    type: 'gauge',
    help: 'Nodes whose loss would get such calls refused in further spaces.',
    labels: { call: unservedLabels.call },
  },
  engram_warning: {
    type: 'gauge',
    help: '1 while /health has this warning. Not every warning has a series.',
    labels: { name: 'clock, failover, filling, log, purge, ram, restore, spaces' },
  },

  engram_tls_certificate_expires_seconds: {
    type: 'gauge',
    help: 'Time until the certificate in use expires; negative afterwards.',
    labels: { certificate: 'clients, nodes' },
  },
  engram_tls_certificate_refused: {
    type: 'gauge',
    help: '1 while changed certificate files are invalid and the previous certificate stays in use.',
    labels: { certificate: 'clients, nodes' },
  },

  engram_operations_total: {
    type: 'counter',
    help: 'Completed client operations, including failures, counted on the node that the client called.',
    labels: operationLabel,
  },
  engram_operation_errors_total: {
    type: 'counter',
    help: 'Failed client operations.',
    labels: { ...operationLabel, error_type: 'the error codes, such as invalid_argument' },
  },
  engram_memory_operation_duration_seconds: {
    type: 'histogram',
    help: 'Latency of successful client operations after validation, including the disk sync.',
    labels: operationLabel,
    buckets: operationBuckets,
  },
  engram_forwarded_duration_seconds: {
    type: 'histogram',
    help: 'Latency of operations that other nodes forwarded here.',
    labels: operationLabel,
    buckets: operationBuckets,
  },
  engram_batch_items_total: {
    type: 'counter',
    help: 'Batch items.',
    labels: { outcome: batchOutcomes.join(', ') },
  },
  engram_store_pending_operations: { type: 'gauge', help: 'HTTP store requests in flight.' },
  engram_queued_requests: { type: 'gauge', help: 'Requests that wait for admission.', labels: laneLabel },
  engram_queue_delay_seconds: {
    type: 'gauge',
    help: 'How long the oldest request has waited for admission.',
    labels: laneLabel,
  },

  engram_http_refused_hosts_total: {
    type: 'counter',
    help: 'Requests refused with 421: the Host is missing from server.allowed_hosts, or a web page attempts DNS rebinding.',
  },

  engram_auth_without_key_total: {
    type: 'counter',
    help: 'Requests served without a key while server.auth_mode is "optional". Switch to "keys" once this stops growing.',
  },
  engram_auth_refused_total: {
    type: 'counter',
    help: 'Requests with a rejected key.',
    labels: { reason: refusedKeys.join(', ') },
  },

  engram_memory_damaged: {
    type: 'gauge',
    help: 'Damaged memories on this node. They are repaired automatically if another replica has them.',
  },
  engram_consolidation_runs_total: {
    type: 'counter',
    help: 'Background refreshes of patterns: periodic, and after a restart or failover.',
  },
  engram_consolidation_last_run_seconds: { type: 'gauge', help: 'Duration of the last refresh of patterns.' },
  engram_consolidation_last_success_timestamp_seconds: {
    type: 'gauge',
    help: 'Unix time of the last refresh of patterns, or 0.',
  },
  engram_consolidation_patterns: {
    type: 'gauge',
    help: 'Patterns that this node maintains, without gossiped ones.',
  },
  engram_provisional_writes: {
    type: 'gauge',
    help: 'Provisional writes that this node has not handed over.',
  },
  engram_memory_conflicts: {
    type: 'gauge',
    help: 'Ids with an open conflict. GET /api/v1/cluster/conflicts lists them.',
  },
  engram_memories: { type: 'gauge', help: 'Memories on this node.' },
  engram_memories_without_vector: {
    type: 'gauge',
    help: 'Memories waiting for a vector from `memory.embedder`; 0 without it.',
  },
  engram_purge_owed_seconds: { type: 'gauge', help: 'Age of the oldest forget that is not purged; 0 if none.' },
  engram_spaces: { type: 'gauge', help: 'Spaces on this node.' },
  engram_store_bytes: {
    type: 'gauge',
    help: 'Encoded size of the memories, without store overhead.',
  },
  engram_store_unflushed_operations: {
    type: 'gauge',
    help: 'Applied log entries that the store has not synced yet.',
  },

  engram_ram_limit_bytes: {
    type: 'gauge',
    help: 'RAM limits of the process.',
    labels: { limit: 'such as cgroup or heap' },
  },
  engram_ram_used_bytes: { type: 'gauge', help: 'RAM usage per limit.', labels: { limit: 'the same' } },
  engram_ram_full: { type: 'gauge', help: '1 while any space refuses stores for lack of RAM.' },
  engram_spaces_without_index: { type: 'gauge', help: 'Spaces whose recall index does not fit in RAM.' },

  engram_disk_free_bytes: {
    type: 'gauge',
    help: 'Available space on the file system of the data directory.',
  },
  engram_disk_size_bytes: { type: 'gauge', help: 'Size of the file system of the data directory.' },

  engram_wal_fsync_seconds: {
    type: 'histogram',
    help: 'Latency of a write-ahead log sync.',
    buckets: [0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5],
  },
  engram_wal_bytes: { type: 'gauge', help: 'Bytes of the write-ahead log on disk.' },
  engram_wal_segments: { type: 'gauge', help: 'Segment files of the write-ahead log.' },
  engram_wal_queued_bytes: { type: 'gauge', help: 'Bytes queued for the log.' },
  engram_wal_state: {
    type: 'gauge',
    help: '1 for the current state of the write-ahead log.',
    labels: { state: walStates.join(', ') },
  },

  engram_log_lines_dropped_total: {
    type: 'counter',
    help: 'Log lines that were lost, because standard error was full, closed or not read.',
  },

  engram_trace_spans_total: {
    type: 'counter',
    help: 'Trace spans: sent, dropped from a full queue, or lost in a failed export.',
    labels: { outcome: spanOutcomes.join(', ') },
  },

  engram_backup_last_taken_timestamp_seconds: {
    type: 'gauge',
    help: 'Unix time of the last complete backup on this node, or 0.',
  },
  engram_backup_archived_until_timestamp_seconds: {
    type: 'gauge',
    help: 'Unix time up to which this node has archived the log, or 0.',
  },
  engram_backup_last_bytes: { type: 'gauge', help: 'Size of the last backup.' },
  engram_backup_failures_total: {
    type: 'counter',
    help: 'Failed backups. `engram backup list` gives the reasons.',
  },

  engram_cluster_members_alive: {
    type: 'gauge',
    help: 'Live peers; 0 on a single node.',
  },
  engram_cluster_members_suspect: { type: 'gauge', help: 'Suspect peers.' },
  engram_cluster_members_dead: {
    type: 'gauge',
    help: 'Dead peers, including members not seen since this node started.',
  },
  engram_cluster_members_left: { type: 'gauge', help: 'Peers that left gracefully and are still listed.' },

  engram_cluster_quorum: {
    type: 'gauge',
    help: '1 while this node reaches a majority, runs alone or is decommissioned.',
  },
  engram_cluster_coordinator_failing: {
    type: 'gauge',
    help: '1 while the etcd coordinator is unreachable, refuses changes or holds a wrong map.',
  },
  engram_cluster_partitioned: {
    type: 'gauge',
    help: '1 while a peer that has not left, or a majority, is unreachable. See `engram cluster partition`.',
  },
  engram_cluster_minority_mode: {
    type: 'gauge',
    help: '1 in minority mode, in which this node leads no partitions.',
  },
  engram_cluster_joined: {
    type: 'gauge',
    help: '1 once this node belongs to a formed cluster.',
  },

  engram_router_requests_total: {
    type: 'counter',
    help: 'Requests and batch items, by where they were served. A fallback is a follower that stood in for its primary.',
    labels: { ...operationLabel, route: requestRoutes.join(', ') },
  },
  engram_router_retries_total: {
    type: 'counter',
    help: 'Routing retries. A burst indicates a failover or an unreachable node.',
  },

  engram_query_fanout: {
    type: 'histogram',
    help: 'Nodes queried per multi-space recall.',
    buckets: [1, 2, 3, 5, 7, 10, 20, 50],
  },
  engram_query_gather_seconds: {
    type: 'histogram',
    help: 'Scatter-gather latency of multi-space recalls.',
    buckets: [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10],
  },
  engram_query_partial_total: {
    type: 'counter',
    help: 'Partial recalls in a cluster, such as when a replica was unreachable or behind.',
  },

  engram_cluster_epoch: {
    type: 'gauge',
    help: 'Version of the cluster map on this node, or 0.',
  },
  engram_cluster_imbalance_ratio: {
    type: 'gauge',
    help: 'Excess of the fullest node over its fair share of replicas; 0.2 is 20 %.',
  },
  engram_cluster_under_replicated_partitions: {
    type: 'gauge',
    help: 'Partitions with fewer live replicas than configured.',
  },
  engram_cluster_lacks_room: {
    type: 'gauge',
    help: '1 while this node gets no new replicas because it is short of disk or RAM, or its storage has failed.',
  },
  engram_cluster_stalled_move_targets: {
    type: 'gauge',
    help: 'Targets of aborted replica moves, with no success since.',
  },
  engram_cluster_refusals_total: {
    type: 'counter',
    help: 'Rejected peer input: unauthenticated or foreign calls, and impossible claims. The log names the sender.',
    labels: { what: 'call or claim' },
  },
  engram_cluster_divergence_count: {
    type: 'gauge',
    help: 'Replicas that differ from this node, their primary. Repair is automatic; check the disks if one persists.',
  },
  engram_cluster_records_repaired_total: {
    type: 'counter',
    help: 'Records repaired between replicas with equal logs. Check the disks if it grows.',
  },
  engram_gossip_rounds_total: {
    type: 'counter',
    help: 'Rounds of replica comparisons. Idle, equal replicas are compared every ten minutes.',
  },
  engram_gossip_bytes_total: {
    type: 'counter',
    help: 'Payload bytes of the comparisons, repairs and hand-overs that this node began.',
  },
  engram_gossip_waiting_copies: {
    type: 'gauge',
    help: 'Replicas that this primary has not yet found equal.',
  },
  engram_gossip_failing_nodes: {
    type: 'gauge',
    help: 'Live peers whose last comparison failed. The log says why.',
  },
  engram_cluster_moves_paused: {
    type: 'gauge',
    help: '1 while replica moves, including repairs, are paused.',
  },
  engram_cluster_partitions: {
    type: 'gauge',
    help: 'Partitions on this node.',
    labels: { role: 'primary, replica' },
  },
  engram_replication_unshipped_entries: {
    type: 'gauge',
    help: 'Entries of this primary that no quorum has yet; at risk if this disk fails.',
  },
  engram_replication_lagging_replicas: {
    type: 'gauge',
    help: 'Peers more than 10 000 entries or 5 s behind, until they are below half of that.',
  },
  engram_replication_lag_entries: {
    type: 'gauge',
    help: 'Entries of this primary that a peer has not acknowledged.',
    labels: { replica: 'the id of that node' },
  },
  engram_replication_lag_seconds: {
    type: 'histogram',
    help: 'Age of the oldest unacknowledged entry, sampled at each scrape.',
    labels: { replica: 'the id of that node' },
    buckets: [0.01, 0.05, 0.1, 0.5, 1, 2.5, 5, 10, 30, 60, 300],
  },

  engram_discovery_attempts_total: {
    type: 'counter',
    help: 'Discovery lookups.',
    labels: sourceLabel,
  },
  engram_discovery_successes_total: { type: 'counter', help: 'Successful discovery lookups.', labels: sourceLabel },
  engram_discovery_duration_seconds: {
    type: 'histogram',
    help: 'Latency of discovery lookups.',
    labels: sourceLabel,
    buckets: [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10],
  },
  engram_discovery_peers: { type: 'gauge', help: 'Endpoints in the last discovery result.', labels: sourceLabel },

  engram_swim_probes_total: {
    type: 'counter',
    help: 'Probes of peers.',
    labels: { outcome: probeOutcomes.join(', ') },
  },
  engram_swim_probe_rtt_seconds: {
    type: 'histogram',
    help: 'Round-trip time of direct probes.',
    buckets: [0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5],
  },
  engram_swim_suspicions_total: { type: 'counter', help: 'Suspicions that this node raised or heard.' },
  engram_swim_deaths_declared_total: { type: 'counter', help: 'Peers that this node declared dead.' },
  engram_swim_refutations_total: {
    type: 'counter',
    help: 'Suspicions that this node refuted. Many indicate a slow node or network.',
  },
  engram_swim_syncs_total: { type: 'counter', help: 'Full state syncs that this node began.' },
  engram_swim_stalls_total: {
    type: 'counter',
    help: 'Process stalls long enough to affect probes.',
  },
  engram_swim_health_score: {
    type: 'gauge',
    help: 'Local health score, from 0 (healthy) to 8. It stretches the probe timeouts.',
  },
  engram_swim_isolated: {
    type: 'gauge',
    help: '1 while all known peers appear dead.',
  },
  engram_swim_datagrams_total: {
    type: 'counter',
    help: 'Membership datagrams.',
    labels: { direction: directions.join(', ') },
  },
  engram_swim_bytes_total: {
    type: 'counter',
    help: 'Payload bytes. UDP and IP add 28 per datagram on IPv4, 48 on IPv6.',
    labels: { direction: directions.join(', '), transport: transports.join(', ') },
  },
  engram_swim_send_errors_total: { type: 'counter', help: 'Failed datagram sends.' },
  engram_swim_rejected_total: {
    type: 'counter',
    help: 'Dropped input. `other_cluster`, `unknown_key` and `not_sealed` usually indicate a configuration error.',
    labels: {
      reason: 'the reasons of @engram/swim with underscores, such as malformed, other_cluster, unknown_key, replayed',
    },
  },
} as const satisfies Readonly<Record<string, MetricDefinition>>;

export type MetricName = keyof typeof metricDefinitions;
