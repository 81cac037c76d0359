# Alerts for HyperKV: name this file under rule_files in prometheus.yml. docs/metrics.md describes the metrics.
groups:
  - name: hyperkv-server
    rules:
      - alert: HyperKVDown
        expr: up{job=~".*hyperkv.*"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer scrapes"
          description: >-
            See whether the process runs, and what its log ends with. If it runs, check metrics_host and metrics_port, and
            run "hyperkv doctor" there.

      - alert: HyperKVRestarting
        expr: resets(hyperkv_uptime_seconds[30m]) >= 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has started {{ $value }} times in 30 minutes"
          description: >-
            See in its log and in that of the kernel why it ends. If it is killed for memory, set max_memory below the limit
            of its container; "hyperkv doctor" says how far.

      - alert: HyperKVLoadingForLong
        expr: hyperkv_loading == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has been loading its data for 30 minutes"
          description: >-
            INFO persistence shows how far it is. A replica that loads again and again needs a larger repl_backlog_size on
            its primary; a long log needs more frequent snapshots.

      - alert: HyperKVSlowCommands
        expr: |
          histogram_quantile(0.99, sum by (job, instance, le) (rate(hyperkv_command_duration_seconds_bucket[5m]))) > 0.01
          and sum by (job, instance) (rate(hyperkv_commands_total[5m])) > 10
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "1 % of the commands of {{ $labels.instance }} run for {{ $value | humanizeDuration }} or longer"
          description: >-
            Each holds up its shard. SLOWLOG GET names them, and "hyperkv doctor" finds big keys. Read large collections in
            parts, and use SCAN in place of KEYS.

      - alert: HyperKVCertificateExpires
        expr: hyperkv_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.kind }} certificate of {{ $labels.instance }} has {{ $value | humanizeDuration }} left"
          description: >-
            Write a new one over its file. The server reads it within seconds, and says in its log if it cannot use it.

  - name: hyperkv-clients
    rules:
      - alert: HyperKVConnectionsNearLimit
        expr: hyperkv_connected_clients / hyperkv_max_connections > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of max_connections in use"
          description: >-
            CLIENT LIST shows who has them. Have clients share connections, set timeout to close idle ones, or raise
            max_connections.

      - alert: HyperKVConnectionsRefused
        expr: increase(hyperkv_rejected_connections_total[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses connections"
          description: >-
            max_connections is reached. Raise it with CONFIG SET maxclients; if that is refused, raise the limit of open
            files (LimitNOFILE=).

      - alert: HyperKVClientsDisconnected
        expr: |
          increase(hyperkv_output_limit_disconnections_total[10m])
          + increase(hyperkv_input_limit_disconnections_total[10m])
          + increase(hyperkv_evicted_clients_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} disconnects clients that hold too much memory"
          description: >-
            They do not read their replies, or send too much at once; "hyperkv doctor" names those that do not read. Mend
            them, or raise client_output_buffer_limit, client_query_buffer_limit or maxmemory_clients.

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
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of max_memory in use, and evicts nothing"
          description: >-
            At the limit, writes are refused. Raise max_memory, delete keys, or use a storage_backend. If this is a cache,
            set eviction_policy to allkeys-lfu.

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
          summary: "{{ $labels.instance }} answers commands with OOM"
          description: >-
            Raise max_memory or delete keys. A volatile- policy evicts only keys with an expiry. If max_memory is not
            reached, "hyperkv doctor" shows what the system refuses.

      - alert: HyperKVEvictionBehind
        expr: rate(hyperkv_eviction_exceeded_seconds_total[5m]) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} stays above max_memory in spite of eviction"
          description: >-
            Raise max_memory or maxmemory_eviction_tenacity. MEMORY DOCTOR says what takes the memory.

  - name: hyperkv-disk
    rules:
      - alert: HyperKVWritesRefused
        expr: hyperkv_writes_refused == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses writes because it cannot keep them"
          description: >-
            Its log has the error. Make room on the disk of data_dir, or mend it: writes are then taken again without a
            restart.

      - alert: HyperKVSnapshotFailing
        expr: hyperkv_snapshot_failing == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The last snapshot of {{ $labels.instance }} has failed"
          description: >-
            Its log has the error. Make room on the disk of data_dir, or mend it, and send BGSAVE. Until a snapshot succeeds,
            the log of writes only grows.

      - alert: HyperKVSnapshotOverdue
        expr: |
          hyperkv_snapshot_age_seconds > 3 * (hyperkv_snapshot_interval_seconds > 0)
          and hyperkv_snapshot_missing_changes > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The last snapshot of {{ $labels.instance }} is {{ $value | humanizeDuration }} old"
          description: >-
            See in INFO persistence whether one is under way, and how far it is. A replica that does not read its snapshot
            delays those to disk. If none runs, send BGSAVE.

      - alert: HyperKVDiskSlow
        expr: increase(hyperkv_log_delayed_syncs_total[10m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Writes of {{ $labels.instance }} wait for the disk again and again"
          description: >-
            The disk is more than two seconds behind the log. Put data_dir on a faster one, or one that it has to itself;
            "hyperkv doctor" times its syncs.

      - alert: HyperKVStorageFailing
        expr: hyperkv_storage_failing == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The storage backend of {{ $labels.instance }} is full or cannot be written"
          description: >-
            Writes are refused. If storage_max_disk is reached, delete keys, or restart with a higher one. Otherwise make
            room on the disk, or mend it.

      - alert: HyperKVStorageReadsFail
        expr: increase(hyperkv_storage_read_failures_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot read values from its storage backend"
          description: >-
            Commands that need them answer IOERR. Check the disk. With the server stopped, "hyperkv check DIR" names the
            damaged keys: write them anew, or restore a backup.

  - name: hyperkv-replication
    rules:
      - alert: HyperKVPrimaryLinkDown
        expr: hyperkv_primary_link_up == 0 unless hyperkv_loading == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The replica {{ $labels.instance }} does not follow its primary"
          description: >-
            Its data gets old, and its log has the cause. Check that the primary runs and is reached, and masteruser,
            masterauth and tls_replication. INFO replication shows whether a snapshot is on its way.

      - alert: HyperKVReplicaDiverged
        expr: hyperkv_replica_diverged == 1
        labels: {severity: critical}
        annotations:
          summary: "The replica {{ $labels.instance }} lacks writes of its primary"
          description: >-
            It could not apply them, and INFO replication has the cause. Do not switch over to it. Stop such writes on the
            primary, then send the replica REPLICAOF NO ONE and REPLICAOF with its primary, for a full resynchronization.

      - alert: HyperKVReplicaBehind
        expr: hyperkv_replica_lag_bytes > 64 * 1024 * 1024 or hyperkv_replica_silent_seconds > 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A replica of {{ $labels.instance }} does not keep up"
          description: >-
            INFO replication shows which. A replica applies writes on one core: check its load, its disk and the network. At
            client_output_buffer_limit or repl_timeout it is disconnected.

  - name: hyperkv-cluster
    rules:
      - alert: HyperKVClusterDown
        expr: hyperkv_cluster_serving == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} knows no leader for some slots"
          description: >-
            Their commands answer CLUSTERDOWN. "hyperkv cluster status" shows the groups: bring a majority of the nodes of
            each back in touch. docs/cluster.md says how to repair what is lost.

      - alert: HyperKVClusterNodeUnreachable
        expr: hyperkv_cluster_nodes - hyperkv_cluster_nodes_reachable > 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reach {{ $value }} of the other nodes"
          description: >-
            "hyperkv cluster status" shows which. Start it, or check the network to its cluster_port. If it is gone for good,
            add another node, and run "hyperkv cluster remove NODE".

      - alert: HyperKVClusterClockOff
        expr: hyperkv_cluster_clock_off == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} is more than 5 s off those of the other nodes"
          description: >-
            The node leads nothing until its clock is set. Run chrony or systemd-timesyncd on its machine.

      - alert: HyperKVClusterElections
        expr: max by (job, instance) (delta(hyperkv_group_term[15m])) > 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A group of {{ $labels.instance }} elects leaders again and again"
          description: >-
            Its clients pause each time. Look for a node that stalls or restarts, a slow disk ("hyperkv doctor" times syncs),
            or lost packets.

      - alert: HyperKVClusterReplicaBehind
        expr: max by (job, instance) (hyperkv_group_lag_entries) > 10000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A replica on {{ $labels.instance }} is {{ $value | humanize }} entries behind its group"
          description: >-
            It could not take over at once. Check the load, the disk and the network of the node; "hyperkv cluster status"
            shows the groups.

      - alert: HyperKVClusterReplicaDiffers
        expr: hyperkv_group_differences_total > 0
        labels: {severity: critical}
        annotations:
          summary: "The replica of group {{ $labels.group }} on {{ $labels.instance }} differs from its leader"
          description: >-
            Keep the log of the node and a copy of its data_dir for a bug report. Then empty data_dir and start the node
            again: it gets its replicas anew.

  - name: hyperkv-sites
    rules:
      - alert: HyperKVSiteDisconnected
        expr: hyperkv_crdt_peer_connected == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not connected with site {{ $labels.site }}"
          description: >-
            CRDT.STATUS says why. Check that the site runs, its address in site_peers, site_password and site_tls. Notes of
            all changes take memory until it is back, or peer_max_lag is over.

      - alert: HyperKVSitesDiffer
        expr: increase(hyperkv_crdt_divergences_total[1h]) + increase(hyperkv_crdt_refusals_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The data of {{ $labels.instance }} has differed from that of another site"
          description: >-
            Its log names the keys: check them, because the site with the lower number has won. CRDT.DIGEST shows whether the
            sites agree again.

      - alert: HyperKVSiteClockAhead
        expr: increase(hyperkv_crdt_early_frames_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Changes reach {{ $labels.instance }} with a time more than 5 s ahead of its clock"
          description: >-
            The site whose clock is ahead wins conflicts. Run chrony or systemd-timesyncd on the machines of all sites.
