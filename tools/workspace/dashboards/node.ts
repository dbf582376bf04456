import type { Dashboard, Panel } from './grafana.js';

const here = 'instance="$instance"';
const rate = (metric: string, labels = ''): string => `rate(${metric}{${here}${labels}}[$__rate_interval])`;

/** Half of the values of a histogram, and one in a hundred. */
function quantiles(metric: string): Panel['queries'] {
  return [0.5, 0.99].map((quantile) => ({
    expr: `histogram_quantile(${quantile}, sum by (le) (${rate(`${metric}_bucket`)}))`,
    legend: `${quantile * 100} %`,
  }));
}

/** One node in depth. */
export const node: Dashboard = {
  uid: 'engram-node',
  title: 'Engram: node',
  description: 'One node in depth. docs/operations/monitoring.md explains it.',
  isOfOneNode: true,
  rows: [
    {
      title: 'State',
      panels: [
        {
          title: 'Node',
          description: 'Whether it serves requests. Runbook: node-does-not-acknowledge.md',
          kind: 'value',
          unit: 'none',
          queries: [{ expr: `engram_up{${here}}` }],
          limit: 1,
          isFloor: true,
          words: { 0: 'failed', 1: 'serves' },
        },
        {
          title: 'Majority',
          description: 'Without one it takes no writes. Runbook: no-quorum.md',
          kind: 'value',
          unit: 'none',
          queries: [{ expr: `engram_cluster_quorum{${here}}` }],
          limit: 1,
          isFloor: true,
          words: { 0: 'out of reach', 1: 'reached' },
        },
        {
          title: 'Log',
          description: 'Writes are taken while it is accepting. Runbook: disk-full.md',
          kind: 'value',
          unit: 'none',
          queries: [{ expr: `engram_wal_state{${here}} == 1`, legend: '{{state}}' }],
          showsNames: true,
        },
        {
          title: 'Version',
          description: 'The release that runs.',
          kind: 'value',
          unit: 'none',
          queries: [{ expr: `engram_build_info{${here}}`, legend: '{{version}}' }],
          showsNames: true,
        },
        {
          title: 'Runs for',
          description: 'Time since the process started.',
          kind: 'value',
          unit: 's',
          queries: [{ expr: `time() - process_start_time_seconds{${here}}` }],
        },
        {
          title: 'Memories',
          description: 'Held by this node, all spaces together.',
          kind: 'value',
          unit: 'short',
          queries: [{ expr: `engram_memories{${here}}` }],
        },
        {
          title: 'Copies held',
          description: 'Partitions that it leads, and those that it follows.',
          kind: 'value',
          unit: 'none',
          queries: [{ expr: `engram_cluster_partitions{${here}}`, legend: '{{role}}' }],
        },
        {
          title: 'At stake',
          description: 'Entries that a majority does not have yet. They are on this disk only.',
          kind: 'value',
          unit: 'none',
          queries: [{ expr: `engram_replication_unshipped_entries{${here}}` }],
        },
      ],
    },
    {
      title: 'Requests',
      panels: [
        {
          title: 'Operations per second',
          description: 'Of the clients that ask this node, also those with an error.',
          kind: 'lines',
          unit: 'ops',
          queries: [{ expr: rate('engram_operations_total'), legend: '{{operation}}' }],
        },
        {
          title: 'p99 latency',
          description: 'Runbook: slow-answers.md',
          kind: 'lines',
          unit: 's',
          queries: [
            {
              expr: `histogram_quantile(0.99, sum by (operation, le) (${rate('engram_memory_operation_duration_seconds_bucket')}))`,
              legend: '{{operation}}',
            },
          ],
          limit: 0.1,
        },
        {
          title: 'Errors per second',
          description: 'By code, including mistakes of the callers. Runbook: failing-requests.md',
          kind: 'lines',
          unit: 'ops',
          queries: [
            { expr: `sum by (error_type) (${rate('engram_operation_errors_total')})`, legend: '{{error_type}}' },
            { expr: `sum(${rate('engram_operation_errors_total')}) or vector(0)`, legend: 'all' },
          ],
        },
        {
          title: 'Who answers',
          description:
            'Requests of clients and of other nodes: this node, the primary elsewhere, a copy in its place, or nobody.',
          kind: 'lines',
          unit: 'ops',
          queries: [{ expr: `sum by (route) (${rate('engram_router_requests_total')})`, legend: '{{route}}' }],
        },
        {
          title: 'Repeated requests per second',
          description: 'Many of them mean a failover, or a node that is hard to reach.',
          kind: 'lines',
          unit: 'ops',
          queries: [{ expr: rate('engram_router_retries_total'), legend: 'repeated' }],
        },
        {
          title: 'Stores at work',
          description: 'Requests over HTTP that wait for their answer. The node refuses more when there are too many.',
          kind: 'lines',
          unit: 'none',
          queries: [{ expr: `engram_store_pending_operations{${here}}`, legend: 'stores' }],
        },
      ],
    },
    {
      title: 'Disk',
      panels: [
        {
          title: 'Time of a sync',
          description: 'Every write waits for one. Runbook: slow-answers.md',
          kind: 'lines',
          unit: 's',
          queries: quantiles('engram_wal_fsync_seconds'),
          limit: 0.25,
        },
        {
          title: 'Size',
          description: 'The log, and the memories as encoded.',
          kind: 'lines',
          unit: 'bytes',
          queries: [
            { expr: `engram_wal_bytes{${here}}`, legend: 'log' },
            { expr: `engram_store_bytes{${here}}`, legend: 'memories' },
          ],
        },
        {
          title: 'Entries that the store has yet to write',
          description: 'At 65 536 new writes are refused. Runbook: disk-full.md',
          kind: 'lines',
          unit: 'none',
          queries: [{ expr: `engram_store_unflushed_operations{${here}}`, legend: 'entries' }],
          limit: 30_000,
        },
      ],
    },
    {
      title: 'Process',
      panels: [
        {
          title: 'Processors',
          description:
            'Processors that all threads use, and the share of the time in which the main thread works or waits for a processor. Near 1, requests wait for each other.',
          kind: 'lines',
          unit: 'none',
          queries: [
            { expr: rate('process_cpu_seconds_total'), legend: 'all threads' },
            { expr: `engram_event_loop_utilization{${here}}`, legend: 'main thread' },
          ],
        },
        {
          title: 'Memory',
          description: 'A heap that only grows is a defect.',
          kind: 'lines',
          unit: 'bytes',
          queries: [
            { expr: `process_resident_memory_bytes{${here}}`, legend: 'resident' },
            { expr: `nodejs_heap_size_used_bytes{${here}}`, legend: 'heap' },
          ],
        },
        {
          title: 'Open files',
          description: 'Files and connections. The limit is that of `ulimit -n`.',
          kind: 'lines',
          unit: 'none',
          queries: [{ expr: `process_open_fds{${here}}`, legend: 'open' }],
        },
      ],
    },
    {
      title: 'Other nodes, as this one sees them',
      panels: [
        {
          title: 'Nodes',
          description: 'By state. Those that left said goodbye.',
          kind: 'lines',
          unit: 'none',
          queries: ['alive', 'suspect', 'dead', 'left'].map((state) => ({
            expr: `engram_cluster_members_${state}{${here}}`,
            legend: state,
          })),
        },
        {
          title: 'Time of a probe',
          description: 'The network and the processors of both sides.',
          kind: 'lines',
          unit: 's',
          queries: quantiles('engram_swim_probe_rtt_seconds'),
        },
        {
          title: 'Signs of a slow node',
          description: 'Its health score, and how often it was suspected and denied it.',
          kind: 'lines',
          unit: 'none',
          queries: [
            { expr: `engram_swim_health_score{${here}}`, legend: 'health score, 0 is good' },
            { expr: `increase(engram_swim_refutations_total{${here}}[$__rate_interval])`, legend: 'denied suspicions' },
          ],
        },
        {
          title: 'Entries that others lack',
          description: 'Of the partitions that this node leads. Runbook: replica-behind.md',
          kind: 'lines',
          unit: 'none',
          queries: [{ expr: `engram_replication_lag_entries{${here}}`, legend: '{{replica}}' }],
          limit: 10_000,
        },
        {
          title: 'Comparison of copies',
          description: 'Copies yet to be compared, and those that differ. Runbook: copies-differ.md',
          kind: 'lines',
          unit: 'none',
          queries: [
            { expr: `engram_gossip_waiting_copies{${here}}`, legend: 'waiting' },
            { expr: `engram_cluster_divergence_count{${here}}`, legend: 'different' },
          ],
        },
        {
          title: 'Traffic of the cluster itself',
          description: 'Membership and the comparison of copies, without replication.',
          kind: 'lines',
          unit: 'Bps',
          queries: [
            { expr: `sum(${rate('engram_swim_bytes_total')})`, legend: 'membership' },
            { expr: rate('engram_gossip_bytes_total'), legend: 'comparison' },
          ],
        },
        {
          title: 'Discovery',
          description: 'Addresses in the last answer of each source. Runbook: cluster.md',
          kind: 'lines',
          unit: 'none',
          queries: [{ expr: `engram_discovery_peers{${here}}`, legend: '{{source}}' }],
        },
      ],
    },
  ],
};
