package engine

import (
	"fmt"
	"io"
	"math"
	"sort"
	"strings"
	"time"

	"hyperkv/engine/internal/indexes"
	"hyperkv/shard"
)

// WriteMetrics writes what the engine counts in the text format of Prometheus.
// It reads published counters only and never waits for a shard. Safe for
// concurrent use.
func (e *Engine) WriteMetrics(w io.Writer) {
	m := metricsWriter{w: w}
	defer e.writeStorageMetrics(w)
	m.family("hyperkv_up", "gauge", "Whether the server is up.")
	m.value("hyperkv_up", "", 1)
	m.family("hyperkv_build_info", "gauge", "The version of the server.")
	m.value("hyperkv_build_info", fmt.Sprintf("version=%q,redis_version=%q,node=%q", Version, e.config.RedisVersion, e.config.NodeID), 1)
	m.family("hyperkv_uptime_seconds", "gauge", "How long the server has been running.")
	m.value("hyperkv_uptime_seconds", "", time.Since(e.started).Seconds())

	m.single("hyperkv_connected_clients", "gauge", "Clients that are connected.", float64(e.ClientCount()))
	m.single("hyperkv_max_connections", "gauge", "The limit on clients.", float64(e.Params.Int("maxclients")))
	m.single("hyperkv_subscribed_clients", "gauge", "Clients that subscribe to channels or patterns.", float64(e.SubscriberCount()))
	m.family("hyperkv_pubsub_channels", "gauge", "Names that have subscribers, by kind.")
	for kind, name := range [channelKinds]string{PlainChannel: "channel", Pattern: "pattern", ShardChannel: "shard_channel"} {
		m.value("hyperkv_pubsub_channels", fmt.Sprintf("kind=%q", name), float64(e.ChannelCount(ChannelKind(kind))))
	}
	m.single("hyperkv_blocked_clients", "gauge", "Clients that wait in a blocking command or a pause.", float64(e.BlockedCount()))
	t := &e.Totals
	in, out := e.Traffic()
	m.single("hyperkv_connections_total", "counter", "Connections accepted or refused.", float64(t.ConnectionsReceived.Load()))
	m.single("hyperkv_rejected_connections_total", "counter", "Connections refused because of maxclients.", float64(t.ConnectionsRejected.Load()))
	m.single("hyperkv_net_input_bytes_total", "counter", "Bytes read from clients.", float64(in))
	m.single("hyperkv_net_output_bytes_total", "counter", "Bytes written to clients.", float64(out))
	m.single("hyperkv_output_limit_disconnections_total", "counter", "Clients closed because they left too much unread.", float64(t.OutputLimitClosed.Load()))
	m.single("hyperkv_input_limit_disconnections_total", "counter", "Clients closed because they sent too much at once.", float64(t.InputLimitClosed.Load()))

	stats := e.Stats()
	m.single("hyperkv_keyspace_hits_total", "counter", "Reads that found their key.", float64(stats.Hits))
	m.single("hyperkv_keyspace_misses_total", "counter", "Reads that did not find their key.", float64(stats.Misses))
	m.family("hyperkv_expired_total", "counter", "Keys, and members of collections, removed because their time had come.")
	m.value("hyperkv_expired_total", `kind="key"`, float64(stats.Expired))
	m.value("hyperkv_expired_total", `kind="member"`, float64(stats.ExpiredMembers))
	m.lag(&stats)
	m.eviction(e, &stats)
	m.balances(e)
	m.lookups(stats.Databases)
	m.errors(stats.Errors)
	m.databases(stats.Databases)
	m.tenants(e.Tenants())
	m.search(indexes.Of(e.Shards), e.stalls.delays(stallIndex))
	m.single("hyperkv_memory_max_bytes", "gauge", "The limit on memory, 0 for none.", float64(e.limits.maxMemory.Load()))
	m.single("hyperkv_slowlog_length", "gauge", "Entries in the slow log.", float64(e.Slowlog.Len()))
	m.keeping(e, &stats)
	m.replication(e)
	m.certificates(e)
	m.shards(e)
	m.commands(e)
}

// metricsWriter renders metrics; an error of the writer ends up with the reader.
type metricsWriter struct{ w io.Writer }

func (m metricsWriter) family(name, kind, help string) {
	fmt.Fprintf(m.w, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, kind)
}

func (m metricsWriter) value(name, labels string, v float64) {
	if labels != "" {
		labels = "{" + labels + "}"
	}
	fmt.Fprintf(m.w, "%s%s %v\n", name, labels, v)
}

func (m metricsWriter) single(name, kind, help string, v float64) {
	m.family(name, kind, help)
	m.value(name, "", v)
}

func (m metricsWriter) search(catalog indexes.Catalog, delayed uint64) {
	if catalog == nil {
		return
	}
	t := catalog.Totals()
	m.single("hyperkv_search_indexes", "gauge", "Search indexes.", float64(t.Indexes))
	m.single("hyperkv_search_building_indexes", "gauge", "Indexes that still lack keys which are older than they are.", float64(t.Building))
	m.single("hyperkv_search_build_progress_ratio", "gauge", "The progress of the index that is farthest from being built.", t.Progress)
	m.single("hyperkv_search_documents", "gauge", "Documents in all indexes.", float64(t.Documents))
	m.single("hyperkv_search_backlog_documents", "gauge", "Documents that wait to be indexed.", float64(t.Backlog))
	m.single("hyperkv_search_delayed_writes_total", "counter", "Times that a write has waited for the backlog of an index.", float64(delayed))
	m.single("hyperkv_search_unlinked_vectors", "gauge", "Vectors that wait for their links in a graph, and that each query scans.", float64(t.UnlinkedVectors))
	m.single("hyperkv_search_index_bytes", "gauge", "Memory of all indexes.", float64(t.Bytes))
	m.single("hyperkv_search_query_bytes", "gauge", "Memory of running queries and of cursors.", float64(t.QueryBytes))
}

func (m metricsWriter) lag(stats *shard.Stats) {
	const name = "hyperkv_expire_lag_seconds"
	m.family(name, "histogram", "How long after its deadline a key was removed.")
	var count uint64
	for i, n := range stats.Lag {
		count += n
		le := "+Inf"
		if i < shard.LagBuckets-1 {
			le = fmt.Sprint(math.Ldexp(1, i) / 1000)
		}
		m.value(name+"_bucket", fmt.Sprintf("le=%q", le), float64(count))
	}
	m.value(name+"_sum", "", float64(stats.LagSumMillis)/1000)
	m.value(name+"_count", "", float64(count))
}

func (m metricsWriter) eviction(e *Engine, stats *shard.Stats) {
	m.family("hyperkv_eviction_policy_info", "gauge", "The eviction policy in force.")
	m.value("hyperkv_eviction_policy_info", fmt.Sprintf("policy=%q", e.Shards.Rules().Policy), 1)
	m.single("hyperkv_evicted_keys_total", "counter", "Keys removed to make room.", float64(stats.Evicted))
	m.single("hyperkv_evicted_clients_total", "counter", "Clients closed because of maxmemory-clients.", float64(e.Totals.EvictedClients.Load()))
	m.single("hyperkv_eviction_seconds_total", "counter", "Time spent on evicting keys.", float64(stats.EvictedNanos)/1e9)
	_, exceeded := e.Shards.Exceeded()
	m.single("hyperkv_eviction_exceeded_seconds_total", "counter", "Time for which memory has stayed above the limit.", exceeded.Seconds())
	m.single("hyperkv_evicted_last_idle_seconds", "gauge", "How long the key that was evicted last had not been used.", float64(e.Shards.VictimIdle()))
	m.single("hyperkv_memory_counted_bytes", "gauge", "Memory that counts towards the limit.", float64(e.memory()))
}

func (m metricsWriter) lookups(databases []shard.DatabaseStats) {
	const name = "hyperkv_db_reads_total"
	m.family(name, "counter", "Reads by database, and by whether they found their key.")
	for i, db := range databases {
		if db.Hits+db.Misses > 0 || i == 0 {
			m.value(name, fmt.Sprintf(`db="%d",result="hit"`, i), float64(db.Hits))
			m.value(name, fmt.Sprintf(`db="%d",result="miss"`, i), float64(db.Misses))
		}
	}
}

func (m metricsWriter) errors(errors map[string]uint64) {
	prefixes := make([]string, 0, len(errors))
	for prefix := range errors {
		prefixes = append(prefixes, prefix)
	}
	sort.Strings(prefixes)
	m.family("hyperkv_error_replies_total", "counter", "Error replies by their prefix.")
	for _, prefix := range prefixes {
		m.value("hyperkv_error_replies_total", fmt.Sprintf("prefix=%q", prefix), float64(errors[prefix]))
	}
}

func (m metricsWriter) databases(databases []shard.DatabaseStats) {
	m.family("hyperkv_db_keys", "gauge", "Keys by database.")
	var bytes int64
	for i, db := range databases {
		bytes += db.Bytes
		if db.Keys > 0 || i == 0 {
			m.value("hyperkv_db_keys", fmt.Sprintf(`db="%d"`, i), float64(db.Keys))
		}
	}
	m.family("hyperkv_db_keys_expiring", "gauge", "Keys with an expiry by database.")
	for i, db := range databases {
		if db.Keys > 0 || i == 0 {
			m.value("hyperkv_db_keys_expiring", fmt.Sprintf(`db="%d"`, i), float64(db.Volatile))
		}
	}
	m.family("hyperkv_memory_used_bytes", "gauge", "Memory in use by class.")
	m.value("hyperkv_memory_used_bytes", `class="keyspace"`, float64(bytes))
}

func (m metricsWriter) shards(e *Engine) {
	m.family("hyperkv_shard_commands_total", "counter", "Commands run by shard.")
	for _, s := range e.Shards.Shards {
		m.value("hyperkv_shard_commands_total", fmt.Sprintf(`shard="%d"`, s.Index), float64(s.Calls()))
	}
	m.family("hyperkv_shard_keys", "gauge", "Keys by shard.")
	for _, s := range e.Shards.Shards {
		var stats shard.Stats
		s.Stats(&stats)
		var keys int64
		for _, db := range stats.Databases {
			keys += db.Keys
		}
		m.value("hyperkv_shard_keys", fmt.Sprintf(`shard="%d"`, s.Index), float64(keys))
	}
}

// commands writes the counters and latencies of every command that has run.
func (m metricsWriter) commands(e *Engine) {
	type row struct {
		name  string
		stats shard.CommandStats
	}
	var rows []row
	for _, c := range e.CountedCommands() {
		if st := e.clientCommandStats(c.id); st.Calls > 0 || st.Rejected > 0 || st.Failed > 0 {
			rows = append(rows, row{c.fullName, st})
		}
	}
	m.single("hyperkv_applied_writes_total", "counter", "Writes applied for a leader, a primary or another site.", float64(e.applied()+e.callsFromPrimary()))
	m.family("hyperkv_commands_total", "counter", "Commands of clients that have run.")
	for _, r := range rows {
		m.value("hyperkv_commands_total", fmt.Sprintf("cmd=%q", r.name), float64(r.stats.Calls))
	}
	m.family("hyperkv_command_errors_total", "counter", "Commands that failed or were refused.")
	for _, r := range rows {
		m.value("hyperkv_command_errors_total", fmt.Sprintf(`cmd=%q,kind="failed"`, r.name), float64(r.stats.Failed))
		m.value("hyperkv_command_errors_total", fmt.Sprintf(`cmd=%q,kind="rejected"`, r.name), float64(r.stats.Rejected))
	}
	const name = "hyperkv_command_duration_seconds"
	m.family(name, "histogram", "Time spent in a command.")
	for _, r := range rows {
		var count uint64
		for b := range r.stats.Latency {
			count += uint64(r.stats.Latency[b])
			// One bucket per octave is enough for a board.
			if b%4 == 0 && b < shard.LatencyBuckets-1 {
				m.value(name+"_bucket", fmt.Sprintf(`cmd=%q,le="%v"`, r.name, float64(shard.LatencyBucketEnd(b))/1e9), float64(count))
			}
		}
		m.value(name+"_bucket", fmt.Sprintf(`cmd=%q,le="+Inf"`, r.name), float64(count))
		m.value(name+"_sum", fmt.Sprintf("cmd=%q", r.name), float64(r.stats.Nanos)/1e9)
		m.value(name+"_count", fmt.Sprintf("cmd=%q", r.name), float64(count))
	}
}

// IntroduceMetric writes what stands before the values of a metric that is kept outside the engine, and returns its
// whole name. It is a counter if that ends with _total.
func IntroduceMetric(w io.Writer, name, help string) string {
	name, kind := "hyperkv_"+name, "gauge"
	if strings.HasSuffix(name, "_total") {
		kind = "counter"
	}
	fmt.Fprintf(w, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, kind)
	return name
}

// keeping writes how log and snapshots stand.
func (m metricsWriter) keeping(e *Engine, stats *shard.Stats) {
	state, _ := e.DurabilityState()
	shots := &state.Snapshots
	_, loading := e.Loading()
	m.flag("hyperkv_loading", "Whether a dataset is being loaded.", loading)
	m.flag("hyperkv_writes_refused", "Whether writes are refused because they cannot be kept.", e.writesRefused.Load() != nil || e.siteRefusal.Load() != nil || e.DiskIsFull())
	m.flag("hyperkv_log_enabled", "Whether writes are kept in a log.", state.Log)
	m.single("hyperkv_log_bytes", "gauge", "The size of the log.", float64(state.Bytes))
	m.single("hyperkv_log_delayed_syncs_total", "counter", "Times that writes have waited because the disk was behind.", float64(state.Delayed))
	m.flag("hyperkv_snapshot_failing", "Whether the last snapshot that was tried has failed.", shots.LastError != nil)
	last := shots.Last
	if last.IsZero() {
		last = e.started
	}
	m.single("hyperkv_snapshot_age_seconds", "gauge", "Time since the last snapshot, or since the start.", time.Since(last).Seconds())
	var interval time.Duration
	if e.SnapshotsEnabled() {
		interval = e.Params.Duration("snapshot_interval")
	}
	m.single("hyperkv_snapshot_interval_seconds", "gauge", "How often a dataset that changes gets a snapshot, 0 if not by the clock.", interval.Seconds())
	m.single("hyperkv_snapshot_missing_changes", "gauge", "Changes that the last snapshot does not have.", float64(stats.Dirty-min(shots.Dirty, stats.Dirty)))
}

// replication writes how the server stands with its primary and its replicas.
func (m metricsWriter) replication(e *Engine) {
	s := e.ReplicationState()
	m.family("hyperkv_primary_link_up", "gauge", "Whether a replica follows its primary. Only replicas have it.")
	if s.Replica {
		m.value("hyperkv_primary_link_up", "", oneIf(s.Link == "connected"))
	}
	m.family("hyperkv_replica_diverged", "gauge", "Whether a replica lacks writes of its primary that it could not apply. Only replicas have it.")
	if s.Replica {
		m.value("hyperkv_replica_diverged", "", oneIf(s.FailedWrites > 0))
	}
	m.single("hyperkv_replica_failed_writes_total", "counter", "Writes of a primary that could not be applied.", float64(s.LeftOut))
	var silent time.Duration
	var behind int64
	for _, r := range s.Replicas {
		if r.State == "online" {
			silent, behind = max(silent, r.Lag), max(behind, s.Position-r.Position)
		}
	}
	m.single("hyperkv_replicas", "gauge", "Replicas that are connected.", float64(len(s.Replicas)))
	m.single("hyperkv_replica_silent_seconds", "gauge", "The longest time since a replica has said how far it is.", silent.Seconds())
	m.single("hyperkv_replica_lag_bytes", "gauge", "The most of the stream that a replica has not confirmed.", float64(behind))
	m.single("hyperkv_replica_full_syncs_total", "counter", "Snapshots that replicas have needed.", float64(s.FullSyncs))
}

// certificates writes when those in force expire.
func (m metricsWriter) certificates(e *Engine) {
	const name = "hyperkv_certificate_expiry_timestamp_seconds"
	m.family(name, "gauge", "When a certificate of TLS expires.")
	write := func(kind string, c Certificate) {
		if c.Serial != "" {
			m.value(name, fmt.Sprintf("kind=%q", kind), float64(c.Expires.Unix()))
		}
	}
	all := e.Certificates()
	write("server", all.Server)
	write("client", all.Client)
	write("ca", all.CA)
}

func (m metricsWriter) flag(name, help string, yes bool) { m.single(name, "gauge", help, oneIf(yes)) }

func oneIf(yes bool) float64 {
	if yes {
		return 1
	}
	return 0
}
