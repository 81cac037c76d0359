package config

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

// How a setting behaves in a mode.
const (
	acts      = "acts"      // as its meaning says
	ignored   = "ignored"   // warned of at the start and refused by CONFIG SET, with the reason: see exceptions
	qualified = "qualified" // acts, and the manual says how that differs: see exceptions
	refused   = "refused"   // the server does not start, and says why: see TestSettingsThatAModeRefuses in cmd/hyperkv
	idle      = "idle"      // belongs to a feature that its meaning names, and that this mode by itself does not have
)

// testModes are the columns of declared.
var testModes = []map[string]string{
	{"enable_clustering": "yes"}, {"site_id": "1"}, {"storage_backend": "lmdb"}, {"replicaof": "127.0.0.1 1"},
}

// declared has each setting that the manual calls "supported". Whoever adds one finds out where each mode reads it, and adds
// it to the row that fits. A setting is written name=value where a mode ignores that value. If a client can see the
// setting act, it also gets a row of TestSettingsActInEveryMode in internal/tools/server.
var declared = []struct {
	cluster, site, backend, replica string
	settings                        string
}{
	// Process, sockets, sessions and shards are the same in all modes.
	{acts, acts, acts, acts, `
		host port unixsocket unixsocketperm tcp_backlog tcp_keepalive timeout max_connections proto_max_bulk_len
		client_query_buffer_limit client_output_buffer_limit notify_keyspace_events pubsub_max_channels
		pubsub_max_subscribers_per_channel tracking_table_max_keys bind_source_addr
		auth_password users aclfile acl_pubsub_default acllog_max_len enable_debug_command enable_protected_configs protected_mode
		event_loops processor_governor cpu_affinity pipeline_order redis_version
		worker_threads shard_inline netio_engine databases disable_thp script_memory_max script_undo_limit busy_reply_threshold
		search_timeout search_default_dialect
		max_memory maxmemory_clients storage_backend data_dir aof_fsync_policy save node_id site_id
		load_redis_files dbfilename appendfilename appenddirname aof_load_truncated aof_load_corrupt_tail_max_size
		enable_tls tls_port tls_cert tls_key tls_ca tls_cluster tls_replication tls_auth_clients tls_auth_clients_user
		tls_key_file_pass tls_client_cert_file tls_client_key_file tls_client_key_file_pass tls_ca_cert_dir tls_protocols
		tls_ciphers tls_session_caching tls_session_cache_timeout
		log_level log_file log_format pid_file shutdown_timeout shutdown_delay shutdown_on_sigint shutdown_on_sigterm availability_zone
		enable_metrics metrics_host metrics_port metrics_tls enable_console console_hosts enable_profiling
		slowlog_log_slower_than slowlog_max_len latency_tracking latency_tracking_info_percentiles
		slowlog_entry_max_argc slowlog_entry_max_string_len commandlog_request_larger_than commandlog_reply_larger_than
		commandlog_large_request_max_len commandlog_large_reply_max_len key_memory_histograms
		hash_max_listpack_entries hash_max_listpack_value list_max_listpack_size set_max_intset_entries set_max_listpack_entries
		set_max_listpack_value zset_max_listpack_entries zset_max_listpack_value stream_node_max_entries stream_node_max_bytes
		stream_idmp_duration stream_idmp_maxsize
		bf_error_rate bf_initial_size bf_expansion_factor
		cf_initial_size cf_bucket_size cf_max_iterations cf_expansion_factor cf_max_expansions
		hll_sparse_max_bytes lazyfree_lazy_server_del
		repl_timeout repl_diskless_sync repl_diskless_sync_delay repl_diskless_sync_max_replicas
		repl_backlog_size repl_backlog_ttl repl_ping_replica_period`},
	// A replica leaves expiry and eviction to its primary, and asks for no replicas of its own.
	{acts, acts, acts, idle, `
		ttl_check_interval max_keys_per_ttl_check lazyfree_lazy_expire min_replicas_to_write min_replicas_max_lag
		memory_usage_threshold eviction_batch_size maxmemory_samples maxmemory_eviction_tenacity lfu_log_factor lfu_decay_time`},
	{acts, acts, qualified, idle, `eviction_policy`},
	{acts, acts, idle, idle, `lazyfree_lazy_eviction`},
	{qualified, acts, qualified, acts, `database_limits`},

	{ignored, acts, acts, acts, `
		aof_enabled=no snapshot_keep=5 snapshot_compression stop_writes_on_bgsave_error`},
	{ignored, ignored, acts, idle, `import_mode=yes`},
	{qualified, acts, ignored, acts, `snapshot_enabled`},
	{acts, acts, ignored, acts, `snapshot_interval=60`},
	{acts, acts, acts, acts, `auto_aof_rewrite_min_size=1mb aof_staging`},
	{ignored, acts, acts, acts, `auto_aof_rewrite_percentage`},
	{idle, idle, acts, idle, `storage_checkpoint_interval storage_max_disk storage_socket storage_timeout storage_when_full`},

	{refused, refused, acts, acts, `replicaof`},
	{acts, idle, idle, acts, `masterauth masteruser replica_announce_ip replica_announce_port propagation_error_behavior rdb_version_check`}, // a node after REPLICAOF
	{ignored, idle, idle, acts, `
		replica_read_only=no replica_serve_stale_data=no replica_ignore_maxmemory=no replica_priority=0 replica_announced=no`},

	{acts, acts, acts, refused, `enable_clustering`},
	{acts, refused, refused, refused, `cluster_join sentinel_port`},
	{acts, idle, idle, idle, `
		node_zone cluster_name cluster_port cluster_password cluster_shards cluster_allow_cross_slot cluster_proxy
		cluster_password_previous cluster_securing cluster_slot_stats_enabled sentinel_name sentinel_user sentinel_password sentinel_tls
		cluster_election_timeout cluster_replace_after read_level max_staleness replication_factor
		cluster_preferred_endpoint_type cluster_announce_ip cluster_announce_hostname cluster_announce_port
		cluster_announce_tls_port cluster_announce_bus_port cluster_announce_client_port cluster_announce_client_tls_port
		cluster_announce_client_ipv4 cluster_announce_client_ipv6 cluster_require_full_coverage`},

	{refused, acts, refused, refused, `site_peers`},
	{idle, acts, idle, idle, `site_port site_password site_password_previous site_tls site_backlog site_accept_copy peer_max_lag`},
}

func TestEverySettingDeclaresItsModes(t *testing.T) {
	seen := map[string]bool{}
	for _, row := range declared {
		for setting := range strings.FieldsSeq(row.settings) {
			name, sample, _ := strings.Cut(setting, "=")
			if k := Lookup(name); k == nil || k.Name != name || k.Effect != Acts || seen[name] {
				t.Errorf("%s is declared twice, or is no setting that acts", name)
				continue
			}
			seen[name] = true
			for i, behaviour := range []string{row.cluster, row.site, row.backend, row.replica} {
				c := load(t, Options{Settings: testModes[i]})
				excepted := slices.ContainsFunc(exceptions, func(e exception) bool { return e.setting == name && e.mode.on(c) })
				if excepted != (behaviour == ignored || behaviour == qualified) {
					t.Errorf("%s with %v is declared %s, and has an exception there: %v", name, testModes[i], behaviour, excepted)
				}
				// A default is accepted even where it is ignored, and a switch has no other value to ignore.
				want := behaviour == ignored && !slices.Contains(ignoredWhenOn, name)
				if got := rejectedValues(t, testModes[i], name, sample); (len(got) > 0) != want {
					t.Errorf("%s with %v is declared %s, and these values are said to have no effect: %q", name, testModes[i], behaviour, got)
				}
				if sample != "" {
					checkSample(t, testModes[i], name, sample, behaviour == ignored)
				}
			}
		}
	}
	for _, k := range Keys() {
		if k.Effect == Acts && !seen[k.Name] {
			t.Errorf("%s acts: declare in modes_test.go how it behaves in a cluster, in a site, with a backend and on a replica", k.Name)
		}
	}
}

// ignoredWhenOn are switches of which a mode ignores only the default, yes.
var ignoredWhenOn = []string{"snapshot_enabled", "snapshot_compression", "stop_writes_on_bgsave_error"}

// rejectedValues starts with each of some values of a setting, and returns those that are said to have no effect.
func rejectedValues(t *testing.T, mode map[string]string, name, sample string) (rejected []string) {
	t.Helper()
	settings := maps.Clone(mode)
	for _, value := range []string{sample, "yes", "no", "0", "5"} {
		settings[name] = value
		c, err := Load(Options{Settings: settings}) // fails if the setting takes no such value
		if err == nil && slices.ContainsFunc(c.Warnings, func(w string) bool { return strings.HasPrefix(w, name+" ") && strings.Contains(w, "has no effect") }) {
			rejected = append(rejected, value)
		}
	}
	return rejected
}

// checkSample gives a value at the start and by CONFIG SET.
func checkSample(t *testing.T, mode map[string]string, name, sample string, isIgnored bool) {
	t.Helper()
	settings := maps.Clone(mode)
	settings[name] = sample
	warnings := strings.Join(load(t, Options{Settings: settings}).Warnings, "\n")
	if strings.Contains(warnings, "has no effect") != isIgnored {
		t.Errorf("a start with %v warns: %q", settings, warnings)
	}
	err := newParams(t, mode).Set([]Pair{{name, sample}})
	if (err != nil) != isIgnored || isIgnored && !strings.Contains(err.Error(), "has no effect") {
		t.Errorf("CONFIG SET %s %s with %v: %v", name, sample, mode, err)
	}
	// A client may write back what it has read, and go back to the default.
	if err := newParams(t, settings).Set([]Pair{{name, sample}}); err != nil {
		t.Error(err)
	}
	if err := newParams(t, settings).Set([]Pair{{name, Lookup(name).Default}}); err != nil {
		t.Error(err)
	}
}

func TestValuesThatAModeHonoursAreTaken(t *testing.T) {
	cluster, backend := testModes[0], testModes[2]
	both := map[string]string{"enable_clustering": "yes", "storage_backend": "lmdb"}
	checkSample(t, cluster, "snapshot_keep", "1", false)
	checkSample(t, cluster, "snapshot_compression", "no", false)
	checkSample(t, cluster, "auto_aof_rewrite_percentage", "50", false)
	checkSample(t, cluster, "auto_aof_rewrite_percentage", "0", true)
	checkSample(t, backend, "auto_aof_rewrite_percentage", "50", false)
	checkSample(t, backend, "snapshot_interval", "0", false)
	checkSample(t, both, "auto_aof_rewrite_min_size", "1mb", false)
	checkSample(t, both, "snapshot_interval", "60", true)
}

func TestChangesThatCannotComeIntoForce(t *testing.T) {
	f := func(settings map[string]string, name, value, want string) {
		t.Helper()
		if err := newParams(t, settings).Set([]Pair{{name, value}}); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("CONFIG SET %s %s with %v: %v, want %q", name, value, settings, err, want)
		}
	}
	t.Chdir(t.TempDir())
	open := map[string]string{"enable_protected_configs": "yes", "dir": "."}
	f(open, "dir", t.TempDir(), "the data does not move")
	f(open, "dir", absolute("."), "")
	f(testModes[0], "tls-cluster", "yes", "restart them")
	f(nil, "tls-cluster", "yes", "")
}

func TestNodeDeclinesSharedSettingsThatCannotAct(t *testing.T) {
	p := newParams(t, testModes[0])
	if !p.Declines("bind_source_addr", "127.0.0.9") || !p.Declines("aof_enabled", "no") || p.Declines("aof_enabled", "yes") || p.Declines("save", "60 1") {
		t.Error("a node declines the wrong settings")
	}
}
