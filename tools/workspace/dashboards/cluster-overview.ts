import type { Dashboard } from './grafana.js';

/** "Is it healthy, and where is it slow?" */
export const clusterOverview: Dashboard = {
  uid: 'engram-cluster',
  title: 'Engram: cluster',
  description: 'Is it healthy, and where is it slow? docs/operations/monitoring.md explains it.',
  isOfOneNode: false,
  rows: [
    {
      title: 'Is it healthy?',
      panels: [
        {
          title: 'Nodes down',
          description:
            'Nodes that Prometheus cannot reach, or that have failed. Runbook: troubleshooting.md#a-node-is-down',
          kind: 'value',
          unit: 'none',
          queries: [{ expr: 'count(up{job="engram"} == 0 or engram_up == 0) or vector(0)' }],
          limit: 1,
        },
        {
          title: 'Spaces that refuse calls',
          description:
            'Through the node that serves the fewest. `engram status` names the cause. Runbook: what-works.md',
          kind: 'value',
          unit: 'none',
          queries: [{ expr: 'max(engram_unserved_spaces{outcome="refused"})' }],
          limit: 1,
        },
        {
          title: 'Network',
          description: 'Split while a node does not hear from another one. Runbook: no-quorum.md',
          kind: 'value',
          unit: 'none',
          queries: [{ expr: 'max(engram_cluster_partitioned)' }],
          limit: 1,
          words: { 0: 'whole', 1: 'split' },
        },
        {
          title: 'Nodes cut off',
          description: 'They reach no majority, and take no writes. Runbook: no-quorum.md',
          kind: 'value',
          unit: 'none',
          queries: [{ expr: 'count(engram_cluster_joined == 1 and engram_cluster_quorum == 0) or vector(0)' }],
          limit: 1,
        },
        {
          title: 'Copies missing',
          description:
            'Partitions that lack a replica. Replicas are replaced five minutes after a node is lost. Runbook: change-a-cluster.md',
          kind: 'value',
          unit: 'none',
          queries: [{ expr: 'max(engram_cluster_under_replicated_partitions)' }],
          limit: 1,
        },
        {
          title: 'Copies that differ',
          description: 'They are repaired automatically within a minute. Runbook: troubleshooting.md#replicas-differ',
          kind: 'value',
          unit: 'none',
          queries: [{ expr: 'sum(engram_cluster_divergence_count)' }],
          limit: 1,
        },
        {
          title: 'Imbalance',
          description: 'How far the fullest node is above its fair share of replicas. Runbook: change-a-cluster.md',
          kind: 'value',
          unit: 'percentunit',
          queries: [{ expr: 'max(engram_cluster_imbalance_ratio)' }],
          limit: 0.2,
        },
        {
          title: 'Availability, 3 d',
          description: 'Share of operations without a server error. The objective is 99.9 %.',
          kind: 'value',
          unit: 'percentunit',
          queries: [
            {
              expr: '1 - sum(sum_over_time(engram:operation_failures:rate5m[3d])) / sum(sum_over_time(engram:operations:rate5m[3d]))',
            },
          ],
          limit: 0.999,
          isFloor: true,
        },
        {
          title: 'Alerts that fire',
          description: 'Each names its runbook.',
          kind: 'value',
          unit: 'none',
          queries: [{ expr: 'count(ALERTS{alertname=~"Engram.+", alertstate="firing"}) or vector(0)' }],
          limit: 1,
        },
      ],
    },
    {
      title: 'Where is it slow?',
      panels: [
        {
          title: 'Operations per second',
          description: 'Client operations on all nodes, including failures.',
          kind: 'lines',
          unit: 'ops',
          queries: [
            { expr: 'sum by (operation) (rate(engram_operations_total[$__rate_interval]))', legend: '{{operation}}' },
          ],
        },
        {
          title: 'p99 latency, by operation',
          description: 'The objective is 100 ms. Runbook: troubleshooting.md#responses-are-slow',
          kind: 'lines',
          unit: 's',
          queries: [
            {
              expr: 'histogram_quantile(0.99, sum by (operation, le) (rate(engram_memory_operation_duration_seconds_bucket[$__rate_interval])))',
              legend: '{{operation}}',
            },
          ],
          limit: 0.1,
        },
        {
          title: 'p99 latency, by node',
          description:
            'A slow node makes all nodes slow for clients, and only itself for other nodes. If all are slow, look at the load.',
          kind: 'lines',
          unit: 's',
          queries: [
            {
              expr: 'histogram_quantile(0.99, sum by (instance, le) (rate(engram_forwarded_duration_seconds_bucket[$__rate_interval])))',
              legend: '{{instance}} for nodes',
            },
            {
              expr: 'histogram_quantile(0.99, sum by (instance, le) (rate(engram_memory_operation_duration_seconds_bucket[$__rate_interval])))',
              legend: '{{instance}} for clients',
            },
          ],
          limit: 0.1,
        },
        {
          title: 'Errors per second',
          description: 'By code, including client errors. Runbook: troubleshooting.md#requests-fail',
          kind: 'lines',
          unit: 'ops',
          queries: [
            {
              expr: 'sum by (error_type) (rate(engram_operation_errors_total[$__rate_interval]))',
              legend: '{{error_type}}',
            },
            { expr: 'sum(rate(engram_operation_errors_total[$__rate_interval])) or vector(0)', legend: 'all' },
          ],
        },
        {
          title: 'Use of the error budget, one hour',
          description: 'At 1 the budget of 30 days lasts 30 days. At 14.4 it lasts two, and an alert pages.',
          kind: 'lines',
          unit: 'none',
          queries: [{ expr: 'engram:operation_failures:ratio_rate1h / 0.001', legend: '{{instance}}' }],
          limit: 14.4,
        },
        {
          title: 'Replication lag',
          description:
            'p99 of the time that the oldest entry waits for another node. Runbook: troubleshooting.md#a-replica-is-behind',
          kind: 'lines',
          unit: 's',
          queries: [
            {
              expr: 'histogram_quantile(0.99, sum by (replica, le) (rate(engram_replication_lag_seconds_bucket[$__rate_interval])))',
              legend: '{{replica}}',
            },
          ],
          limit: 1,
        },
        {
          title: 'p99 disk sync latency',
          description: 'Every write waits for one. Runbook: troubleshooting.md#responses-are-slow',
          kind: 'lines',
          unit: 's',
          queries: [
            {
              expr: 'histogram_quantile(0.99, sum by (instance, le) (rate(engram_wal_fsync_seconds_bucket[$__rate_interval])))',
              legend: '{{instance}}',
            },
          ],
          limit: 0.25,
        },
        {
          title: 'Recalls from several spaces',
          description: 'Time until all nodes have answered: p50 and p99.',
          kind: 'lines',
          unit: 's',
          queries: [0.5, 0.99].map((quantile) => ({
            expr: `histogram_quantile(${quantile}, sum by (le) (rate(engram_query_gather_seconds_bucket[$__rate_interval])))`,
            legend: `${quantile * 100} %`,
          })),
        },
        {
          title: 'Partial answers per second',
          description: 'Recalls that say that they may lack memories, because a node could not be asked or was late.',
          kind: 'lines',
          unit: 'ops',
          queries: [
            { expr: 'sum by (instance) (rate(engram_query_partial_total[$__rate_interval]))', legend: '{{instance}}' },
          ],
        },
      ],
    },
    {
      title: 'What do the nodes use?',
      panels: [
        {
          title: 'Processors',
          description: 'CPU cores in use. A node needs one for requests, and parts of others for the disk.',
          kind: 'lines',
          unit: 'none',
          queries: [
            { expr: 'rate(process_cpu_seconds_total{job="engram"}[$__rate_interval])', legend: '{{instance}}' },
          ],
        },
        {
          title: 'Memory',
          description: 'Resident memory of the process.',
          kind: 'lines',
          unit: 'bytes',
          queries: [{ expr: 'process_resident_memory_bytes{job="engram"}', legend: '{{instance}}' }],
        },
        {
          title: 'Free disk',
          description: 'Share of the file system with the data. Runbook: disk-full.md',
          kind: 'lines',
          unit: 'percentunit',
          queries: [{ expr: 'engram_disk_free_bytes / engram_disk_size_bytes', legend: '{{instance}}' }],
          limit: 0.1,
          isFloor: true,
        },
      ],
    },
  ],
};
