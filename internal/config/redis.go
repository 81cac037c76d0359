package config

import (
	"errors"
	"math"
	"net/netip"
	"time"

	"hyperkv/internal/tlsconfig"
)

// redisKeys are Redis' parameters, and the ones Valkey added, that nothing in
// HyperKV reads (yet). Defaults, bounds and errors are Redis'.
func redisKeys() []Key {
	// A row is made by naming its syntax; the functions after it set what is
	// unusual about it.
	type option func(*Key)
	var (
		immutable   option = func(k *Key) { k.Immutable = true }
		protected   option = func(k *Key) { k.Protected = true }
		hidden      option = func(k *Key) { k.Hidden = true }
		sensitive   option = func(k *Key) { k.Sensitive = true }
		secret      option = func(k *Key) { k.Secret, k.Sensitive = true, true }
		denyLoading option = func(k *Key) { k.DenyLoading = true }
		reload      option = func(k *Key) { k.Reload = true }
		types       option = func(k *Key) { k.Section = secTypes }
		acts        option = func(k *Key) { k.Effect = Acts }
		observe     option = func(k *Key) { k.Section = secObserve }
		tls         option = func(k *Key) { k.Section = secTLS }
		eviction    option = func(k *Key) { k.Section = secExpiry }
		replication option = func(k *Key) { k.Section = secCluster }
	)
	missing := func(sentence string) option {
		return func(k *Key) { k.Effect, k.Missing = Unavailable, sentence }
	}
	needless := func(why string) option {
		return func(k *Key) { k.Missing = why }
	}
	var rows []Key
	add := func(names, preset string, s syntax, meaning string, options ...option) {
		k := Key{Redis: names, Default: preset, syntax: s, Meaning: meaning, Section: secRedis, Effect: Stored}
		k.Name = snake(k.Param())
		for _, o := range options {
			o(&k)
		}
		rows = append(rows, k)
	}
	flag := func(names, preset, meaning string, options ...option) {
		add(names, preset, yesNo{}, meaning, options...)
	}
	word := func(names, preset, meaning string, options ...option) {
		add(names, preset, text{}, meaning, options...)
	}
	num := func(names, preset string, low, high int64, meaning string, options ...option) {
		add(names, preset, integer{min: low, max: high}, meaning, options...)
	}
	// span is a number of units in Redis; elsewhere it may have one of its own.
	span := func(names, preset string, unit time.Duration, low, high int64, meaning string, options ...option) {
		add(names, preset, duration{unit: unit, grain: unit, min: low, max: high}, meaning, options...)
	}
	percent := func(names, preset string, low, high int64, meaning string, options ...option) {
		add(names, preset, integer{min: low, max: high, percent: true}, meaning, options...)
	}
	mem := func(names, preset string, low, high int64, meaning string, options ...option) {
		add(names, preset, size{min: low, max: high}, meaning, options...)
	}
	oneOf := func(names, preset string, words []string, meaning string, options ...option) {
		add(names, preset, choice{words: words}, meaning, options...)
	}
	checked := func(names, preset string, check func(string) error, meaning string, options ...option) {
		add(names, preset, text{check: check}, meaning, options...)
	}
	const (
		maxInt  = math.MaxInt32
		minInt  = math.MinInt32
		maxUint = math.MaxUint32
		max64   = math.MaxInt64
	)

	// Encodings.
	num("hash-max-listpack-entries hash-max-ziplist-entries", "512", 0, max64, "Maximum fields of a compactly encoded hash.", types, acts)
	mem("hash-max-listpack-value hash-max-ziplist-value", "64", 0, max64, "Longest field or value of a compactly encoded hash.", types, acts)
	num("list-max-listpack-size list-max-ziplist-size", "-2", minInt, maxInt, "Maximum elements of a compactly encoded list. -1 to -5 mean 4, 8, 16, 32 and 64 KiB.", types, acts)
	num("list-compress-depth", "0", 0, maxInt, "Nodes at each end of a list that stay uncompressed. 0 compresses none.", types)
	num("set-max-intset-entries", "512", 0, max64, "Maximum members of a compactly encoded set of integers.", types, acts)
	num("set-max-listpack-entries", "128", 0, max64, "Maximum members of a compactly encoded set.", types, acts)
	add("set-max-listpack-value", "64", size{min: 0, max: max64, whole: true}, "Longest member of a compactly encoded set.", types, acts)
	num("zset-max-listpack-entries zset-max-ziplist-entries", "128", 0, max64, "Maximum members of a compactly encoded sorted set.", types, acts)
	mem("zset-max-listpack-value zset-max-ziplist-value", "64", 0, max64, "Longest member of a compactly encoded sorted set.", types, acts)
	num("stream-node-max-entries", "100", 0, max64, "Maximum entries per stream node.", types, acts)
	mem("stream-node-max-bytes", "4096", 0, max64, "Maximum bytes per stream node.", types, acts)
	span("stream-idmp-duration", "100", time.Second, 1, maxInt, "How long a stream remembers the idempotent IDs of XADD, unless XCFGSET sets another time. Above 86400 seconds counts as 86400.", types, acts)
	num("stream-idmp-maxsize", "100", 1, maxInt, "Idempotent IDs that a stream remembers per producer, unless XCFGSET sets another number. Above 10000 counts as 10000.", types, acts)
	mem("hll-sparse-max-bytes", "3000", 0, max64, "Maximum size of a sparse HyperLogLog.", types, acts)

	// Filters.
	checked("bf-error-rate", "0.01", checkErrorRate, "Error rate of a Bloom filter whose command names none. Above 0.25 counts as 0.25.", types, acts)
	num("bf-initial-size", "100", 1, 1<<30, "Capacity of a Bloom filter whose command names none.", types, acts)
	num("bf-expansion-factor", "2", 0, 1<<15, "Factor by which each layer of a Bloom filter is larger than the last, unless its command names one. With 0 the filter does not grow.", types, acts)
	num("cf-initial-size", "1024", 4, 1<<30, "Capacity of a cuckoo filter whose command names none. At least twice cf_bucket_size.", types, acts)
	num("cf-bucket-size", "2", 1, 255, "Items per bucket of a cuckoo filter whose command names no number.", types, acts)
	num("cf-max-iterations", "20", 1, 65535, "Items that a cuckoo filter moves for a new one before it grows, unless its command names a number.", types, acts)
	num("cf-expansion-factor", "1", 0, 1<<15, "Factor by which each layer of a cuckoo filter is larger than the last, unless its command names one. With 0 the filter does not grow.", types, acts)
	num("cf-max-expansions", "32", 1, 1<<16, "Number of layers at which a cuckoo filter refuses new items.", types, acts)

	// Memory and time.
	add("hz", "10", integer{max: maxInt, clampMin: 1, clampMax: 500}, "Background tasks per second in Redis. Reported by INFO.")
	flag("dynamic-hz", "yes", "Adapt hz to the number of clients.")
	num("active-expire-effort", "1", 1, 10, "Effort of Redis' expiry cycle; HyperKV's expiry is exact.")
	num("maxmemory-samples", "5", 1, maxInt, "Eviction accuracy. Each eviction samples twice this many keys, or four times under LFU. Capped at 64.", eviction, acts)
	num("maxmemory-eviction-tenacity", "10", 0, 100, "How long a write spends evicting after max_memory is lowered, before background eviction takes over. 10 is 0.5 ms; 100 is unlimited.", eviction, acts)
	add("maxmemory-clients", "0", size{min: -100, max: max64, share: true}, "Memory limit for all client buffers together. Above it, the largest clients are disconnected. 0 is unlimited.", eviction, acts)
	num("lfu-log-factor", "10", 0, maxInt, "How slowly the counter of OBJECT FREQ grows.", eviction, acts)
	span("lfu-decay-time", "1", time.Minute, 0, maxInt, "Minutes after which LFU halves every key's access count. With 0, counts decay only during eviction.", eviction, acts)
	flag("activerehashing", "yes", "Grow Redis' hash tables in the background.")
	flag("activedefrag", "no", "Defragment memory in the background.",
		missing("Active defragmentation cannot be enabled: it requires a Redis server compiled with a modified Jemalloc like the one shipped by default with the Redis source distribution"))
	percent("active-defrag-cycle-min", "1", 1, 99, "Least share of CPU for defragmentation.")
	percent("active-defrag-cycle-max", "25", 1, 99, "Largest share of CPU for defragmentation.")
	percent("active-defrag-threshold-lower", "10", 0, 1000, "Fragmentation that starts defragmentation.")
	percent("active-defrag-threshold-upper", "100", 0, 1000, "Fragmentation that gets the largest effort.")
	mem("active-defrag-ignore-bytes", "104857600", 1, max64, "Fragmentation below which nothing is done.")
	num("active-defrag-max-scan-fields", "1000", 1, max64, "Size from which a key is defragmented in steps.")
	flag("jemalloc-bg-thread", "yes", "Let jemalloc purge in the background.")
	num("tracking-table-max-keys", "1000000", 0, max64, "Maximum keys tracked for client-side caching (CLIENT TRACKING). Each further key invalidates a tracked one. 0 is unlimited.", acts)
	num("io-threads", "1", 1, 256, "I/O threads of Redis; see worker_threads.", immutable)
	flag("io-threads-do-reads", "no", "Use I/O threads for reading too.", immutable, hidden)
	num("events-per-io-thread", "2", 0, maxInt, "Events for each I/O thread of Valkey.")
	num("prefetch-batch-max-size", "16", 0, 128, "Keys that Valkey prefetches together.")
	num("max-new-connections-per-cycle", "10", 1, 1000, "Connections accepted per event loop cycle.")
	num("max-new-tls-connections-per-cycle", "1", 1, 1000, "TLS connections accepted per event loop cycle.")
	flag("disable-thp", "no", "Keep the data out of transparent huge pages. Makes random reads slower.", immutable, acts)

	// Process.
	oneOf("supervised", "no", []string{"upstart", "systemd", "auto", "no"}, "Supervisor to notify. HyperKV detects systemd automatically.", immutable)
	flag("always-show-logo", "no", "Show a logo at startup.", immutable)
	flag("set-proc-title", "yes", "Change the title of the process.", immutable)
	checked("proc-title-template", "{title} {listen-addr} {server-mode}", titleTemplate, "Template of the process title.")
	flag("syslog-enabled", "no", "Log to syslog.", immutable, missing("logging to syslog is not available in this version"))
	word("syslog-ident", "redis", "Name in syslog.", immutable)
	oneOf("syslog-facility", "local0", []string{"user", "local0", "local1", "local2", "local3", "local4", "local5", "local6", "local7"}, "Facility of syslog.", immutable)
	flag("hide-user-data-from-log", "no", "Keep keys and values out of the server log. HyperKV never logs them.")
	oneOf("log-timestamp-format", "legacy", []string{"legacy", "iso8601", "milliseconds"}, "Timestamp format of Valkey's server log.")
	flag("crash-log-enabled", "yes", "Report crashes in the server log.")
	flag("crash-memcheck-enabled", "yes", "Test the memory after a crash.")
	flag("use-exit-on-panic", "no", "Exit instead of aborting.", hidden)
	word("ignore-warnings", "", "Startup warnings to suppress.")
	word("locale-collate", "", "Locale for sorting text.")
	shutdown := choices{words: []string{"save", "nosave", "now", "force", "safe", "failover"}, valkeyOnly: 2, none: "default", check: func(chosen []string) error {
		if len(chosen) > 1 && chosen[0] == "save" && chosen[1] == "nosave" {
			return errors.New("shutdown options SAVE and NOSAVE can't be used simultaneously")
		}
		return nil
	}}
	add("shutdown-on-sigint", "default", shutdown, "Options of SHUTDOWN that apply to SIGINT.", acts)
	add("shutdown-on-sigterm", "default", shutdown, "Options of SHUTDOWN that apply to SIGTERM.", acts)
	add("oom-score-adj", "no", choice{words: []string{"no", "yes", "relative", "absolute"}, same: map[string]string{"relative": "yes"}}, "Set the kernel's out-of-memory score.")
	add("oom-score-adj-values", "0 200 800", oomScores{}, "Scores of a primary, a replica and a child process.")
	for _, thread := range []string{"server", "bio", "aof-rewrite", "bgsave"} {
		name := thread + "-cpulist"
		word(name+" "+snake(name), "", "CPUs for Redis' "+thread+" threads or processes.", immutable)
	}
	word("unixsocketgroup", "", "Group of the Unix socket.", immutable)
	add("bind-source-addr", "", address{}, "Source address of connections to the primary, other nodes and other sites.", acts)
	num("socket-mark-id", "0", 0, maxUint, "Mark on sockets, for packet filters.", immutable)
	span("watchdog-period", "0", time.Millisecond, 0, maxInt, "Interval of Redis' software watchdog.", hidden)
	flag("extended-redis-compatibility", "no", "Make Valkey name itself Redis.")
	word("availability-zone", "", "Zone that HELLO, INFO, CLUSTER SLOTS and CLUSTER SHARDS report, so that clients can read from a nearby server. Copies of shards are placed by node_zone.", replication, acts)
	flag("enable-debug-assert", "no", "Assertions for Redis' own tests.", hidden, immutable)
	word("debug-context", "", "Note for crash reports.", hidden)
	flag("lua-enable-deprecated-api lua-enable-insecure-api", "no", "Give scripts getfenv, setfenv and newproxy.", hidden, immutable, needless("scripts always have getfenv, setfenv and newproxy"))

	// What Redis 8 and Valkey 9 have added, so that their configuration files are taken.
	noArrays := needless("this version has no arrays")
	noSlotMigration := needless("the cluster moves shards between nodes by itself, through Raft")
	noMultipath := needless("connections use plain TCP, to which Multipath TCP peers fall back")
	noRDMA := needless("this version has no RDMA transport")
	noIOThreads := needless("event loops do their own I/O; see event_loops")
	num("array-slice-size", "4096", 256, 65536, "Elements of one slice of Redis' arrays.", noArrays)
	num("array-sparse-kmax", "10", 0, 256, "Elements up to which a slice of Redis' arrays is sparse.", noArrays)
	num("array-sparse-kmin", "5", 0, 256, "Elements from which a dense slice of Redis' arrays stays dense.", noArrays)
	flag("vset-force-single-threaded-execution", "no", "Keep Redis' vector sets on one thread.", needless("this version has no vector sets"))
	flag("key-memory-histograms", "no", "Add histograms of the memory of collections to INFO keysizes.", observe, acts)
	num("lookahead", "16", 1, maxInt, "Commands that Redis parses ahead.", needless("pipelines are parsed in batches, whose size needs no tuning"))
	num("slowlog-entry-max-argc", "32", 2, maxInt, "Arguments that an entry of SLOWLOG or COMMANDLOG keeps.", observe, acts)
	mem("slowlog-entry-max-string-len", "128", 1, max64, "Bytes of an argument that an entry of SLOWLOG or COMMANDLOG keeps.", observe, acts)
	mem("aof-load-corrupt-tail-max-size", "0", 0, max64, "Size below which a corrupt end of a Redis AOF is left out, by `load_redis_files` and by `hyperkv import` when given this file. For HyperKV's own AOF, see `hyperkv check --repair`.", acts)
	mem("replica-full-sync-buffer-limit", "0", 0, max64, "Bytes of the stream that a replica of Redis buffers while it loads.", needless("a replica buffers nothing during a full sync; its primary does, within client_output_buffer_limit"))
	percent("cluster-compatibility-sample-ratio", "0", 0, 100, "Share of commands that Redis checks for cluster compatibility.", needless("commands are not sampled, and INFO has no cluster_incompatible_ops"))
	mem("cluster-slot-migration-handoff-max-lag-bytes", "1048576", 0, max64, "Lag below which Redis ends a slot migration.", noSlotMigration)
	span("cluster-slot-migration-write-pause-timeout", "10000", time.Millisecond, 0, max64, "Milliseconds for which a slot migration of Redis may pause writes.", noSlotMigration)
	num("cluster-slot-migration-log-max-len", "1000", 0, max64, "Slot migrations that Valkey remembers.", noSlotMigration)
	mem("slot-migration-max-failover-repl-bytes", "0", -1, max64, "Lag below which Valkey ends a slot migration.", noSlotMigration)
	num("cluster-slot-migration-max-archived-tasks", "32", 1, maxInt, "Slot migrations that Redis remembers.", hidden, noSlotMigration)
	span("cluster-slot-migration-sync-buffer-drain-timeout", "60000", time.Millisecond, 0, max64, "Milliseconds in which a slot migration of Redis must catch up.", hidden, noSlotMigration)
	percent("cluster-message-gossip-perc", "10", 1, 100, "Share of nodes that a gossip message of Valkey names.", hidden, needless("nodes share their state through Raft"))
	span("cluster-manual-failover-timeout", "5000", time.Millisecond, 1, maxInt, "Milliseconds that a manual failover of Valkey may take.", needless("CLUSTER FAILOVER transfers Raft leadership; see cluster_election_timeout"))
	num("cluster-databases", "1", 1, maxInt, "Databases of a Valkey cluster.", immutable, needless("the setting databases applies to a cluster too"))
	oneOf("cluster-config-save-behavior", "sync", []string{"sync", "best-effort"}, "How Valkey writes the file of the cluster's state.", needless("the cluster's state is in the Raft log"))
	num("cluster-announce-client-port", "0", 0, 65535, "Port announced to clients only, as behind a load balancer. Other nodes keep using port or cluster_announce_port.", replication, acts)
	num("cluster-announce-client-tls-port", "0", 0, 65535, "Like cluster_announce_client_port, for tls_port.", replication, acts)
	num("commandlog-request-larger-than", "1048576", -1, max64, "Minimum bytes of requests recorded in COMMANDLOG. -1 records none.", observe, acts)
	num("commandlog-reply-larger-than", "1048576", -1, max64, "Minimum bytes of replies recorded in COMMANDLOG. -1 records none.", observe, acts)
	num("commandlog-large-request-max-len", "128", 0, max64, "Maximum large requests in COMMANDLOG.", observe, acts)
	num("commandlog-large-reply-max-len", "128", 0, max64, "Maximum large replies in COMMANDLOG.", observe, acts)
	span("active-defrag-cycle-us", "500", time.Microsecond, 0, 100_000, "Microseconds of one step of Valkey's defragmentation.", needless("there is no active defragmentation"))
	oneOf("rdb-version-check", "relaxed", []string{"strict", "relaxed"}, "With `strict`, a replica refuses a snapshot whose RDB version is newer than any that it knows. With `relaxed` it loads the snapshot if it knows all types in it.", acts, replication)
	word("hash-seed", "", "Seed of Valkey's hash tables.", immutable, needless("a SCAN cursor is valid on every server with the same number of shards"))
	flag("import-mode", "no", "Neither expire nor evict keys while a tool replays the writes of another server here; see CLIENT IMPORT-SOURCE.", eviction, acts)
	flag("mptcp", "no", "Accept Multipath TCP.", immutable, noMultipath)
	flag("repl-mptcp", "no", "Use Multipath TCP for the link to the primary.", immutable, noMultipath)
	num("rdma-port", "0", 0, 65535, "Port of Valkey's RDMA listener.", missing("listening for RDMA clients is not available in this version"))
	add("rdma-bind", "", addresses{}, "Addresses of Valkey's RDMA listener.", noRDMA)
	mem("rdma-rx-size", "1048576", 0, maxInt, "Receive buffer of an RDMA connection.", immutable, noRDMA)
	num("rdma-completion-vector", "-1", -1, maxInt, "Completion vector of RDMA connections.", immutable, noRDMA)
	flag("lazyexpire-nested-arbitrary-keys", "yes", "Let SCAN and RANDOMKEY in a transaction delete expired keys.", hidden, needless("keys are deleted when they expire"))
	flag("repl-rdb-channel", "yes", "Redis' full sync over two connections.", hidden, needless("a full sync uses one connection"))
	flag("io-threads-always-active", "no", "Keep Valkey's idle I/O threads running.", hidden, noIOThreads)
	num("min-io-threads-avoid-copy-reply", "7", 0, maxInt, "I/O threads from which Valkey sends strings without a copy.", hidden, noIOThreads)
	mem("min-string-size-avoid-copy-reply-threaded", "65536", 0, maxInt, "Size from which Valkey's I/O threads send a string without a copy.", hidden, noIOThreads)
	mem("min-string-size-avoid-copy-reply", "16384", 0, maxInt, "Size from which Valkey sends a string without a copy.", hidden, needless("it tunes Valkey's reply buffers"))

	// Snapshots and the log.
	checked("dbfilename", "dump.rdb", baseName("dbfilename", "filename"), "Name of Redis' RDB file, for `load_redis_files`.", protected, acts)
	flag("rdbchecksum", "yes", "End snapshots with a checksum.", immutable)
	flag("rdb-save-incremental-fsync", "yes", "Sync snapshots while writing.")
	flag("rdb-del-sync-files", "no", "Delete snapshot files used for replication.")
	num("rdb-key-save-delay", "0", minInt, maxInt, "Pause after each saved key, for Redis' own tests.", hidden)
	num("key-load-delay", "0", minInt, maxInt, "Pause after each loaded key, for Redis' own tests.", hidden)
	add("loading-process-events-interval-bytes", "2097152", size{min: 1024, max: maxInt, whole: true}, "Bytes loaded before clients are served again.", hidden)
	oneOf("sanitize-dump-payload", "no", []string{"no", "yes", "clients"}, "Check payloads of RESTORE thoroughly.")
	checked("appendfilename", "appendonly.aof", baseName("appendfilename", "filename"), "Name of Redis' AOF files, for `load_redis_files`.", immutable, acts)
	checked("appenddirname", "appendonlydir", baseName("appenddirname", "dirname"), "Directory of Redis' AOF files, for `load_redis_files`.", immutable, acts)
	flag("aof-use-rdb-preamble", "yes", "Start the AOF with a snapshot.")
	flag("aof-load-truncated", "yes", "Let `load_redis_files` load a Redis AOF that ends in the middle of a command.", acts)
	flag("aof-timestamp-enabled", "no", "Write timestamps into the AOF.")
	flag("aof-rewrite-incremental-fsync", "yes", "Fsync the AOF incrementally during a rewrite.")
	flag("aof-disable-auto-gc", "no", "Keep old AOF files.", hidden)
	flag("no-appendfsync-on-rewrite", "no", "Do not fsync the AOF during a rewrite.")

	// Replication.
	add("masterauth primaryauth", "", text{binary: true}, "Password for the primary.", secret, acts, replication)
	word("masteruser primaryuser", "", "User name for the primary.", sensitive, acts, replication)
	flag("replica-serve-stale-data slave-serve-stale-data", "yes", "Answer clients while the link to the primary is down.", acts, replication)
	flag("replica-read-only slave-read-only", "yes", "Refuse writes on a replica.", acts, replication)
	flag("replica-lazy-flush slave-lazy-flush", "no", "Free the old dataset of a replica in the background.", replication)
	flag("replica-ignore-maxmemory slave-ignore-maxmemory", "yes", "Leave eviction to the primary.", replication, acts)
	flag("replica-ignore-disk-write-errors", "no", "Keep a replica running after disk write errors.", replication)
	flag("replica-announced", "yes", "List this replica for Sentinel.", acts, replication)
	add("replica-announce-ip slave-announce-ip", "", address{}, "Address that a replica announces to its primary.", acts, replication)
	num("replica-announce-port slave-announce-port", "0", 0, 65535, "Port that a replica announces to its primary.", acts, replication)
	num("replica-priority slave-priority", "100", 0, maxInt, "Priority of this replica in a Sentinel failover: the lowest wins, and 0 is never promoted.", acts, replication)
	num("min-replicas-to-write min-slaves-to-write", "0", 0, maxInt, "Refuse writes while fewer replicas are connected. In a cluster, this counts the shard's followers.", acts, replication)
	span("min-replicas-max-lag min-slaves-max-lag", "10", time.Second, 0, maxInt, "Maximum lag of a replica that counts for min-replicas-to-write. 0 disables that check.", acts, replication)
	span("repl-ping-replica-period repl-ping-slave-period", "10", time.Second, 1, maxInt, "Seconds between pings to replicas.", acts, replication)
	span("repl-timeout", "60", time.Second, 1, maxInt, "Seconds of silence after which a replication link is closed.", acts, replication)
	add("repl-backlog-size", "1048576", size{min: 1, max: max64, clampMin: 16 << 10}, "Size of the replication backlog, for partial resynchronization.", acts, replication)
	span("repl-backlog-ttl", "3600", time.Second, 0, max64, "Seconds without replicas after which the backlog is freed.", acts, replication)
	flag("repl-disable-tcp-nodelay", "no", "Send to replicas in larger packets.", replication)
	flag("repl-diskless-sync", "yes", "Send snapshots to replicas without a file.", acts, replication)
	span("repl-diskless-sync-delay", "5", time.Second, 0, maxInt, "Seconds to wait for more replicas before a snapshot is sent.", acts, replication)
	num("repl-diskless-sync-max-replicas", "0", 0, maxInt, "End repl-diskless-sync-delay early once this many replicas are waiting. 0 disables this.", acts, replication)
	oneOf("repl-diskless-load", "disabled", []string{"disabled", "on-empty-db", "swapdb", "flushdb", "flush-before-load"}, "Load snapshots without a file.", denyLoading, replication)
	flag("dual-channel-replication-enabled", "no", "Valkey's replication over two connections.", replication)
	oneOf("propagation-error-behavior", "ignore", []string{"ignore", "panic", "panic-on-replicas"}, "What a read-only replica does when a replicated write fails: with `ignore` it continues and reports that it has diverged; otherwise it exits.", acts, replication)

	// Cluster.
	checked("cluster-config-file", "nodes.conf", notEmpty("cluster-config-file"), "File of the cluster's state.", immutable)
	span("cluster-node-timeout", "15000", time.Millisecond, 0, max64, "Milliseconds after which a silent node has failed.")
	span("cluster-ping-interval", "0", time.Millisecond, 0, max64, "Milliseconds between pings on the bus.", hidden)
	num("cluster-migration-barrier", "1", 0, maxInt, "Minimum replicas that a primary keeps.")
	num("cluster-replica-validity-factor cluster-slave-validity-factor", "10", 0, maxInt, "Maximum data age of a replica that may fail over.")
	flag("cluster-replica-no-failover cluster-slave-no-failover", "no", "Never fail over automatically.")
	flag("cluster-require-full-coverage", "yes", "Report the cluster as down while any shard has no leader: in cluster_state, /readyz, and keyspace-wide reads. Keys of other shards are served either way.", acts, replication)
	flag("cluster-allow-reads-when-down", "no", "Answer reads while the cluster is down.")
	flag("cluster-allow-pubsubshard-when-down", "yes", "Serve shard channels while the cluster is down.")
	flag("cluster-allow-replica-migration", "yes", "Let replicas move to primaries without one.")
	add("cluster-slot-stats-enabled", "no", slotMetrics{}, "Metrics that CLUSTER SLOT-STATS reports beside the number of keys. yes means all.", observe, acts)
	mem("cluster-link-sendbuf-limit", "0", 0, max64, "Send buffer limit per node.")
	span("cluster-blacklist-ttl", "60", time.Second, 0, max64, "Seconds for which a forgotten node cannot rejoin.")
	oneOf("cluster-preferred-endpoint-type", "ip", []string{"ip", "hostname", "unknown-endpoint"}, "Type of node address announced to clients.", replication, acts)
	add("cluster-announce-ip", "", address{}, "Address announced to clients and other nodes. A change needs a restart.", replication, acts)
	checked("cluster-announce-client-ipv4", "", ipVersion("IPv4", netip.Addr.Is4), "Address announced only to clients that connect over IPv4.", replication, acts)
	checked("cluster-announce-client-ipv6", "", ipVersion("IPv6", netip.Addr.Is6), "Address announced only to clients that connect over IPv6.", replication, acts)
	checked("cluster-announce-hostname", "", hostname, "Host name announced to clients. A change needs a restart.", replication, acts)
	checked("cluster-announce-human-nodename", "", nodeName, "Name of the node in logs.")
	num("cluster-announce-port", "0", 0, 65535, "Client port announced to clients and other nodes. A change needs a restart.", replication, acts)
	num("cluster-announce-tls-port", "0", 0, 65535, "Like cluster_announce_port, for tls_port.", replication, acts)
	num("cluster-announce-bus-port", "0", 0, 65535, "Like cluster_announce_port, for cluster_port.", replication, acts)

	// TLS.
	flag("tls-cluster", "no", "Use TLS for MIGRATE, as in Redis, and between cluster nodes. In a cluster, a change needs a restart.", tls, acts)
	flag("tls-replication", "no", "Use TLS for the link to the primary.", tls, acts)
	oneOf("tls-auth-clients", "yes", []string{"no", "yes", "optional"}, "Whether clients must present a certificate signed by tls_ca. `optional` also accepts clients without one.", tls, acts)
	add("tls-auth-clients-user", "off", choice{words: []string{"CN", "URI", "off"}, same: map[string]string{"cn": "CN", "uri": "URI"}}, "Client certificate field that names the ACL user: CN, or URI (there may be several). That user needs no AUTH.", tls, acts)
	word("tls-key-file-pass", "", "Password of tls_key.", tls, secret, acts)
	add("tls-client-cert-file", "", filePath{}, "Client certificate for connections to other servers, PEM. Defaults to tls_cert.", tls, reload, acts)
	add("tls-client-key-file", "", filePath{}, "Private key of tls_client_cert_file, PEM.", tls, reload, acts)
	word("tls-client-key-file-pass", "", "Password of tls_client_key_file.", tls, secret, acts)
	add("tls-ca-cert-dir", "", filePath{}, "Directory of additional CA certificates, one PEM file each.", tls, reload, acts)
	checked("tls-protocols", "", inWords(tlsconfig.CheckProtocols), "Enabled TLS versions: a contiguous range of TLSv1, TLSv1.1, TLSv1.2 and TLSv1.3. Empty is TLSv1.2 TLSv1.3.", tls, acts)
	checked("tls-ciphers", "", inWords(tlsconfig.CheckCiphers), "Ciphers up to TLS 1.2, in OpenSSL syntax. Insecure ciphers must be named in full.", tls, acts)
	word("tls-ciphersuites", "", "Ciphers of TLS 1.3.", tls, needless("all three ciphers of TLS 1.3 are offered, and none of them is weak"))
	flag("tls-prefer-server-ciphers", "no", "Let the server choose the cipher.", tls, needless("the server always chooses"))
	flag("tls-session-caching", "yes", "Allow TLS session resumption, which shortens the handshake.", tls, acts)
	num("tls-session-cache-size", "20480", 0, maxInt, "Number of cached TLS sessions.", tls, needless("the clients keep the sessions"))
	span("tls-session-cache-timeout", "300", time.Second, 0, maxInt, "Seconds for which a TLS session can be resumed. 0 leaves that to the client.", tls, acts)
	add("tls-dh-params-file", "", filePath{}, "Diffie-Hellman parameters.", tls, reload, needless("no cipher that is offered needs them"))
	span("tls-auto-reload-interval", "0", time.Second, 0, maxInt, "How often Valkey reloads certificates.", tls, needless("new files are taken within seconds"))
	return rows
}
