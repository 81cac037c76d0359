# Alerts for HyperKV: list this file under rule_files in prometheus.yml. docs/metrics.md describes the metrics.
groups:
  - name: hyperkv-server
    rules:
      - alert: HyperKVDown
        expr: up{job=~".*hyperkv.*"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is not answering scrapes"
          description: >-
            Check that the process is running, and read the end of the server log. If it is running, check metrics_host and
            metrics_port, and run "hyperkv doctor" on its machine.

      - alert: HyperKVRestarting
        expr: resets(hyperkv_uptime_seconds[30m]) >= 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} restarted {{ $value }} times in 30 minutes"
          description: >-
            Look for the cause in the server log and the kernel log. If the process was OOM-killed, set max_memory further
            below the container's limit; "hyperkv doctor" suggests a value.

      - alert: HyperKVLoadingForLong
        expr: hyperkv_loading == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has been loading its data for 30 minutes"
          description: >-
            INFO persistence shows the progress. If a replica keeps resynchronizing, raise repl_backlog_size on its primary.
            If replaying the AOF takes too long, take snapshots more often.

      - alert: HyperKVSlowCommands
        expr: |
          histogram_quantile(0.99, sum by (job, instance, le) (rate(hyperkv_command_duration_seconds_bucket[5m]))) > 0.01
          and sum by (job, instance) (rate(hyperkv_commands_total[5m])) > 10
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The p99 command execution time on {{ $labels.instance }} is {{ $value | humanizeDuration }}"
          description: >-
            A slow command blocks its shard. SLOWLOG GET lists slow commands, and "hyperkv doctor" finds big keys. Read large
            collections in pages, and use SCAN instead of KEYS.

      - alert: HyperKVCertificateExpires
        expr: hyperkv_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.kind }} certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: >-
            Overwrite the certificate file with a renewed one. The server reloads it within seconds, and logs an error if it
            is invalid.

  - name: hyperkv-clients
    rules:
      - alert: HyperKVConnectionsNearLimit
        expr: hyperkv_connected_clients / hyperkv_max_connections > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is using {{ $value | humanizePercentage }} of max_connections"
          description: >-
            CLIENT LIST shows who is connected. Use connection pools, set timeout to close idle connections, or raise
            max_connections.

      - alert: HyperKVConnectionsRefused
        expr: increase(hyperkv_rejected_connections_total[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is rejecting connections"
          description: >-
            max_connections has been reached. Raise it with CONFIG SET maxclients. If that fails, raise the open file limit
            (LimitNOFILE=).

      - alert: HyperKVClientsDisconnected
        expr: |
          increase(hyperkv_output_limit_disconnections_total[10m])
          + increase(hyperkv_input_limit_disconnections_total[10m])
          + increase(hyperkv_evicted_clients_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is disconnecting clients that exceed their buffer limits"
          description: >-
            These clients do not read their replies, or send too much at once. "hyperkv doctor" lists the slow readers. Fix
            the clients, or raise client_output_buffer_limit, client_query_buffer_limit or maxmemory_clients.

  - name: hyperkv-memory
    rules:
      - alert: HyperKVMemoryNearLimit
        expr: |
          hyperkv_memory_counted_bytes / (hyperkv_memory_max_bytes > 0) > 0.9
          and on (job, instance) hyperkv_eviction_policy_info{policy="noeviction"}
          unless on (job, instance) hyperkv_storage_failing
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is using {{ $value | humanizePercentage }} of max_memory, with eviction disabled"
          description: >-
            At the limit, writes fail with OOM. Raise max_memory, delete keys, or use a storage_backend. For a cache, set
            eviction_policy to allkeys-lfu.

      # The series begins with the first such error, which increase() does not see.
      - alert: HyperKVOutOfMemory
        expr: |
          increase(hyperkv_error_replies_total{prefix="OOM"}[5m]) > 0
          or (
            (hyperkv_error_replies_total{prefix="OOM"} unless hyperkv_error_replies_total{prefix="OOM"} offset 5m)
            and on (job, instance) hyperkv_up offset 5m
          )
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is rejecting commands with OOM"
          description: >-
            Raise max_memory or delete keys. The volatile-* policies evict only keys with a TTL. If max_memory has not been
            reached, "hyperkv doctor" shows which system limit has.

      - alert: HyperKVEvictionBehind
        expr: rate(hyperkv_eviction_exceeded_seconds_total[5m]) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} stays above max_memory despite eviction"
          description: >-
            Raise max_memory or maxmemory_eviction_tenacity. MEMORY DOCTOR shows what is using the memory.

  - name: hyperkv-disk
    rules:
      - alert: HyperKVWritesRefused
        expr: hyperkv_writes_refused == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is refusing writes because it cannot persist them"
          description: >-
            The server log has the error. Free space on the disk of data_dir, or repair the disk. Writes then resume without
            a restart.

      - alert: HyperKVSnapshotFailing
        expr: hyperkv_snapshot_failing == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The last snapshot of {{ $labels.instance }} failed"
          description: >-
            The server log has the error. Free space on the disk of data_dir, or repair the disk, then run BGSAVE. The AOF
            keeps growing until a snapshot succeeds.

      - alert: HyperKVSnapshotOverdue
        expr: |
          hyperkv_snapshot_age_seconds > 3 * (hyperkv_snapshot_interval_seconds > 0)
          and hyperkv_snapshot_missing_changes > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The last snapshot of {{ $labels.instance }} is {{ $value | humanizeDuration }} old"
          description: >-
            INFO persistence shows whether a snapshot is in progress. A replica that stalls during a full sync delays
            snapshots to disk. If no snapshot is running, run BGSAVE.

      - alert: HyperKVDiskSlow
        expr: increase(hyperkv_log_delayed_syncs_total[10m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Writes on {{ $labels.instance }} keep stalling on fsync"
          description: >-
            AOF fsync is more than two seconds behind. Move data_dir to a faster or dedicated disk. "hyperkv doctor" measures
            fsync latency.

      - alert: HyperKVStorageFailing
        expr: hyperkv_storage_failing == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The storage backend of {{ $labels.instance }} is full or cannot be written"
          description: >-
            Writes are refused. If storage_max_disk has been reached, delete keys, or restart with a higher limit. Otherwise
            free space on the disk, or repair the disk.

      - alert: HyperKVStorageReadsFail
        expr: increase(hyperkv_storage_read_failures_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot read values from its storage backend"
          description: >-
            Commands that need these values fail with IOERR. Check the disk. With the server stopped, "hyperkv check DIR"
            lists the corrupt keys: rewrite them, or restore a backup.

  - name: hyperkv-replication
    rules:
      - alert: HyperKVPrimaryLinkDown
        expr: hyperkv_primary_link_up == 0 unless hyperkv_loading == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The replica {{ $labels.instance }} has lost the link to its primary"
          description: >-
            The replica's data is going stale, and its server log has the cause. Check that the primary is up and reachable,
            and check masteruser, masterauth and tls_replication. INFO replication shows whether a full sync is in progress.

      - alert: HyperKVReplicaDiverged
        expr: hyperkv_replica_diverged == 1
        labels: {severity: critical}
        annotations:
          summary: "The replica {{ $labels.instance }} has diverged from its primary"
          description: >-
            The replica failed to apply some writes; INFO replication has the cause. Do not fail over to this replica. Stop
            such writes on the primary, then force a full resynchronization: on the replica, run REPLICAOF NO ONE and then
            REPLICAOF with the primary's address.

      - alert: HyperKVReplicaBehind
        expr: hyperkv_replica_lag_bytes > 64 * 1024 * 1024 or hyperkv_replica_silent_seconds > 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A replica of {{ $labels.instance }} is lagging"
          description: >-
            INFO replication shows which one. A replica applies writes on one core: check its CPU load, disk and network. The
            primary disconnects the replica at client_output_buffer_limit or repl_timeout.

  - name: hyperkv-cluster
    rules:
      - alert: HyperKVClusterDown
        expr: hyperkv_cluster_serving == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} sees no leader for some slots"
          description: >-
            Commands on these slots fail with CLUSTERDOWN. "hyperkv cluster status" shows the Raft groups: bring back a
            majority of each group's nodes. If they are lost for good, see "hyperkv cluster recover" in docs/cluster-runbook.md.

      - alert: HyperKVClusterNodeUnreachable
        expr: hyperkv_cluster_nodes - hyperkv_cluster_nodes_reachable > 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reach {{ $value }} of the other nodes"
          description: >-
            "hyperkv cluster status" shows which nodes. Start them, or check the network path to their cluster_port. If a
            node is permanently lost, add a new one and run "hyperkv cluster remove NODE".

      - alert: HyperKVClusterLinkBroken
        expr: hyperkv_cluster_isolation > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has a broken link with {{ $value }} of the running nodes"
          description: >-
            "hyperkv cluster status" names the direction and the port. Check the firewalls on that path.

      - alert: HyperKVClusterOutOfRoom
        expr: hyperkv_cluster_unplaced_replicas > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} sees {{ $value }} replicas for which no node has room"
          description: >-
            "hyperkv cluster status" says which shards wait, and which node or how much max_memory to add.

      - alert: HyperKVClusterFollowerBehind
        expr: hyperkv_cluster_follower_lag_seconds > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A server that follows the cluster through {{ $labels.instance }} is {{ $value }} s behind, or gone"
          description: >-
            Its backups lack the newest seconds. "hyperkv cluster status" names the follower, whose server log has the cause.

      - alert: HyperKVClusterImporting
        expr: hyperkv_cluster_imports > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} sees a node that follows a primary"
          description: >-
            No keys expire and no slots move meanwhile. After the cutover, send REPLICAOF NO ONE to the node that "hyperkv cluster status" names.

      - alert: HyperKVTwoClusters
        expr: hyperkv_cluster_rival_nodes > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is in touch with another cluster of the same name"
          description: >-
            Both clusters take writes. "hyperkv cluster status" has the addresses, and says how to go on.

      - alert: HyperKVClusterClockOff
        expr: hyperkv_cluster_clock_off == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} differs from the other nodes' clocks by more than 5 s"
          description: >-
            The node cannot be a leader until its clock is corrected. Run chrony or systemd-timesyncd on its machine.

      - alert: HyperKVClusterElections
        expr: max by (job, instance) (delta(hyperkv_group_term[15m])) > 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A Raft group on {{ $labels.instance }} has frequent leader elections"
          description: >-
            Clients of the group pause during each election. Look for a node that stalls or restarts, a slow disk ("hyperkv
            doctor" measures fsync latency), or packet loss.

      - alert: HyperKVClusterReplicaBehind
        expr: max by (job, instance) (hyperkv_group_lag_entries) > 10000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A replica on {{ $labels.instance }} is {{ $value | humanize }} entries behind its Raft group"
          description: >-
            A failover to this replica would be delayed. Check the node's CPU load, disk and network. "hyperkv cluster
            status" shows the groups.

      - alert: HyperKVClusterReplicaDiffers
        expr: hyperkv_group_differences_total > 0
        labels: {severity: critical}
        annotations:
          summary: "The replica of group {{ $labels.group }} on {{ $labels.instance }} has diverged from its leader"
          description: >-
            Save the node's server log and a copy of its data_dir for a bug report. Then empty data_dir and restart the node,
            which copies its replicas from the other nodes.

  - name: hyperkv-sites
    rules:
      - alert: HyperKVSiteDisconnected
        expr: hyperkv_crdt_peer_connected == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is disconnected from site {{ $labels.site }}"
          description: >-
            CRDT.STATUS shows why. Check that the site is up, and check its address in site_peers, site_password and
            site_tls. CRDT metadata and tombstones accumulate in memory until the site returns or peer_max_lag has passed.

      - alert: HyperKVSitesDiffer
        expr: increase(hyperkv_crdt_divergences_total[1h]) + increase(hyperkv_crdt_refusals_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The data on {{ $labels.instance }} diverged from another site's"
          description: >-
            The server log lists the keys. Check them, because the repair kept the values of the site with the lower number.
            CRDT.DIGEST shows whether the sites have converged.

      - alert: HyperKVSiteClockAhead
        expr: increase(hyperkv_crdt_early_frames_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is receiving changes with timestamps more than 5 s in the future"
          description: >-
            The site whose clock is ahead wins conflicts. Run chrony or systemd-timesyncd on the machines of all sites.
