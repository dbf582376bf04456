# Every name here is checked against docs/metrics.md by tools/workspace/docs/deployments.spec.ts. In tests/, each alert fires and clears.
groups:
  # What is the node's fault: errors of the caller (invalid input, unknown ids, conflicts) burn no budget.
  - name: engram-operations
    rules:
      - record: engram:operations:rate5m
        expr: sum by (instance) (rate(engram_operations_total[5m]))

      - record: engram:operation_failures:rate5m
        expr: |
          sum by (instance) (rate(engram_operation_errors_total{error_type=~"internal|assertion_failed|log_failed|log_damaged|store_damaged|disk_full|overloaded|unavailable|not_ready|deadline_exceeded|capacity_exhausted"}[5m]))
          or engram:operations:rate5m * 0

      - record: engram:operation_failures:ratio_rate5m
        expr: engram:operation_failures:rate5m / engram:operations:rate5m

      - record: engram:operation_failures:ratio_rate30m
        expr: sum_over_time(engram:operation_failures:rate5m[30m]) / sum_over_time(engram:operations:rate5m[30m])

      - record: engram:operation_failures:ratio_rate1h
        expr: sum_over_time(engram:operation_failures:rate5m[1h]) / sum_over_time(engram:operations:rate5m[1h])

      - record: engram:operation_failures:ratio_rate6h
        expr: sum_over_time(engram:operation_failures:rate5m[6h]) / sum_over_time(engram:operations:rate5m[6h])

      - record: engram:operation_failures:ratio_rate3d
        expr: sum_over_time(engram:operation_failures:rate5m[3d]) / sum_over_time(engram:operations:rate5m[3d])

      - record: engram:operation_seconds:p99_rate5m
        expr: histogram_quantile(0.99, sum by (instance, operation, le) (rate(engram_memory_operation_duration_seconds_bucket[5m])))

      - record: engram:replication_lag_seconds:p99_rate5m
        expr: histogram_quantile(0.99, sum by (instance, replica, le) (rate(engram_replication_lag_seconds_bucket[5m])))

  - name: engram-node
    rules:
      - alert: EngramDown
        expr: up{job="engram"} == 0 or engram_up == 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} does not acknowledge writes"
          runbook: docs/operations/troubleshooting.md#a-node-is-down

      - alert: EngramNoQuorum
        expr: engram_cluster_joined == 1 and engram_cluster_quorum == 0
        for: 30s
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} has no quorum and rejects writes"
          runbook: docs/operations/no-quorum.md

      # A node without a majority has an alert of its own.
      - alert: EngramCallsNotServed
        expr: |
          max by (instance) (
            engram_unserved_partitions{outcome=~"refused|waiting"} > 0 or engram_unserved_spaces{outcome=~"refused|waiting"} > 0
          )
          unless on (instance) engram_cluster_quorum == 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "calls through {{ $labels.instance }} fail in some or all spaces; engram status names the node and the cause"
          runbook: docs/operations/what-works.md

      # While writes are refused because of it, EngramNoQuorum calls somebody.
      - alert: EngramCoordinatorFails
        expr: engram_cluster_coordinator_failing == 1
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} cannot use etcd, so failover is unavailable"
          runbook: docs/operations/etcd.md

      # A node that is down has an alert of its own.
      - alert: EngramClusterPartitioned
        expr: max(engram_cluster_partitioned) == 1 unless on () min(up{job="engram"}) == 0
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "nodes of the cluster cannot reach each other, or a lost node has not been decommissioned"
          runbook: docs/operations/no-quorum.md

      - alert: EngramDiscoveryFindsNobody
        expr: |
          sum by (instance) (engram_discovery_peers) == 0
          or sum by (instance) (increase(engram_discovery_attempts_total[30m])) > 0
            unless sum by (instance) (increase(engram_discovery_successes_total[30m])) > 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "discovery returns no peers on {{ $labels.instance }}; new nodes cannot join"
          runbook: docs/operations/troubleshooting.md#nodes-do-not-find-each-other

      - alert: EngramProvisionalWritesWait
        expr: engram_provisional_writes > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} unreplicated writes, because their primaries are unreachable"
          runbook: docs/operations/no-quorum.md

      - alert: EngramConflicts
        expr: max(engram_memory_conflicts) > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "several memories were stored under one id, and the conflict needs a manual decision"
          runbook: docs/operations/troubleshooting.md#several-memories-under-one-id

      - alert: EngramCertificateExpires
        expr: engram_tls_certificate_expires_seconds < 14 * 86400 or engram_tls_certificate_refused == 1
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "the certificate that {{ $labels.instance }} presents to {{ $labels.certificate }} expires soon, or its replacement is invalid"
          runbook: docs/operations/tls.md

      - alert: EngramPurgeHeldUp
        expr: engram_warning{name="purge"} == 1
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} cannot purge forgotten text from its disk"
          runbook: docs/operations/troubleshooting.md#a-purge-is-held-up

      - alert: EngramClockInDoubt
        expr: engram_warning{name="clock"} == 1
        for: 2m
        labels: { severity: ticket }
        annotations:
          summary: "the clock of {{ $labels.instance }} has jumped or differs from the others, so it expires no memories"
          runbook: docs/operations/troubleshooting.md#a-clock-is-wrong

      - alert: EngramSpacesNearLimit
        expr: engram_warning{name="spaces"} == 1
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has nearly as many spaces as memory.max_spaces allows"
          runbook: docs/operations/capacity.md

      - alert: EngramRamLow
        expr: engram_warning{name="ram"} == 1
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} is running out of RAM, and gets no further replicas"
          runbook: docs/operations/capacity.md

      - alert: EngramRamFull
        expr: engram_ram_full == 1
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} refuses stores, because its RAM is full"
          runbook: docs/operations/capacity.md

      - alert: EngramDiskFills
        expr: |
          engram_disk_free_bytes / engram_disk_size_bytes < 0.1
          or engram_disk_free_bytes / engram_disk_size_bytes < 0.4 and predict_linear(engram_disk_free_bytes[6h], 24 * 3600) < 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "the disk of {{ $labels.instance }} has {{ $value | humanizePercentage }} left, or will be full within a day"
          runbook: docs/operations/disk-full.md

      - alert: EngramLogFull
        expr: engram_wal_state{state="full"} == 1
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} has no disk space left for its log and rejects writes"
          runbook: docs/operations/disk-full.md

      - alert: EngramLogFailed
        expr: engram_wal_state{state="failed"} == 1
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} had a disk error while syncing its log and acknowledges nothing until a restart"
          runbook: docs/operations/troubleshooting.md#a-node-is-down

      # Burn rate of a 99.9 % objective: the long window says it matters, the short one says it still happens.
      # 14.4 × budget over 1 h is an availability below 0.9856, 6 × over 6 h below 0.994, and 1 × over 3 d below 0.999.
      - alert: EngramErrorBudgetBurnsFast
        expr: |
          engram:operation_failures:ratio_rate1h > 14.4 * 0.001
          and engram:operation_failures:ratio_rate5m > 14.4 * 0.001
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} fails more than 1.44 % of operations with a server error"
          runbook: docs/operations/troubleshooting.md#requests-fail

      - alert: EngramErrorBudgetBurns
        expr: |
          engram:operation_failures:ratio_rate6h > 6 * 0.001
          and engram:operation_failures:ratio_rate30m > 6 * 0.001
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} fails more than 0.6 % of operations with a server error"
          runbook: docs/operations/troubleshooting.md#requests-fail

      - alert: EngramErrorBudgetBurnsSlowly
        expr: |
          engram:operation_failures:ratio_rate3d > 0.001
          and engram:operation_failures:ratio_rate6h > 0.001
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has failed more than 0.1 % of operations with a server error for days"
          runbook: docs/operations/troubleshooting.md#requests-fail

      # Batches take as long as they are large. Below 30 answers in five minutes, one slow answer would be enough.
      - alert: EngramSlowAnswers
        expr: |
          engram:operation_seconds:p99_rate5m{operation!="store_batch"} > 0.1
          and sum by (instance, operation) (rate(engram_memory_operation_duration_seconds_count[5m])) > 0.1
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has a p99 {{ $labels.operation }} latency of {{ $value | humanizeDuration }}"
          runbook: docs/operations/troubleshooting.md#responses-are-slow

      - alert: EngramSlowSyncs
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(engram_wal_fsync_seconds_bucket[5m]))) > 0.25
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "the disk of {{ $labels.instance }} has a p99 sync latency above 250 ms"
          runbook: docs/operations/troubleshooting.md#responses-are-slow

      - alert: EngramReplicaFallsBehind
        expr: |
          max by (instance) (engram:replication_lag_seconds:p99_rate5m) > 1
          or max by (instance) (engram_replication_lagging_replicas) > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "a replica lags more than a second behind its primary {{ $labels.instance }}; /api/v1/cluster/replication/lag names it"
          runbook: docs/operations/troubleshooting.md#a-replica-is-behind

      - alert: EngramMovesStall
        expr: max(engram_cluster_stalled_move_targets) > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "replica moves to a node have stalled; /api/v1/cluster/rebalance/status names it"
          runbook: docs/operations/change-a-cluster.md

      - alert: EngramUnderReplicated
        expr: max(engram_cluster_under_replicated_partitions) > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value }} partitions are under-replicated; /api/v1/cluster/rebalance/status shows why"
          runbook: docs/operations/change-a-cluster.md

      - alert: EngramNotConverged
        expr: max by (instance) (engram_cluster_divergence_count) > 0 or max by (instance) (engram_gossip_failing_nodes) > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "replicas keep differing from their primary {{ $labels.instance }}, or cannot be compared"
          runbook: docs/operations/troubleshooting.md#replicas-differ

      - alert: EngramCopiesDiffer
        expr: max by (instance) (engram_memory_damaged) > 0 or max by (instance) (increase(engram_cluster_records_repaired_total[1h])) > 0
        for: 2m
        labels: { severity: ticket }
        annotations:
          summary: "a replica had diverged from its primary {{ $labels.instance }}; check the disks"
          runbook: docs/operations/troubleshooting.md#replicas-differ

      - alert: EngramStoreFallsBehind
        expr: engram_store_unflushed_operations > 30000
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "the store of {{ $labels.instance }} is behind its log; at 65536 operations new writes are refused"
          runbook: docs/operations/disk-full.md

      - alert: EngramBackupIsOld
        expr: engram_backup_last_taken_timestamp_seconds > 0 and time() - engram_backup_last_taken_timestamp_seconds > 129600
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "the last backup on {{ $labels.instance }} is older than 36 hours"
          runbook: docs/operations/backup-and-restore.md

      - alert: EngramArchiveFallsBehind
        expr: engram_backup_archived_until_timestamp_seconds > 0 and time() - engram_backup_archived_until_timestamp_seconds > 300
        labels: { severity: ticket }
        annotations:
          summary: "the log has not been archived on {{ $labels.instance }} for five minutes"
          runbook: docs/operations/backup-and-restore.md

      - alert: EngramBackupFails
        expr: increase(engram_backup_failures_total[6h]) > 0
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} could not complete a backup"
          runbook: docs/operations/backup-and-restore.md
