# promtool test rules alerts_test.yml
#
# Each case has an hour of servers. At its end each alert fires for those whose name begins with "bad", and is quiet for
# the others, which stay just short of it.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: hyperkv-server
    interval: 1m
    input_series:
      # HyperKVDown
      - {series: 'up{job="hyperkv",instance="bad"}', values: 0x60}
      - {series: 'up{job="hyperkv",instance="good"}', values: 1x58 0 1}
      - {series: 'up{job="other",instance="other"}', values: 0x60}
      # HyperKVRestarting
      - {series: 'hyperkv_uptime_seconds{job="hyperkv",instance="bad"}', values: 0+60x39 0+60x4 0+60x4 0+60x10}
      - {series: 'hyperkv_uptime_seconds{job="hyperkv",instance="good"}', values: 0+60x39 0+60x4 0+60x15}
      # HyperKVLoadingForLong
      - {series: 'hyperkv_loading{job="hyperkv",instance="bad"}', values: 1x60}
      - {series: 'hyperkv_loading{job="hyperkv",instance="good"}', values: 0x39 1x20}
      # HyperKVSlowCommands
      - {series: 'hyperkv_command_duration_seconds_bucket{job="hyperkv",instance="bad",cmd="get",le="0.001"}', values: 0+900x60}
      - {series: 'hyperkv_command_duration_seconds_bucket{job="hyperkv",instance="bad",cmd="get",le="0.1"}', values: 0+1000x60}
      - {series: 'hyperkv_command_duration_seconds_bucket{job="hyperkv",instance="bad",cmd="get",le="+Inf"}', values: 0+1000x60}
      - {series: 'hyperkv_commands_total{job="hyperkv",instance="bad",cmd="get"}', values: 0+1000x60}
      - {series: 'hyperkv_command_duration_seconds_bucket{job="hyperkv",instance="good",cmd="get",le="0.001"}', values: 0+995x60}
      - {series: 'hyperkv_command_duration_seconds_bucket{job="hyperkv",instance="good",cmd="get",le="0.1"}', values: 0+1000x60}
      - {series: 'hyperkv_command_duration_seconds_bucket{job="hyperkv",instance="good",cmd="get",le="+Inf"}', values: 0+1000x60}
      - {series: 'hyperkv_commands_total{job="hyperkv",instance="good",cmd="get"}', values: 0+1000x60}
      # HyperKVCertificateExpires
      - {series: 'hyperkv_certificate_expiry_timestamp_seconds{job="hyperkv",instance="bad",kind="server"}', values: 1123200x60}
      - {series: 'hyperkv_certificate_expiry_timestamp_seconds{job="hyperkv",instance="good",kind="server"}', values: 1296000x60}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="HyperKVDown",alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}
      - expr: count by (instance) (ALERTS{alertname="HyperKVRestarting",alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}
      - expr: count by (instance) (ALERTS{alertname="HyperKVLoadingForLong",alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}
      - expr: count by (instance) (ALERTS{alertname="HyperKVSlowCommands",alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}
      - expr: count by (instance) (ALERTS{alertname="HyperKVCertificateExpires",alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}

  - name: hyperkv-clients
    interval: 1m
    input_series:
      # HyperKVConnectionsNearLimit
      - {series: 'hyperkv_connected_clients{job="hyperkv",instance="bad"}', values: 91x60}
      - {series: 'hyperkv_max_connections{job="hyperkv",instance="bad"}', values: 100x60}
      - {series: 'hyperkv_connected_clients{job="hyperkv",instance="good"}', values: 89x60}
      - {series: 'hyperkv_max_connections{job="hyperkv",instance="good"}', values: 100x60}
      # HyperKVConnectionsRefused
      - {series: 'hyperkv_rejected_connections_total{job="hyperkv",instance="bad"}', values: 0x58 1 1}
      - {series: 'hyperkv_rejected_connections_total{job="hyperkv",instance="good"}', values: 0 7x59}
      # HyperKVClientsDisconnected
      - {series: 'hyperkv_output_limit_disconnections_total{job="hyperkv",instance="bad"}', values: 0x58 1 1}
      - {series: 'hyperkv_input_limit_disconnections_total{job="hyperkv",instance="bad"}', values: 0x60}
      - {series: 'hyperkv_evicted_clients_total{job="hyperkv",instance="bad"}', values: 0x60}
      - {series: 'hyperkv_output_limit_disconnections_total{job="hyperkv",instance="good"}', values: 0 1x59}
      - {series: 'hyperkv_input_limit_disconnections_total{job="hyperkv",instance="good"}', values: 0x60}
      - {series: 'hyperkv_evicted_clients_total{job="hyperkv",instance="good"}', values: 0x60}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="HyperKVConnectionsNearLimit",alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}
      - expr: count by (instance) (ALERTS{alertname="HyperKVConnectionsRefused",alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}
      - expr: count by (instance) (ALERTS{alertname="HyperKVClientsDisconnected",alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}

  - name: hyperkv-memory
    interval: 1m
    input_series:
      # HyperKVMemoryNearLimit
      - {series: 'hyperkv_memory_counted_bytes{job="hyperkv",instance="bad"}', values: 91x60}
      - {series: 'hyperkv_memory_max_bytes{job="hyperkv",instance="bad"}', values: 100x60}
      - {series: 'hyperkv_eviction_policy_info{job="hyperkv",instance="bad",policy="noeviction"}', values: 1x60}
      - {series: 'hyperkv_memory_counted_bytes{job="hyperkv",instance="good"}', values: 89x60}
      - {series: 'hyperkv_memory_max_bytes{job="hyperkv",instance="good"}', values: 100x60}
      - {series: 'hyperkv_eviction_policy_info{job="hyperkv",instance="good",policy="noeviction"}', values: 1x60}
      - {series: 'hyperkv_memory_counted_bytes{job="hyperkv",instance="cache"}', values: 99x60}
      - {series: 'hyperkv_memory_max_bytes{job="hyperkv",instance="cache"}', values: 100x60}
      - {series: 'hyperkv_eviction_policy_info{job="hyperkv",instance="cache",policy="allkeys-lfu"}', values: 1x60}
      - {series: 'hyperkv_memory_counted_bytes{job="hyperkv",instance="unlimited"}', values: 99x60}
      - {series: 'hyperkv_memory_max_bytes{job="hyperkv",instance="unlimited"}', values: 0x60}
      - {series: 'hyperkv_eviction_policy_info{job="hyperkv",instance="unlimited",policy="noeviction"}', values: 1x60}
      - {series: 'hyperkv_memory_counted_bytes{job="hyperkv",instance="backend"}', values: 99x60}
      - {series: 'hyperkv_memory_max_bytes{job="hyperkv",instance="backend"}', values: 100x60}
      - {series: 'hyperkv_eviction_policy_info{job="hyperkv",instance="backend",policy="noeviction"}', values: 1x60}
      - {series: 'hyperkv_storage_failing{job="hyperkv",instance="backend"}', values: 0x60}
      # HyperKVOutOfMemory
      - {series: 'hyperkv_error_replies_total{job="hyperkv",instance="bad",prefix="OOM"}', values: _x58 5 5 5}
      - {series: 'hyperkv_up{job="hyperkv",instance="bad"}', values: 1x60}
      - {series: 'hyperkv_error_replies_total{job="hyperkv",instance="good",prefix="OOM"}', values: _ 5x59}
      - {series: 'hyperkv_up{job="hyperkv",instance="good"}', values: 1x60}
      - {series: 'hyperkv_error_replies_total{job="hyperkv",instance="bad-again",prefix="OOM"}', values: 5x58 6 6}
      - {series: 'hyperkv_up{job="hyperkv",instance="bad-again"}', values: 1x60}
      - {series: 'hyperkv_error_replies_total{job="hyperkv",instance="new-target",prefix="OOM"}', values: _x58 5 5 5}
      - {series: 'hyperkv_up{job="hyperkv",instance="new-target"}', values: _x58 1 1 1}
      # HyperKVEvictionBehind
      - {series: 'hyperkv_eviction_exceeded_seconds_total{job="hyperkv",instance="bad"}', values: 0+40x60}
      - {series: 'hyperkv_eviction_exceeded_seconds_total{job="hyperkv",instance="good"}', values: 0+20x60}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="HyperKVMemoryNearLimit",alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}
      - expr: count by (instance) (ALERTS{alertname="HyperKVOutOfMemory",alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}
          - {labels: '{instance="bad-again"}', value: 1}
      - expr: count by (instance) (ALERTS{alertname="HyperKVEvictionBehind",alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}

  - name: hyperkv-disk
    interval: 1m
    input_series:
      # HyperKVWritesRefused
      - {series: 'hyperkv_writes_refused{job="hyperkv",instance="bad"}', values: 0x49 1x10}
      - {series: 'hyperkv_writes_refused{job="hyperkv",instance="good"}', values: 0x59 1}
      # HyperKVSnapshotFailing
      - {series: 'hyperkv_snapshot_failing{job="hyperkv",instance="bad"}', values: 0x49 1x10}
      - {series: 'hyperkv_snapshot_failing{job="hyperkv",instance="good"}', values: 0x57 1x2}
      # HyperKVSnapshotOverdue
      - {series: 'hyperkv_snapshot_age_seconds{job="hyperkv",instance="bad"}', values: 10000+60x60}
      - {series: 'hyperkv_snapshot_interval_seconds{job="hyperkv",instance="bad"}', values: 3600x60}
      - {series: 'hyperkv_snapshot_missing_changes{job="hyperkv",instance="bad"}', values: 9x60}
      - {series: 'hyperkv_snapshot_age_seconds{job="hyperkv",instance="good"}', values: 3600+60x60}
      - {series: 'hyperkv_snapshot_interval_seconds{job="hyperkv",instance="good"}', values: 3600x60}
      - {series: 'hyperkv_snapshot_missing_changes{job="hyperkv",instance="good"}', values: 9x60}
      - {series: 'hyperkv_snapshot_age_seconds{job="hyperkv",instance="idle"}', values: 10000+60x60}
      - {series: 'hyperkv_snapshot_interval_seconds{job="hyperkv",instance="idle"}', values: 3600x60}
      - {series: 'hyperkv_snapshot_missing_changes{job="hyperkv",instance="idle"}', values: 0x60}
      - {series: 'hyperkv_snapshot_age_seconds{job="hyperkv",instance="cache"}', values: 10000+60x60}
      - {series: 'hyperkv_snapshot_interval_seconds{job="hyperkv",instance="cache"}', values: 0x60}
      - {series: 'hyperkv_snapshot_missing_changes{job="hyperkv",instance="cache"}', values: 9x60}
      # HyperKVDiskSlow
      - {series: 'hyperkv_log_delayed_syncs_total{job="hyperkv",instance="bad"}', values: 0+1x60}
      - {series: 'hyperkv_log_delayed_syncs_total{job="hyperkv",instance="good"}', values: 0x54 1x5}
      # HyperKVStorageFailing
      - {series: 'hyperkv_storage_failing{job="hyperkv",instance="bad"}', values: 0x49 1x10}
      - {series: 'hyperkv_storage_failing{job="hyperkv",instance="good"}', values: 0x59 1}
      # HyperKVStorageReadsFail
      - {series: 'hyperkv_storage_read_failures_total{job="hyperkv",instance="bad"}', values: 0x58 1 1}
      - {series: 'hyperkv_storage_read_failures_total{job="hyperkv",instance="good"}', values: 0 1x59}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="HyperKVWritesRefused",alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}
      - expr: count by (instance) (ALERTS{alertname="HyperKVSnapshotFailing",alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}
      - expr: count by (instance) (ALERTS{alertname="HyperKVSnapshotOverdue",alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}
      - expr: count by (instance) (ALERTS{alertname="HyperKVDiskSlow",alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}
      - expr: count by (instance) (ALERTS{alertname="HyperKVStorageFailing",alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}
      - expr: count by (instance) (ALERTS{alertname="HyperKVStorageReadsFail",alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}

  - name: hyperkv-replication
    interval: 1m
    input_series:
      # HyperKVPrimaryLinkDown
      - {series: 'hyperkv_primary_link_up{job="hyperkv",instance="bad"}', values: 1x49 0x10}
      - {series: 'hyperkv_loading{job="hyperkv",instance="bad"}', values: 0x60}
      - {series: 'hyperkv_primary_link_up{job="hyperkv",instance="good"}', values: 1x57 0x2}
      - {series: 'hyperkv_loading{job="hyperkv",instance="good"}', values: 0x60}
      - {series: 'hyperkv_primary_link_up{job="hyperkv",instance="loading"}', values: 0x60}
      - {series: 'hyperkv_loading{job="hyperkv",instance="loading"}', values: 1x60}
      # HyperKVReplicaDiverged
      - {series: 'hyperkv_replica_diverged{job="hyperkv",instance="bad"}', values: 0x58 1x1}
      - {series: 'hyperkv_replica_diverged{job="hyperkv",instance="good"}', values: 1x50 0x9}
      # HyperKVReplicaBehind
      - {series: 'hyperkv_replica_lag_bytes{job="hyperkv",instance="bad"}', values: 70000000x60}
      - {series: 'hyperkv_replica_silent_seconds{job="hyperkv",instance="bad"}', values: 1x60}
      - {series: 'hyperkv_replica_lag_bytes{job="hyperkv",instance="good"}', values: 60000000x60}
      - {series: 'hyperkv_replica_silent_seconds{job="hyperkv",instance="good"}', values: 1x60}
      - {series: 'hyperkv_replica_lag_bytes{job="hyperkv",instance="bad-silent"}', values: 0x60}
      - {series: 'hyperkv_replica_silent_seconds{job="hyperkv",instance="bad-silent"}', values: 11x60}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="HyperKVPrimaryLinkDown",alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}
      - expr: count by (instance) (ALERTS{alertname="HyperKVReplicaDiverged",alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}
      - expr: count by (instance) (ALERTS{alertname="HyperKVReplicaBehind",alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}
          - {labels: '{instance="bad-silent"}', value: 1}

  - name: hyperkv-cluster
    interval: 1m
    input_series:
      # HyperKVClusterDown
      - {series: 'hyperkv_cluster_serving{job="hyperkv",instance="bad"}', values: 1x49 0x10}
      - {series: 'hyperkv_cluster_serving{job="hyperkv",instance="good"}', values: 1x59 0}
      # HyperKVClusterNodeUnreachable
      - {series: 'hyperkv_cluster_nodes{job="hyperkv",instance="bad"}', values: 3x60}
      - {series: 'hyperkv_cluster_nodes_reachable{job="hyperkv",instance="bad"}', values: 3x49 2x10}
      - {series: 'hyperkv_cluster_nodes{job="hyperkv",instance="good"}', values: 3x60}
      - {series: 'hyperkv_cluster_nodes_reachable{job="hyperkv",instance="good"}', values: 3x58 2x1}
      # HyperKVClusterLinkBroken
      - {series: 'hyperkv_cluster_isolation{job="hyperkv",instance="bad"}', values: 0x49 1x10}
      - {series: 'hyperkv_cluster_isolation{job="hyperkv",instance="good"}', values: 0x58 1x1}
      # HyperKVClusterOutOfRoom
      - {series: 'hyperkv_cluster_unplaced_replicas{job="hyperkv",instance="bad"}', values: 0x49 1x10}
      - {series: 'hyperkv_cluster_unplaced_replicas{job="hyperkv",instance="good"}', values: 0x58 1x1}
      # HyperKVClusterFollowerBehind
      - {series: 'hyperkv_cluster_follower_lag_seconds{job="hyperkv",instance="bad"}', values: 1x49 90x10}
      - {series: 'hyperkv_cluster_follower_lag_seconds{job="hyperkv",instance="good"}', values: 2x58 90x1}
      # HyperKVClusterImporting
      - {series: 'hyperkv_cluster_imports{job="hyperkv",instance="bad"}', values: 0x19 1x40}
      - {series: 'hyperkv_cluster_imports{job="hyperkv",instance="good"}', values: 0x49 1x10}
      # HyperKVTwoClusters
      - {series: 'hyperkv_cluster_rival_nodes{job="hyperkv",instance="bad"}', values: 0x49 1x10}
      - {series: 'hyperkv_cluster_rival_nodes{job="hyperkv",instance="good"}', values: 0x60}
      # HyperKVClusterClockOff
      - {series: 'hyperkv_cluster_clock_off{job="hyperkv",instance="bad"}', values: 0x49 1x10}
      - {series: 'hyperkv_cluster_clock_off{job="hyperkv",instance="good"}', values: 0x60}
      # HyperKVClusterElections
      - {series: 'hyperkv_group_term{job="hyperkv",instance="bad",group="0"}', values: 1+1x60}
      - {series: 'hyperkv_group_term{job="hyperkv",instance="good",group="0"}', values: 1x49 2+1x5 7x4}
      # HyperKVClusterReplicaBehind
      - {series: 'hyperkv_group_lag_entries{job="hyperkv",instance="bad",group="0"}', values: 11000x60}
      - {series: 'hyperkv_group_lag_entries{job="hyperkv",instance="good",group="0"}', values: 9000x60}
      # HyperKVClusterReplicaDiffers
      - {series: 'hyperkv_group_differences_total{job="hyperkv",instance="bad",group="0"}', values: 0 1x59}
      - {series: 'hyperkv_group_differences_total{job="hyperkv",instance="good",group="0"}', values: 0x60}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="HyperKVClusterDown",alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}
      - expr: count by (instance) (ALERTS{alertname="HyperKVClusterNodeUnreachable",alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}
      - expr: count by (instance) (ALERTS{alertname="HyperKVClusterLinkBroken",alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}
      - expr: count by (instance) (ALERTS{alertname="HyperKVClusterOutOfRoom",alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}
      - expr: count by (instance) (ALERTS{alertname="HyperKVClusterFollowerBehind",alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}
      - expr: count by (instance) (ALERTS{alertname="HyperKVClusterImporting",alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}
      - expr: count by (instance) (ALERTS{alertname="HyperKVTwoClusters",alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}
      - expr: count by (instance) (ALERTS{alertname="HyperKVClusterClockOff",alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}
      - expr: count by (instance) (ALERTS{alertname="HyperKVClusterElections",alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}
      - expr: count by (instance) (ALERTS{alertname="HyperKVClusterReplicaBehind",alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}
      - expr: count by (instance) (ALERTS{alertname="HyperKVClusterReplicaDiffers",alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}

  - name: hyperkv-sites
    interval: 1m
    input_series:
      # HyperKVSiteDisconnected
      - {series: 'hyperkv_crdt_peer_connected{job="hyperkv",instance="bad",site="2"}', values: 1x49 0x10}
      - {series: 'hyperkv_crdt_peer_connected{job="hyperkv",instance="good",site="2"}', values: 1x57 0x2}
      # HyperKVSitesDiffer
      - {series: 'hyperkv_crdt_divergences_total{job="hyperkv",instance="bad"}', values: 0x58 1 1}
      - {series: 'hyperkv_crdt_refusals_total{job="hyperkv",instance="bad"}', values: 0x60}
      - {series: 'hyperkv_crdt_divergences_total{job="hyperkv",instance="good"}', values: 1x60}
      - {series: 'hyperkv_crdt_refusals_total{job="hyperkv",instance="good"}', values: 0x60}
      # HyperKVSiteClockAhead
      - {series: 'hyperkv_crdt_early_frames_total{job="hyperkv",instance="bad"}', values: 0x58 1 1}
      - {series: 'hyperkv_crdt_early_frames_total{job="hyperkv",instance="good"}', values: 0 1x59}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="HyperKVSiteDisconnected",alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}
      - expr: count by (instance) (ALERTS{alertname="HyperKVSitesDiffer",alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}
      - expr: count by (instance) (ALERTS{alertname="HyperKVSiteClockAhead",alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - {labels: '{instance="bad"}', value: 1}
