package config

import (
	"slices"
	"strings"
)

// newerSettings are the settings that a cluster shares and the first release does not have.
var newerSettings = strings.Fields(`
	database_limits import_mode rdb_version_check stream_idmp_duration stream_idmp_maxsize
	commandlog_large_reply_max_len commandlog_large_request_max_len commandlog_reply_larger_than commandlog_request_larger_than
	slowlog_entry_max_argc slowlog_entry_max_string_len

	active_defrag_cycle_us aof_load_corrupt_tail_max_size array_slice_size array_sparse_kmax array_sparse_kmin
	cluster_compatibility_sample_ratio cluster_config_save_behavior cluster_manual_failover_timeout
	cluster_slot_migration_handoff_max_lag_bytes cluster_slot_migration_log_max_len cluster_slot_migration_write_pause_timeout
	cluster_message_gossip_perc cluster_slot_migration_max_archived_tasks cluster_slot_migration_sync_buffer_drain_timeout
	io_threads_always_active key_memory_histograms lazyexpire_nested_arbitrary_keys lookahead min_io_threads_avoid_copy_reply
	min_string_size_avoid_copy_reply min_string_size_avoid_copy_reply_threaded rdma_bind rdma_port repl_rdb_channel
	replica_full_sync_buffer_limit slot_migration_max_failover_repl_bytes vset_force_single_threaded_execution`)

// filterSettings are the settings that a cluster shares and that came with the filters.
var filterSettings = strings.Fields(`
	bf_error_rate bf_initial_size bf_expansion_factor cf_initial_size cf_bucket_size cf_max_iterations cf_expansion_factor cf_max_expansions`)

// IsOfFilters reports whether a setting came with the filters, so that a release without them cannot read the setting.
func IsOfFilters(name string) bool {
	k := Lookup(name)
	return k != nil && slices.Contains(filterSettings, k.Name)
}

// newerWords are the words that the first release refuses in the values of settings that it has.
var newerWords = map[string][]string{
	"eviction_policy":            {"allkeys-lrm", "volatile-lrm"},
	"shutdown_on_sigint":         {"safe", "failover"},
	"shutdown_on_sigterm":        {"safe", "failover"},
	"repl_diskless_load":         {"flushdb", "flush-before-load"},
	"cluster_slot_stats_enabled": {"cpu", "net", "mem"},
}

// newerEventLetters are the letters of notify-keyspace-events that the first release refuses.
const newerEventLetters = "ocaSTIV"

// SharesNewer reports whether CONFIG SET of a pair would give the nodes of a cluster a setting that the first release cannot read.
// It is false for an invalid pair.
func (p *Params) SharesNewer(pair Pair) bool {
	e := p.find(pair.Name)
	if e == nil || e.key.OfNode() {
		return false
	}
	k := e.key
	p.mu.Lock()
	old := e.value()
	p.mu.Unlock()
	v, err := k.syntax.parse(input{text: pair.Value, old: old, strict: !k.ours(), memory: p.config.memory})
	switch {
	case err != nil || p.permitted(k, old, v) != nil:
		return false
	case k.Name == "notify_keyspace_events":
		return strings.ContainsAny(v.text, newerEventLetters)
	}
	return slices.Contains(newerSettings, k.Name) || IsOfFilters(k.Name) ||
		slices.ContainsFunc(strings.Fields(v.text), func(word string) bool { return slices.Contains(newerWords[k.Name], word) })
}
