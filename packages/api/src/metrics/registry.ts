import type { RamStatus } from '@engram/engine/internal/open-node';
import type { ErrorCode, NodeId } from '@engram/kernel';
import { type DiskSpace, within } from '@engram/kernel/internal/node';
import { Counter, Gauge, Histogram, Registry } from 'prom-client';
import {
  operationNames,
  readOutcomes,
  requestRoutes,
  writeOutcomes,
  type Account,
  type BatchResult,
  type EngineStatus,
  type LaneStatus,
  type OperationName,
  type RequestRoute,
} from '@engram/engine/internal/node';
import type { DiscoveryMetrics } from '@engram/discovery';
import type { MemberState, SwimMetrics } from '@engram/swim';
import type { ModelStatus } from '../models/models.js';
import type { SpanCounts } from '../tracing/otlp-spans.js';
import type { BackupCounters } from '@engram/backup/node';
import { balanceOf, countsIn, type PlacementView } from '@engram/cluster/internal/node';
import type { CertificateState } from '../tls/node-certificates.js';
import {
  healthStatuses,
  metricDefinitions,
  operationBuckets,
  spanOutcomes,
  walStates,
  type BatchOutcome,
  type MetricDefinition,
  type MetricName,
  type refusedKeys,
} from './definitions.js';
import { EventLoopLag } from './event-loop-lag.js';
import { OperationCounts } from './operation-counts.js';
import { registerProcessMetrics } from './process-metrics.js';

/** How long a scrape waits for the file system, in milliseconds. */
const diskAnswerMs = 1_000;

type NamesOf<Type extends MetricDefinition['type']> = {
  [Name in MetricName]: (typeof metricDefinitions)[Name]['type'] extends Type ? Name : never;
}[MetricName];

/** The outcome of a batch item, as the engine names it. */
type BatchResultOutcome = BatchResult['outcome'];

/** The sources that the registry reads at each scrape. */
export interface MetricSources {
  readonly status: () => EngineStatus;
  readonly lanes: () => readonly LaneStatus[];
  readonly pendingStores: () => number;
  /** Undefined on a node that runs alone. */
  readonly swim: () => SwimMetrics | undefined;
  /** Number of other nodes by state, including registered nodes that were never seen. */
  readonly peers: () => Readonly<Record<MemberState, number>>;
  /** Undefined without discovery sources. */
  readonly discovery: () => DiscoveryMetrics | undefined;
  readonly joined: () => boolean;
  readonly certificates: () => readonly CertificateState[];
  readonly placement: () => PlacementView;
  readonly account: () => Promise<Account>;
  /** Whether another node has said that it stops. */
  readonly hasLeft: (node: NodeId) => boolean;
  /** The file system of the data directory. */
  readonly disk: () => Promise<DiskSpace>;
  readonly ram: () => RamStatus | undefined;
  readonly backups: () => BackupCounters;
  /** Undefined where nothing is traced. */
  readonly spans: () => SpanCounts | undefined;
  readonly droppedLogLines: () => number;
  readonly models: () => readonly ModelStatus[];
  readonly purgeOwedSeconds: () => number;
  /** The text of each warning that holds, by name. */
  readonly warnings: () => ReadonlyMap<string, string | undefined>;
}

/**
 * Counts operations and reads the state of the node at each scrape. HTTP and gRPC share one registry, so that an
 * operation has the same name over both.
 */
export class ServerMetrics {
  readonly #registry = new Registry();
  readonly #counters = this.#create('counter', (options) => new Counter(options)) as Record<
    NamesOf<'counter'>,
    Counter
  >;
  readonly #gauges = this.#create('gauge', (options) => new Gauge(options)) as Record<NamesOf<'gauge'>, Gauge>;
  readonly #histograms = this.#create('histogram', (options) => new Histogram(options)) as Record<
    NamesOf<'histogram'>,
    Histogram
  >;
  readonly #byOperation = countsByOperation();
  readonly #forwarded = countsByOperation();
  readonly #lag: EventLoopLag;
  #sources: Partial<MetricSources> = {};
  #utilization = performance.eventLoopUtilization();
  #swim: SwimMetrics | undefined;
  #discovery: DiscoveryMetrics | undefined;

  constructor(version: string) {
    registerProcessMetrics(this.#registry);
    this.#lag = new EventLoopLag(this.#registry);
    this.#gauges.engram_build_info.set({ version }, 1);
    this.#gauges.engram_up.set(0);
    this.#gauges.engram_cluster_quorum.set(1);
    readHistogram(this.#registry, 'engram_memory_operation_duration_seconds', () => timed(this.#byOperation));
    readHistogram(this.#registry, 'engram_forwarded_duration_seconds', () => timed(this.#forwarded));
    readHistogram(this.#registry, 'engram_swim_probe_rtt_seconds', () => [
      { labels: {}, histogram: this.#swim?.rttSeconds },
    ]);
    readHistogram(this.#registry, 'engram_discovery_duration_seconds', () =>
      (this.#discovery?.sources ?? []).map(({ source, durationSeconds }) => ({
        labels: { source },
        histogram: durationSeconds,
      })),
    );
  }

  /** Sets the sources of the gauges. Sources that are not given stay unchanged. */
  observe(sources: Partial<MetricSources>): void {
    this.#sources = { ...this.#sources, ...sources };
  }

  succeeded(operation: OperationName, seconds: number): void {
    this.#byOperation[operation].took(seconds);
    this.#lag.sample();
  }

  /** The node that was asked counts the operation. A second count would make every share of errors look smaller. */
  answeredForwarded(operation: OperationName, seconds: number): void {
    this.#forwarded[operation].took(seconds);
    this.#lag.sample();
  }

  /** Counts a refused or failed operation. It is not timed, because fast refusals would distort the histogram. */
  failed(operation: OperationName, errorType: ErrorCode): void {
    this.#byOperation[operation].failed += 1;
    this.#counters.engram_operation_errors_total.inc({ operation, error_type: errorType });
  }

  /**
   * Counts the items of a batch by outcome. They are added together, because resolving a label takes longer than
   * checking an item.
   */
  batchItems(results: readonly { readonly outcome: BatchResultOutcome }[]): void {
    let stored = 0;
    let alreadyStored = 0;
    for (const { outcome } of results) {
      if (outcome === 'stored') stored += 1;
      else if (outcome === 'already-stored') alreadyStored += 1;
    }
    this.#countItems('stored', stored);
    this.#countItems('already_stored', alreadyStored);
    this.#countItems('refused', results.length - stored - alreadyStored);
  }

  /** Counts where requests or items were answered. */
  routed(operation: OperationName, route: RequestRoute, requests = 1): void {
    this.#byOperation[operation].routes[route] += requests;
    this.#lag.sample();
  }

  routeRetried(): void {
    this.#counters.engram_router_retries_total.inc();
  }

  gathered(nodes: number, seconds: number): void {
    this.#histograms.engram_query_fanout.observe(nodes);
    this.#histograms.engram_query_gather_seconds.observe(seconds);
  }

  answeredPartially(): void {
    this.#counters.engram_query_partial_total.inc();
  }

  hostRefused(): void {
    this.#counters.engram_http_refused_hosts_total.inc();
  }

  keyRefused(reason: (typeof refusedKeys)[number]): void {
    this.#counters.engram_auth_refused_total.inc({ reason });
  }

  answeredWithoutKey(): void {
    this.#counters.engram_auth_without_key_total.inc();
  }

  /** Callback for `onFsync` of the log. */
  readonly walFsync = (seconds: number): void => {
    this.#histograms.engram_wal_fsync_seconds.observe(seconds);
  };

  get contentType(): string {
    return this.#registry.contentType;
  }

  /** All metrics in the Prometheus text format. */
  async render(): Promise<string> {
    const account = await this.#sources.account?.();
    if (account) this.#readAccount(account);
    this.#read();
    this.#readRam();
    this.#lag.publish();
    // A disk that does not answer must not hide the other metrics.
    await within(diskAnswerMs, this.#readDisk()).catch(() => false);
    return this.#registry.metrics();
  }

  #readAccount({ status, hasQuorum, limits, losses }: Account): void {
    const gauges = this.#gauges;
    for (const each of healthStatuses) gauges.engram_health.set({ status: each }, each === status ? 1 : 0);
    gauges.engram_cluster_quorum.set(hasQuorum ? 1 : 0);
    for (const call of ['writes', 'gets', 'recalls'] as const) {
      for (const outcome of (call === 'writes' ? writeOutcomes : readOutcomes).slice(1)) {
        const alike = limits.filter((limit) => limit[call] === outcome);
        const partitions = alike.reduce((sum, limit) => sum + limit.partitions.length, 0);
        const spaces = alike.reduce((sum, limit) => sum + limit.spaces, 0);
        gauges.engram_unserved_partitions.set({ call, outcome }, partitions);
        gauges.engram_unserved_spaces.set({ call, outcome }, spaces);
      }
      const indispensable = new Set(losses.filter((loss) => loss[call] === 'refused').map(({ node }) => node));
      gauges.engram_indispensable_nodes.set({ call }, indispensable.size);
    }
  }

  #readRam(): void {
    const { level, readings = [], unindexed = 0 } = this.#sources.ram?.() ?? {};
    const { engram_ram_limit_bytes: limits, engram_ram_used_bytes: used } = this.#gauges;
    // The kind of the least limit changes when a container is resized.
    for (const gauge of [limits, used]) gauge.reset();
    for (const { kind: limit, limitBytes, usedBytes } of readings) {
      limits.set({ limit }, limitBytes);
      used.set({ limit }, usedBytes);
    }
    this.#gauges.engram_ram_full.set(level === 'full' || unindexed > 0 ? 1 : 0);
    this.#gauges.engram_spaces_without_index.set(unindexed);
  }

  async #readDisk(): Promise<void> {
    const disk = await this.#sources.disk?.();
    if (disk === undefined) return;
    this.#gauges.engram_disk_free_bytes.set(disk.freeBytes);
    this.#gauges.engram_disk_size_bytes.set(disk.sizeBytes);
  }

  #countItems(outcome: BatchOutcome, items: number): void {
    if (items > 0) this.#counters.engram_batch_items_total.inc({ outcome }, items);
  }

  #read(): void {
    const { status, pendingStores, swim, peers, discovery, joined, placement, certificates, backups, spans } =
      this.#sources;
    const gauges = this.#gauges;
    this.#readOperations();
    this.#readSwim(swim?.());
    for (const [state, nodes] of Object.entries(peers?.() ?? {}))
      gauges[`engram_cluster_members_${state as MemberState}`].set(nodes);
    this.#readDiscovery(discovery?.());
    for (const { purpose, expiresInSeconds, isRefused } of certificates?.() ?? []) {
      gauges.engram_tls_certificate_expires_seconds.set({ certificate: purpose }, expiresInSeconds);
      gauges.engram_tls_certificate_refused.set({ certificate: purpose }, isRefused ? 1 : 0);
    }
    gauges.engram_cluster_joined.set(joined?.() ? 1 : 0);
    this.#readPlacement(placement?.());
    const { last, failures, archivedUntilMs = 0 } = backups?.() ?? { last: undefined, failures: 0 };
    gauges.engram_backup_archived_until_timestamp_seconds.set(archivedUntilMs / 1_000);
    gauges.engram_backup_last_taken_timestamp_seconds.set((last?.takenAtMs ?? 0) / 1_000);
    gauges.engram_backup_last_bytes.set(last?.bytes ?? 0);
    setCounter(this.#counters.engram_backup_failures_total, failures);
    setCounter(this.#counters.engram_log_lines_dropped_total, this.#sources.droppedLogLines?.() ?? 0);
    const counts = spans?.();
    for (const outcome of spanOutcomes)
      setCounter(this.#counters.engram_trace_spans_total, counts?.[outcome] ?? 0, { outcome });
    const embedder = this.#sources.models?.().find(({ role }) => role === 'embedder');
    gauges.engram_memories_without_vector.set(embedder?.memories_without_vector ?? 0);
    gauges.engram_purge_owed_seconds.set(this.#sources.purgeOwedSeconds?.() ?? 0);
    for (const [name, text] of this.#sources.warnings?.() ?? [])
      gauges.engram_warning.set({ name }, text === undefined ? 0 : 1);
    for (const { lane, waiting, delayMs } of this.#sources.lanes?.() ?? []) {
      gauges.engram_queued_requests.set({ lane }, waiting);
      gauges.engram_queue_delay_seconds.set({ lane }, delayMs / 1_000);
    }
    if (pendingStores) gauges.engram_store_pending_operations.set(pendingStores());
    if (!status) return;
    const { health, memories, spaces, conflicts, provisional, consolidation, damaged, log, store, ...applied } =
      status();
    gauges.engram_up.set(health.status === 'failed' ? 0 : 1);
    const utilization = performance.eventLoopUtilization();
    gauges.engram_event_loop_utilization.set(
      performance.eventLoopUtilization(utilization, this.#utilization).utilization,
    );
    this.#utilization = utilization;
    gauges.engram_memories.set(memories);
    gauges.engram_memory_conflicts.set(conflicts);
    gauges.engram_provisional_writes.set(provisional);
    setCounter(this.#counters.engram_consolidation_runs_total, consolidation.runs);
    gauges.engram_consolidation_last_run_seconds.set(consolidation.lastMs / 1_000);
    gauges.engram_consolidation_last_success_timestamp_seconds.set((consolidation.lastEndedAtMs ?? 0) / 1_000);
    gauges.engram_consolidation_patterns.set(consolidation.patterns);
    gauges.engram_memory_damaged.set(damaged);
    gauges.engram_spaces.set(spaces);
    gauges.engram_store_bytes.set(store.bytes);
    gauges.engram_store_unflushed_operations.set(applied.appliedLsn - applied.durableAppliedLsn);
    gauges.engram_wal_bytes.set(log.bytes);
    gauges.engram_wal_segments.set(log.segments);
    gauges.engram_wal_queued_bytes.set(log.queuedBytes);
    for (const state of walStates) gauges.engram_wal_state.set({ state }, log.state === state ? 1 : 0);
  }

  #readOperations(): void {
    for (const operation of operationNames) {
      const { count, failed, routes } = this.#byOperation[operation];
      setCounter(this.#counters.engram_operations_total, count + failed, { operation });
      for (const route of requestRoutes)
        if (routes[route] > 0)
          setCounter(this.#counters.engram_router_requests_total, routes[route], { operation, route });
    }
  }

  #readSwim(swim: SwimMetrics | undefined): void {
    this.#swim = swim;
    if (swim === undefined) return;
    const { probes, datagrams, streams } = swim;
    const gauges = this.#gauges;
    const counters = this.#counters;
    gauges.engram_swim_health_score.set(swim.healthScore);
    gauges.engram_swim_isolated.set(swim.isolated ? 1 : 0);
    for (const [outcome, count] of Object.entries(probes))
      setCounter(counters.engram_swim_probes_total, count, { outcome: snakeCase(outcome) });
    setCounter(counters.engram_swim_suspicions_total, swim.suspicions);
    setCounter(counters.engram_swim_deaths_declared_total, swim.deathsDeclared);
    setCounter(counters.engram_swim_refutations_total, swim.refutations);
    setCounter(counters.engram_swim_syncs_total, swim.syncs);
    setCounter(counters.engram_swim_stalls_total, swim.stalls);
    setCounter(counters.engram_swim_datagrams_total, datagrams.packetsIn, { direction: 'in' });
    setCounter(counters.engram_swim_datagrams_total, datagrams.packetsOut, { direction: 'out' });
    for (const [transport, { bytesIn, bytesOut }] of [
      ['udp', datagrams],
      ['tcp', streams],
    ] as const) {
      setCounter(counters.engram_swim_bytes_total, bytesIn, { direction: 'in', transport });
      setCounter(counters.engram_swim_bytes_total, bytesOut, { direction: 'out', transport });
    }
    setCounter(
      counters.engram_swim_send_errors_total,
      Object.values(datagrams.sendErrors).reduce((sum, count) => sum + count, 0),
    );
    for (const [reason, count] of Object.entries(swim.rejected))
      setCounter(counters.engram_swim_rejected_total, count, { reason: snakeCase(reason) });
  }

  #readDiscovery(discovery: DiscoveryMetrics | undefined): void {
    this.#discovery = discovery;
    for (const { source, attempts, successes, peers } of discovery?.sources ?? []) {
      setCounter(this.#counters.engram_discovery_attempts_total, attempts, { source });
      setCounter(this.#counters.engram_discovery_successes_total, successes, { source });
      this.#gauges.engram_discovery_peers.set({ source }, peers);
    }
  }

  #readPlacement(placement: PlacementView | undefined): void {
    const gauges = this.#gauges;
    const map = placement?.map();
    const status = placement?.replication();
    gauges.engram_cluster_epoch.set(map?.version ?? 0);
    const isFailing = placement !== undefined && map !== undefined && placement.coordinator?.problem !== undefined;
    gauges.engram_cluster_coordinator_failing.set(isFailing ? 1 : 0);
    const { hasLeft = () => false } = this.#sources;
    const isPartitioned = placement?.split({ hasLeft, mayBeProvisional: () => false }).isPartitioned === true;
    gauges.engram_cluster_partitioned.set(isPartitioned && !placement.isRemoved ? 1 : 0);
    gauges.engram_cluster_minority_mode.set(placement?.isInMinorityMode === true ? 1 : 0);
    gauges.engram_cluster_lacks_room.set(placement?.lackOfRoom ? 1 : 0);
    gauges.engram_cluster_stalled_move_targets.set(placement?.stalledTargets?.().size ?? 0);
    if (placement && map) {
      const { imbalance, underReplicated } = balanceOf(map, countsIn(placement));
      gauges.engram_cluster_imbalance_ratio.set(imbalance);
      gauges.engram_cluster_under_replicated_partitions.set(underReplicated.length);
      gauges.engram_cluster_moves_paused.set(map.movesPaused === true ? 1 : 0);
    }
    const { calls, claims } = placement?.refusals() ?? { calls: 0, claims: 0 };
    setCounter(this.#counters.engram_cluster_refusals_total, calls, { what: 'call' });
    setCounter(this.#counters.engram_cluster_refusals_total, claims, { what: 'claim' });
    const {
      different = [],
      repaired = 0,
      rounds = 0,
      bytes = 0,
      waiting = 0,
      failing = [],
    } = placement?.comparisons() ?? {};
    gauges.engram_cluster_divergence_count.set(different.length);
    setCounter(this.#counters.engram_cluster_records_repaired_total, repaired);
    setCounter(this.#counters.engram_gossip_rounds_total, rounds);
    setCounter(this.#counters.engram_gossip_bytes_total, bytes);
    gauges.engram_gossip_waiting_copies.set(waiting);
    gauges.engram_gossip_failing_nodes.set(failing.length);
    if (!status) return;
    for (const role of ['primary', 'replica'] as const)
      gauges.engram_cluster_partitions.set(
        { role },
        status.partitions.filter((partition) => partition.role === role).length,
      );
    gauges.engram_replication_unshipped_entries.set(status.unshippedEntries);
    gauges.engram_replication_lagging_replicas.set(status.peers.filter(({ isLagging }) => isLagging).length);
    // Removes the series of nodes that are no longer in the roster.
    gauges.engram_replication_lag_entries.reset();
    for (const { peer, entries, seconds } of status.peers) {
      gauges.engram_replication_lag_entries.set({ replica: peer }, entries);
      this.#histograms.engram_replication_lag_seconds.observe({ replica: peer }, seconds);
    }
  }

  #create<M>(
    type: MetricDefinition['type'],
    make: (options: {
      name: string;
      help: string;
      labelNames: string[];
      buckets: number[];
      registers: Registry[];
    }) => M,
  ): Record<string, M> {
    const made: Record<string, M> = {};
    for (const [name, definition] of Object.entries<MetricDefinition>(metricDefinitions)) {
      if (definition.type !== type) continue;
      const { help, labels = {}, buckets = [] } = definition;
      made[name] = make({
        name,
        help,
        labelNames: Object.keys(labels),
        buckets: [...buckets],
        registers: [this.#registry],
      });
    }
    return made;
  }
}

/** Sets a counter whose value another component maintains. */
function setCounter(counter: Counter, value: number, labels: Record<string, string> = {}): void {
  counter.remove(labels);
  counter.inc(labels, value);
}

/** A histogram that another component maintains. `count` of a bucket includes all values up to its bound. */
interface KeptHistogram {
  readonly buckets: readonly { readonly le: number; readonly count: number }[];
  readonly count: number;
  readonly sum: number;
}

type CountsByOperation = Readonly<Record<OperationName, OperationCounts>>;

function countsByOperation(): CountsByOperation {
  const entries = operationNames.map((operation) => [operation, new OperationCounts(operationBuckets)]);
  return Object.fromEntries(entries) as CountsByOperation;
}

/** The histograms of the operations that were timed at least once. */
function timed(counts: CountsByOperation): { labels: Record<string, string>; histogram: KeptHistogram }[] {
  return operationNames
    .map((operation) => ({ labels: { operation }, histogram: counts[operation] }))
    .filter(({ histogram }) => histogram.count > 0);
}

/**
 * Replaces a histogram with one whose values another component maintains in the same buckets. Empty while there is
 * no source.
 */
function readHistogram(
  registry: Registry,
  name: NamesOf<'histogram'>,
  read: () => readonly { readonly labels: Record<string, string>; readonly histogram: KeptHistogram | undefined }[],
): void {
  const { help, buckets: bounds } = metricDefinitions[name];
  const empty: KeptHistogram = { buckets: bounds.map((le) => ({ le, count: 0 })), count: 0, sum: 0 };
  const get = async (): Promise<object> => {
    const values = read().flatMap(({ labels, histogram }) => {
      const { buckets, count, sum } = histogram ?? empty;
      return [
        ...buckets.map(({ le, count: below }) => ({
          labels: { le, ...labels },
          value: below,
          metricName: `${name}_bucket`,
        })),
        { labels: { le: '+Inf', ...labels }, value: count, metricName: `${name}_bucket` },
        { labels, value: sum, metricName: `${name}_sum` },
        { labels, value: count, metricName: `${name}_count` },
      ];
    });
    return { name, help, type: 'histogram', values, aggregator: 'sum' };
  };
  registry.removeSingleMetric(name);
  registry.registerMetric({ name, get } as unknown as Histogram);
}

function snakeCase(text: string): string {
  return text.replaceAll('-', '_');
}
