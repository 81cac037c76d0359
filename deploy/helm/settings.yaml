# What templates/_helpers.tpl knows of the server's settings. A test of internal/config keeps it complete.

unavailable: [activedefrag, daemonize, include, loadmodule, rdma_port, rename_command, sentinel, syslog_enabled]

aliases:
  appendfsync: aof_fsync_policy
  appendonly: aof_enabled
  bind: host
  cluster_enabled: enable_clustering
  cluster_slave_no_failover: cluster_replica_no_failover
  cluster_slave_validity_factor: cluster_replica_validity_factor
  commandlog_execution_slower_than: slowlog_log_slower_than
  commandlog_slow_execution_max_len: slowlog_max_len
  daemon: daemonize
  dir: data_dir
  hash_max_ziplist_entries: hash_max_listpack_entries
  hash_max_ziplist_value: hash_max_listpack_value
  join: cluster_join
  list_max_ziplist_size: list_max_listpack_size
  logfile: log_file
  loglevel: log_level
  lua_enable_insecure_api: lua_enable_deprecated_api
  lua_time_limit: busy_reply_threshold
  maxclients: max_connections
  maxmemory: max_memory
  maxmemory_policy: eviction_policy
  min_slaves_max_lag: min_replicas_max_lag
  min_slaves_to_write: min_replicas_to_write
  pidfile: pid_file
  primaryauth: masterauth
  primaryauth_file: masterauth_file
  primaryuser: masteruser
  rdbcompression: snapshot_compression
  repl_ping_slave_period: repl_ping_replica_period
  requirepass: auth_password
  requirepass_file: auth_password_file
  shards: worker_threads
  slave_announce_ip: replica_announce_ip
  slave_announce_port: replica_announce_port
  slave_ignore_maxmemory: replica_ignore_maxmemory
  slave_lazy_flush: replica_lazy_flush
  slave_priority: replica_priority
  slave_read_only: replica_read_only
  slave_serve_stale_data: replica_serve_stale_data
  slaveof: replicaof
  tls_ca_cert_file: tls_ca
  tls_cert_file: tls_cert
  tls_key_file: tls_key
  user: users
  zset_max_ziplist_entries: zset_max_listpack_entries
  zset_max_ziplist_value: zset_max_listpack_value
