# Each alert fires, and clears when its cause is gone. Run in this folder: promtool test rules *.yml
rule_files: [../engram-alerts.yml]
evaluation_interval: 1m
tests:
  - name: a node does not answer Prometheus
    interval: 1m
    input_series:
      - { series: 'up{job="engram", instance="a"}', values: "1x4 0x9 1x30" }
    promql_expr_test:
      - expr: &firing count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="EngramDown"}', value: 1 }
      - expr: *firing
        eval_time: 20m
        exp_samples: []

  - name: a node has failed
    interval: 1m
    input_series:
      - { series: 'engram_up{instance="a"}', values: "1x4 0x9 1x30" }
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="EngramDown"}', value: 1 }
      - expr: *firing
        eval_time: 20m
        exp_samples: []

  - name: a node reaches no majority
    interval: 1m
    input_series:
      - { series: 'engram_cluster_joined{instance="a"}', values: "1x40" }
      - { series: 'engram_cluster_quorum{instance="a"}', values: "1x4 0x9 1x30" }
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="EngramNoQuorum"}', value: 1 }
      - expr: *firing
        eval_time: 20m
        exp_samples: []

  - name: calls fail in one space, or in a partition that has no space yet
    interval: 1m
    input_series:
      - { series: 'engram_unserved_spaces{instance="a", call="writes", outcome="refused"}', values: "0x4 1x9 0x30" }
      - { series: 'engram_unserved_partitions{instance="a", call="writes", outcome="refused"}', values: "0x44" }
      - { series: 'engram_unserved_partitions{instance="b", call="gets", outcome="waiting"}', values: "0x4 3x9 0x30" }
      - { series: 'engram_unserved_spaces{instance="c", call="writes", outcome="provisional"}', values: "1x44" }
      - { series: 'engram_unserved_spaces{instance="d", call="writes", outcome="refused"}', values: "1x44" }
      - { series: 'engram_cluster_quorum{instance="d"}', values: "0x44" }
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="EngramCallsNotServed"}', value: 2 }
      - expr: *firing
        eval_time: 20m
        exp_samples: []

  - name: etcd is full
    interval: 1m
    input_series:
      - { series: 'engram_cluster_coordinator_failing{instance="a"}', values: "0x4 1x9 0x30" }
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="EngramCoordinatorFails"}', value: 1 }
      - expr: *firing
        eval_time: 20m
        exp_samples: []

  - name: the network is split, and Prometheus reaches both sides
    interval: 1m
    input_series:
      - { series: 'up{job="engram", instance="a"}', values: "1x40" }
      - { series: 'up{job="engram", instance="b"}', values: "1x40" }
      - { series: 'engram_cluster_partitioned{instance="a"}', values: "0x4 1x9 0x30" }
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="EngramClusterPartitioned"}', value: 1 }
      - expr: *firing
        eval_time: 20m
        exp_samples: []

  - name: a node that is down is no split
    interval: 1m
    input_series:
      - { series: 'up{job="engram", instance="a"}', values: "1x40" }
      - { series: 'up{job="engram", instance="b"}', values: "1x4 0x9 1x30" }
      - { series: 'engram_cluster_partitioned{instance="a"}', values: "0x4 1x9 0x30" }
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="EngramDown"}', value: 1 }
      - expr: *firing
        eval_time: 20m
        exp_samples: []

  - name: discovery finds an empty list
    interval: 1m
    input_series:
      - { series: 'engram_discovery_peers{instance="a", source="dns"}', values: "3x4 0x14 3x30" }
    promql_expr_test:
      - expr: *firing
        eval_time: 18m
        exp_samples:
          - { labels: '{alertname="EngramDiscoveryFindsNobody"}', value: 1 }
      - expr: *firing
        eval_time: 25m
        exp_samples: []

  - name: every discovery source fails
    interval: 1m
    input_series:
      - { series: 'engram_discovery_peers{instance="a", source="dns"}', values: "3x120" }
      - { series: 'engram_discovery_attempts_total{instance="a", source="dns"}', values: "0+2x120" }
      - { series: 'engram_discovery_successes_total{instance="a", source="dns"}', values: "0+2x10 20x49 20+2x60" }
    promql_expr_test:
      - expr: *firing
        eval_time: 55m
        exp_samples:
          - { labels: '{alertname="EngramDiscoveryFindsNobody"}', value: 1 }
      - expr: *firing
        eval_time: 75m
        exp_samples: []

  - name: writes wait for a primary
    interval: 1m
    input_series:
      - { series: 'engram_provisional_writes{instance="a"}', values: "0x4 7x14 0x30" }
    promql_expr_test:
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="EngramProvisionalWritesWait"}', value: 1 }
      - expr: *firing
        eval_time: 25m
        exp_samples: []

  - name: two memories have one id
    interval: 1m
    input_series:
      - { series: 'engram_memory_conflicts{instance="a"}', values: "0x4 1x24 0x30" }
    promql_expr_test:
      - expr: *firing
        eval_time: 25m
        exp_samples:
          - { labels: '{alertname="EngramConflicts"}', value: 1 }
      - expr: *firing
        eval_time: 35m
        exp_samples: []

  - name: a certificate expires
    interval: 1m
    input_series:
      - { series: 'engram_tls_certificate_expires_seconds{instance="a", certificate="clients"}', values: "3000000x4 1000000x24 7000000x30" }
    promql_expr_test:
      - expr: *firing
        eval_time: 25m
        exp_samples:
          - { labels: '{alertname="EngramCertificateExpires"}', value: 1 }
      - expr: *firing
        eval_time: 35m
        exp_samples: []

  - name: a replaced certificate cannot be used
    interval: 1m
    input_series:
      - { series: 'engram_tls_certificate_refused{instance="a", certificate="nodes"}', values: "0x4 1x24 0x30" }
    promql_expr_test:
      - expr: *firing
        eval_time: 25m
        exp_samples:
          - { labels: '{alertname="EngramCertificateExpires"}', value: 1 }
      - expr: *firing
        eval_time: 35m
        exp_samples: []

  - name: a purge is held up
    interval: 1m
    input_series:
      - { series: 'engram_warning{instance="a", name="purge"}', values: "0x4 1x80" }
    promql_expr_test:
      - expr: *firing
        eval_time: 30m
        exp_samples: []
      - expr: *firing
        eval_time: 70m
        exp_samples:
          - { labels: '{alertname="EngramPurgeHeldUp"}', value: 1 }

  - name: a clock is in doubt
    interval: 1m
    input_series:
      - { series: 'engram_warning{instance="a", name="clock"}', values: "0x4 1x9 0x10" }
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="EngramClockInDoubt"}', value: 1 }
      - expr: *firing
        eval_time: 20m
        exp_samples: []

  - name: the spaces near their limit
    interval: 1m
    input_series:
      - { series: 'engram_warning{instance="a", name="spaces"}', values: "0x4 1x20" }
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples: []
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="EngramSpacesNearLimit"}', value: 1 }

  - name: RAM runs low, and then full
    interval: 1m
    input_series:
      - { series: 'engram_warning{instance="a", name="ram"}', values: "0x4 1x24 0x10" }
      - { series: 'engram_ram_full{instance="a"}', values: "0x19 1x9 0x10" }
    promql_expr_test:
      - expr: *firing
        eval_time: 18m
        exp_samples:
          - { labels: '{alertname="EngramRamLow"}', value: 1 }
      - expr: *firing
        eval_time: 25m
        exp_samples:
          - { labels: '{alertname="EngramRamLow"}', value: 1 }
          - { labels: '{alertname="EngramRamFull"}', value: 1 }
      - expr: *firing
        eval_time: 35m
        exp_samples: []

  - name: a disk is almost full
    interval: 1m
    input_series:
      - { series: 'engram_disk_free_bytes{instance="a"}', values: "300x4 50x24 300x30" }
      - { series: 'engram_disk_size_bytes{instance="a"}', values: "1000x60" }
    promql_expr_test:
      - expr: *firing
        eval_time: 25m
        exp_samples:
          - { labels: '{alertname="EngramDiskFills"}', value: 1 }
      - expr: *firing
        eval_time: 35m
        exp_samples: []

  - name: a disk will be full within a day
    interval: 1m
    input_series:
      - { series: 'engram_disk_free_bytes{instance="a"}', values: "390-0.5x120 900x400" }
      - { series: 'engram_disk_size_bytes{instance="a"}', values: "1000x600" }
    promql_expr_test:
      - expr: *firing
        eval_time: 100m
        exp_samples:
          - { labels: '{alertname="EngramDiskFills"}', value: 1 }
      - expr: *firing
        eval_time: 150m
        exp_samples: []

  - name: the log has no room
    interval: 1m
    input_series:
      - { series: 'engram_wal_state{instance="a", state="full"}', values: "0x4 1x9 0x30" }
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="EngramLogFull"}', value: 1 }
      - expr: *firing
        eval_time: 20m
        exp_samples: []

  - name: moves to a node stall
    interval: 1m
    input_series:
      - { series: 'engram_cluster_stalled_move_targets{instance="a"}', values: "0x4 1x24 0x30" }
    promql_expr_test:
      - expr: *firing
        eval_time: 25m
        exp_samples:
          - { labels: '{alertname="EngramMovesStall"}', value: 1 }
      - expr: *firing
        eval_time: 40m
        exp_samples: []

  - name: a disk fails
    interval: 1m
    input_series:
      - { series: 'engram_wal_state{instance="a", state="failed"}', values: "0x4 1x9 0x30" }
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="EngramLogFailed"}', value: 1 }
      - expr: *firing
        eval_time: 20m
        exp_samples: []

  - name: syncs are slow
    interval: 1m
    input_series:
      - { series: 'engram_wal_fsync_seconds_bucket{instance="a", le="0.25"}', values: "0+10x10 100x29 100+10x60" }
      - { series: 'engram_wal_fsync_seconds_bucket{instance="a", le="0.5"}', values: "0+10x100" }
      - { series: 'engram_wal_fsync_seconds_bucket{instance="a", le="+Inf"}', values: "0+10x100" }
    promql_expr_test:
      - expr: *firing
        eval_time: 35m
        exp_samples:
          - { labels: '{alertname="EngramSlowSyncs"}', value: 1 }
      - expr: *firing
        eval_time: 60m
        exp_samples: []

  - name: recalls are slow
    interval: 1m
    input_series:
      - { series: 'engram_memory_operation_duration_seconds_bucket{instance="a", operation="recall", le="0.1"}', values: "0+100x10 1000x29 1000+100x60" }
      - { series: 'engram_memory_operation_duration_seconds_bucket{instance="a", operation="recall", le="0.25"}', values: "0+100x100" }
      - { series: 'engram_memory_operation_duration_seconds_bucket{instance="a", operation="recall", le="+Inf"}', values: "0+100x100" }
      - { series: 'engram_memory_operation_duration_seconds_count{instance="a", operation="recall"}', values: "0+100x100" }
    promql_expr_test:
      - expr: *firing
        eval_time: 35m
        exp_samples:
          - { labels: '{alertname="EngramSlowAnswers"}', value: 1 }
      - expr: *firing
        eval_time: 60m
        exp_samples: []

  - name: a copy is two seconds behind
    interval: 1m
    input_series:
      - { series: 'engram_replication_lag_seconds_bucket{instance="a", replica="b", le="1"}', values: "0+4x10 40x29 40+4x60" }
      - { series: 'engram_replication_lag_seconds_bucket{instance="a", replica="b", le="2.5"}', values: "0+4x100" }
      - { series: 'engram_replication_lag_seconds_bucket{instance="a", replica="b", le="+Inf"}', values: "0+4x100" }
    promql_expr_test:
      - expr: *firing
        eval_time: 35m
        exp_samples:
          - { labels: '{alertname="EngramReplicaFallsBehind"}', value: 1 }
      - expr: *firing
        eval_time: 60m
        exp_samples: []

  - name: a copy is 10 000 entries behind
    interval: 1m
    input_series:
      - { series: 'engram_replication_lagging_replicas{instance="a"}', values: "0x4 1x14 0x30" }
    promql_expr_test:
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="EngramReplicaFallsBehind"}', value: 1 }
      - expr: *firing
        eval_time: 25m
        exp_samples: []

  - name: partitions lack copies
    interval: 1m
    input_series:
      - { series: 'engram_cluster_under_replicated_partitions{instance="a"}', values: "0x4 12x24 0x30" }
    promql_expr_test:
      - expr: *firing
        eval_time: 25m
        exp_samples:
          - { labels: '{alertname="EngramUnderReplicated"}', value: 1 }
      - expr: *firing
        eval_time: 35m
        exp_samples: []

  - name: copies stay different
    interval: 1m
    input_series:
      - { series: 'engram_cluster_divergence_count{instance="a"}', values: "0x4 2x14 0x30" }
    promql_expr_test:
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="EngramNotConverged"}', value: 1 }
      - expr: *firing
        eval_time: 25m
        exp_samples: []

  - name: copies cannot be compared
    interval: 1m
    input_series:
      - { series: 'engram_gossip_failing_nodes{instance="a"}', values: "0x4 1x14 0x30" }
    promql_expr_test:
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="EngramNotConverged"}', value: 1 }
      - expr: *firing
        eval_time: 25m
        exp_samples: []

  - name: a memory is damaged on its disk
    interval: 1m
    input_series:
      - { series: 'engram_memory_damaged{instance="a"}', values: "0x4 1x9 0x30" }
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="EngramCopiesDiffer"}', value: 1 }
      - expr: *firing
        eval_time: 20m
        exp_samples: []

  - name: records were repaired
    interval: 1m
    input_series:
      - { series: 'engram_cluster_records_repaired_total{instance="a"}', values: "0x9 3x120" }
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="EngramCopiesDiffer"}', value: 1 }
      - expr: *firing
        eval_time: 90m
        exp_samples: []

  - name: the store is behind its log
    interval: 1m
    input_series:
      - { series: 'engram_store_unflushed_operations{instance="a"}', values: "10x4 40000x14 10x30" }
    promql_expr_test:
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="EngramStoreFallsBehind"}', value: 1 }
      - expr: *firing
        eval_time: 25m
        exp_samples: []

  - name: the archive of the log stands still
    interval: 1m
    input_series:
      - { series: 'engram_backup_archived_until_timestamp_seconds{instance="a"}', values: "60x14 900x5" }
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="EngramArchiveFallsBehind"}', value: 1 }
      - expr: *firing
        eval_time: 16m
        exp_samples: []
