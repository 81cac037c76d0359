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
	num("hash-max-listpack-entries hash-max-ziplist-entries", "512", 0, max64, "Fields up to which a hash is kept packed.", types, acts)
	mem("hash-max-listpack-value hash-max-ziplist-value", "64", 0, max64, "Longest field or value of a packed hash.", types, acts)
	num("list-max-listpack-size list-max-ziplist-size", "-2", minInt, maxInt, "Elements up to which a list is kept packed. A negative number is a size: -1 to -5 are 4, 8, 16, 32 and 64 KiB.", types, acts)
	num("list-compress-depth", "0", 0, maxInt, "Nodes at each end of a list that stay uncompressed. 0 compresses none.", types)
	num("set-max-intset-entries", "512", 0, max64, "Members up to which a set of integers is kept packed.", types, acts)
	num("set-max-listpack-entries", "128", 0, max64, "Members up to which a set is kept packed.", types, acts)
	add("set-max-listpack-value", "64", size{min: 0, max: max64, whole: true}, "Longest member of a packed set.", types, acts)
	num("zset-max-listpack-entries zset-max-ziplist-entries", "128", 0, max64, "Members up to which a sorted set is kept packed.", types, acts)
	mem("zset-max-listpack-value zset-max-ziplist-value", "64", 0, max64, "Longest member of a packed sorted set.", types, acts)
	num("stream-node-max-entries", "100", 0, max64, "Entries of one node of a stream.", types, acts)
	mem("stream-node-max-bytes", "4096", 0, max64, "Bytes of one node of a stream.", types, acts)
	mem("hll-sparse-max-bytes", "3000", 0, max64, "Size up to which a HyperLogLog is kept sparse.", types, acts)

	// Memory and time.
	add("hz", "10", integer{max: maxInt, clampMin: 1, clampMax: 500}, "Background tasks per second in Redis. Reported by INFO.")
	flag("dynamic-hz", "yes", "Adapt hz to the number of clients.")
	num("active-expire-effort", "1", 1, 10, "Effort of Redis' expiry cycle; HyperKV's expiry is exact.")
	num("maxmemory-samples", "5", 1, maxInt, "How exactly eviction chooses: it looks at twice as many keys for each victim, LFU at four times as many. More than 64 count as 64.", eviction, acts)
	num("maxmemory-eviction-tenacity", "10", 0, 100, "How long a write evicts after max_memory was lowered, before it leaves the rest to the background: 10 is 0.5 ms, 100 until it is done.", eviction, acts)
	add("maxmemory-clients", "0", size{min: -100, max: max64, share: true}, "Memory for the buffers of all clients. Beyond it, those that hold most are disconnected. 0 is no limit.", eviction, acts)
	num("lfu-log-factor", "10", 0, maxInt, "How slowly the counter of OBJECT FREQ grows.", eviction, acts)
	span("lfu-decay-time", "1", time.Minute, 0, maxInt, "Minutes after which LFU halves the uses of every key. With 0 they only fade while keys are evicted.", eviction, acts)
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
	num("tracking-table-max-keys", "1000000", 0, max64, "Keys for which the server remembers who has read them (CLIENT TRACKING). For each one more, clients are told that another one has changed. 0 is no limit.", acts)
	num("io-threads", "1", 1, 128, "I/O threads of Redis; see worker_threads.", immutable)
	flag("io-threads-do-reads", "no", "Use I/O threads for reading too.", immutable, hidden)
	num("events-per-io-thread", "2", 0, maxInt, "Events for each I/O thread of Valkey.")
	num("prefetch-batch-max-size", "16", 0, 128, "Keys that Valkey prefetches together.")
	num("max-new-connections-per-cycle", "10", 1, 1000, "Connections accepted in one turn.")
	num("max-new-tls-connections-per-cycle", "1", 1, 1000, "TLS connections accepted in one turn.")
	flag("disable-thp", "no", "Keep the data out of transparent huge pages. Makes random reads slower.", immutable, acts)

	// Process.
	oneOf("supervised", "no", []string{"upstart", "systemd", "auto", "no"}, "Supervisor to talk to. HyperKV finds systemd by itself.", immutable)
	flag("always-show-logo", "no", "Draw a logo at the start.", immutable)
	flag("set-proc-title", "yes", "Change the title of the process.", immutable)
	checked("proc-title-template", "{title} {listen-addr} {server-mode}", titleTemplate, "What the title of the process says.")
	flag("syslog-enabled", "no", "Log to syslog.", immutable, missing("logging to syslog is not available in this version"))
	word("syslog-ident", "redis", "Name in syslog.", immutable)
	oneOf("syslog-facility", "local0", []string{"user", "local0", "local1", "local2", "local3", "local4", "local5", "local6", "local7"}, "Facility of syslog.", immutable)
	flag("hide-user-data-from-log", "no", "Keep keys and values out of the log. HyperKV never logs them.")
	oneOf("log-timestamp-format", "legacy", []string{"legacy", "iso8601", "milliseconds"}, "Form of Valkey's timestamps in the log.")
	flag("crash-log-enabled", "yes", "Report crashes in the log.")
	flag("crash-memcheck-enabled", "yes", "Test the memory after a crash.")
	flag("use-exit-on-panic", "no", "Exit instead of aborting.", hidden)
	word("ignore-warnings", "", "Start-up warnings to leave out.")
	word("locale-collate", "", "Locale for sorting text.")
	shutdown := choices{words: []string{"save", "nosave", "now", "force"}, none: "default", check: func(chosen []string) error {
		if len(chosen) > 1 && chosen[0] == "save" && chosen[1] == "nosave" {
			return errors.New("shutdown options SAVE and NOSAVE can't be used simultaneously")
		}
		return nil
	}}
	add("shutdown-on-sigint", "default", shutdown, "How SIGINT shuts down. HyperKV drains and stops.")
	add("shutdown-on-sigterm", "default", shutdown, "How SIGTERM shuts down. HyperKV drains and stops.")
	add("oom-score-adj", "no", choice{words: []string{"no", "yes", "relative", "absolute"}, same: map[string]string{"relative": "yes"}}, "Set the kernel's out-of-memory score.")
	add("oom-score-adj-values", "0 200 800", oomScores{}, "Scores of a primary, a replica and a child process.")
	for _, thread := range []string{"server", "bio", "aof-rewrite", "bgsave"} {
		name := thread + "-cpulist"
		word(name+" "+snake(name), "", "CPUs for Redis' "+thread+" threads or processes.", immutable)
	}
	word("unixsocketgroup", "", "Group of the Unix socket.", immutable)
	add("bind-source-addr", "", address{}, "Address from which the server connects to its primary, to other nodes and to other sites.", acts)
	num("socket-mark-id", "0", 0, maxUint, "Mark on sockets, for packet filters.", immutable)
	span("watchdog-period", "0", time.Millisecond, 0, maxInt, "Interval of Redis' software watchdog.", hidden)
	flag("extended-redis-compatibility", "no", "Make Valkey name itself Redis.")
	word("availability-zone", "", "Zone that the server reports to clients.")
	flag("enable-debug-assert", "no", "Assertions for Redis' own tests.", hidden, immutable)
	word("debug-context", "", "Note for crash reports.", hidden)
	flag("lua-enable-deprecated-api", "no", "Old functions for scripts.", hidden, immutable)

	// What Redis 8 and Valkey 9 have added, so that their configuration files are taken.
	num("array-slice-size", "4096", 0, max64, "Elements of one slice of Redis' arrays.")
	num("array-sparse-kmax", "10", 0, max64, "Elements up to which a slice of Redis' arrays is sparse.")
	num("array-sparse-kmin", "5", 0, max64, "Elements from which a dense slice of Redis' arrays stays dense.")
	span("stream-idmp-duration", "100", time.Second, 1, maxInt, "Seconds for which Redis remembers the IDs of XADD IDMP.")
	num("stream-idmp-maxsize", "100", 1, maxInt, "IDs of XADD IDMP that Redis remembers for each producer.")
	flag("vset-force-single-threaded-execution", "no", "Keep Redis' vector sets on one thread.")
	flag("key-memory-histograms", "no", "Keep histograms of the memory of keys.")
	num("lookahead", "16", 1, maxInt, "Commands that Redis parses ahead.")
	num("slowlog-entry-max-argc", "32", 1, maxInt, "Arguments that an entry of SLOWLOG keeps.")
	mem("slowlog-entry-max-string-len", "128", 1, max64, "Bytes of an argument that an entry of SLOWLOG keeps.")
	mem("aof-load-corrupt-tail-max-size", "0", 0, max64, "Damaged bytes at the end of Redis' log that a start cuts off.")
	mem("replica-full-sync-buffer-limit", "0", 0, max64, "Bytes of the stream that a replica of Redis buffers while it loads.")
	percent("cluster-compatibility-sample-ratio", "0", 0, 100, "Share of commands that Redis checks for their fitness for a cluster.")
	mem("cluster-slot-migration-handoff-max-lag-bytes", "1048576", 0, max64, "Lag below which Redis ends a slot migration.")
	span("cluster-slot-migration-write-pause-timeout", "10000", time.Millisecond, 0, max64, "Milliseconds for which a slot migration of Redis may pause writes.")
	num("cluster-slot-migration-log-max-len", "1000", 0, max64, "Slot migrations that Valkey remembers.")
	mem("slot-migration-max-failover-repl-bytes", "0", -1, max64, "Lag below which Valkey ends a slot migration.")
	span("cluster-manual-failover-timeout", "5000", time.Millisecond, 1, maxInt, "Milliseconds that a manual failover of Valkey may take.")
	num("cluster-databases", "1", 1, maxInt, "Databases of a Valkey cluster; see databases.", immutable)
	word("cluster-config-save-behavior", "sync", "How Valkey writes the file of the cluster's state.")
	num("cluster-announce-client-port", "0", 0, 65535, "Port that Valkey tells clients; see cluster_announce_port.")
	num("cluster-announce-client-tls-port", "0", 0, 65535, "The same for TLS.")
	mem("commandlog-request-larger-than", "1048576", -1, max64, "Size from which Valkey logs a request.")
	mem("commandlog-reply-larger-than", "1048576", -1, max64, "Size from which Valkey logs a reply.")
	num("commandlog-large-request-max-len", "128", 0, max64, "Large requests that Valkey keeps.")
	num("commandlog-large-reply-max-len", "128", 0, max64, "Large replies that Valkey keeps.")
	span("active-defrag-cycle-us", "500", time.Microsecond, 0, maxInt, "Microseconds of one step of Valkey's defragmentation.")
	oneOf("rdb-version-check", "strict", []string{"strict", "relaxed"}, "Whether Valkey loads snapshots of versions that it does not know.")
	word("hash-seed", "", "Seed of Valkey's hash tables.", immutable)
	flag("import-mode", "no", "Keep keys from expiring while a tool imports them.")
	flag("mptcp", "no", "Accept Multipath TCP.", immutable)
	flag("repl-mptcp", "no", "Use Multipath TCP for the link to the primary.", immutable)

	// Snapshots and the log.
	checked("dbfilename", "dump.rdb", baseName("dbfilename", "filename"), "Name of the snapshot file.", protected)
	flag("rdbchecksum", "yes", "End snapshots with a checksum.", immutable)
	flag("rdb-save-incremental-fsync", "yes", "Sync snapshots while writing.")
	flag("rdb-del-sync-files", "no", "Delete snapshot files used for replication.")
	num("rdb-key-save-delay", "0", minInt, maxInt, "Pause after each saved key, for Redis' own tests.", hidden)
	num("key-load-delay", "0", minInt, maxInt, "Pause after each loaded key, for Redis' own tests.", hidden)
	add("loading-process-events-interval-bytes", "2097152", size{min: 1024, max: maxInt, whole: true}, "Bytes loaded before clients are served again.", hidden)
	oneOf("sanitize-dump-payload", "no", []string{"no", "yes", "clients"}, "Check payloads of RESTORE thoroughly.")
	checked("appendfilename", "appendonly.aof", baseName("appendfilename", "filename"), "Name of Redis' log files.", immutable)
	checked("appenddirname", "appendonlydir", baseName("appenddirname", "dirname"), "Directory of Redis' log files.", immutable)
	flag("aof-use-rdb-preamble", "yes", "Start the log with a snapshot.")
	flag("aof-load-truncated", "yes", "Load a log that ends in the middle of a record.")
	flag("aof-timestamp-enabled", "no", "Write timestamps into the log.")
	flag("aof-rewrite-incremental-fsync", "yes", "Sync the log while rewriting it.")
	flag("aof-disable-auto-gc", "no", "Keep old log files.", hidden)
	flag("no-appendfsync-on-rewrite", "no", "Do not sync the log while it is rewritten.")

	// Replication.
	add("masterauth primaryauth", "", text{binary: true}, "Password for the primary.", secret, acts, replication)
	word("masteruser primaryuser", "", "User name for the primary.", sensitive, acts, replication)
	flag("replica-serve-stale-data slave-serve-stale-data", "yes", "Answer clients while the link to the primary is down.", acts, replication)
	flag("replica-read-only slave-read-only", "yes", "Refuse writes on a replica.", acts, replication)
	flag("replica-lazy-flush slave-lazy-flush", "no", "Free the old dataset of a replica in the background.", replication)
	flag("replica-ignore-maxmemory slave-ignore-maxmemory", "yes", "Leave eviction to the primary.", replication, acts)
	flag("replica-ignore-disk-write-errors", "no", "Let a replica go on when it cannot write to disk.", replication)
	flag("replica-announced", "yes", "List this replica for Sentinel.", acts, replication)
	add("replica-announce-ip slave-announce-ip", "", address{}, "Address that a replica tells its primary.", acts, replication)
	num("replica-announce-port slave-announce-port", "0", 0, 65535, "Port that a replica tells its primary.", acts, replication)
	num("replica-priority slave-priority", "100", 0, maxInt, "Rank of this replica when Sentinel chooses a new primary: the lowest wins, 0 is never chosen.", acts, replication)
	num("min-replicas-to-write min-slaves-to-write", "0", 0, maxInt, "Refuse writes while fewer replicas than this are connected; in a cluster, followers of the shard.", acts, replication)
	span("min-replicas-max-lag min-slaves-max-lag", "10", time.Second, 0, maxInt, "Lag up to which a replica counts for min-replicas-to-write. 0 asks for no replicas.", acts, replication)
	span("repl-ping-replica-period repl-ping-slave-period", "10", time.Second, 1, maxInt, "Seconds between pings to replicas.", acts, replication)
	span("repl-timeout", "60", time.Second, 1, maxInt, "Seconds after which a silent link is broken.", acts, replication)
	add("repl-backlog-size", "1048576", size{min: 1, max: max64, clampMin: 16 << 10}, "How much of the stream is kept for replicas that reconnect.", acts, replication)
	span("repl-backlog-ttl", "3600", time.Second, 0, max64, "Seconds without replicas after which the backlog is freed.", acts, replication)
	flag("repl-disable-tcp-nodelay", "no", "Send to replicas in larger packets.", replication)
	flag("repl-diskless-sync", "yes", "Send snapshots to replicas without a file.", acts, replication)
	span("repl-diskless-sync-delay", "5", time.Second, 0, maxInt, "Seconds to wait for more replicas before a snapshot is sent.", acts, replication)
	num("repl-diskless-sync-max-replicas", "0", 0, maxInt, "Start before repl-diskless-sync-delay is over when this many replicas wait. 0 is never.", acts, replication)
	oneOf("repl-diskless-load", "disabled", []string{"disabled", "on-empty-db", "swapdb"}, "Load snapshots without a file.", denyLoading, replication)
	flag("dual-channel-replication-enabled", "no", "Valkey's replication over two connections.", replication)
	oneOf("propagation-error-behavior", "ignore", []string{"ignore", "panic", "panic-on-replicas"}, "What a read-only replica does when it cannot apply a write of its primary: with ignore it goes on and reports that it has diverged, otherwise it exits.", acts, replication)

	// Cluster.
	checked("cluster-config-file", "nodes.conf", notEmpty("cluster-config-file"), "File of the cluster's state.", immutable)
	span("cluster-node-timeout", "15000", time.Millisecond, 0, max64, "Milliseconds after which a silent node has failed.")
	span("cluster-ping-interval", "0", time.Millisecond, 0, max64, "Milliseconds between pings on the bus.", hidden)
	num("cluster-migration-barrier", "1", 0, maxInt, "Replicas a primary keeps.")
	num("cluster-replica-validity-factor cluster-slave-validity-factor", "10", 0, maxInt, "Age up to which a replica may take over.")
	flag("cluster-replica-no-failover cluster-slave-no-failover", "no", "Never take over by itself.")
	flag("cluster-require-full-coverage", "yes", "Count the cluster as down while one shard has no leader: in cluster_state, /readyz, and reads over the keyspace. Keys of other shards are served either way.", acts, replication)
	flag("cluster-allow-reads-when-down", "no", "Answer reads while the cluster is down.")
	flag("cluster-allow-pubsubshard-when-down", "yes", "Serve shard channels while the cluster is down.")
	flag("cluster-allow-replica-migration", "yes", "Let replicas move to primaries without one.")
	flag("cluster-slot-stats-enabled", "no", "Keep statistics per slot.")
	mem("cluster-link-sendbuf-limit", "0", 0, max64, "Bytes that may wait for one node.")
	span("cluster-blacklist-ttl", "60", time.Second, 0, max64, "Seconds for which a forgotten node stays so.")
	oneOf("cluster-preferred-endpoint-type", "ip", []string{"ip", "hostname", "unknown-endpoint"}, "How nodes are named to clients.", replication, acts)
	add("cluster-announce-ip", "", address{}, "Address that clients and other nodes are told, from the next start on.", replication, acts)
	checked("cluster-announce-client-ipv4", "", ipVersion("IPv4", netip.Addr.Is4), "IPv4 address that clients are told.")
	checked("cluster-announce-client-ipv6", "", ipVersion("IPv6", netip.Addr.Is6), "IPv6 address that clients are told.")
	checked("cluster-announce-hostname", "", hostname, "Host name that clients are told, from the next start on.", replication, acts)
	checked("cluster-announce-human-nodename", "", nodeName, "Name of the node in logs.")
	num("cluster-announce-port", "0", 0, 65535, "Port that clients and other nodes are told, from the next start on.", replication, acts)
	num("cluster-announce-tls-port", "0", 0, 65535, "The same for tls_port.", replication, acts)
	num("cluster-announce-bus-port", "0", 0, 65535, "The same for cluster_port.", replication, acts)

	// TLS.
	flag("tls-cluster", "no", "Use TLS for MIGRATE, as Redis does, and between the nodes of a cluster, which need a restart for a change.", tls, acts)
	flag("tls-replication", "no", "Use TLS for the link to the primary.", tls, acts)
	oneOf("tls-auth-clients", "yes", []string{"no", "yes", "optional"}, "Whether clients have to show a certificate that tls_ca has signed; optional takes those that show none as well.", tls, acts)
	add("tls-auth-clients-user", "off", choice{words: []string{"CN", "URI", "off"}, same: map[string]string{"cn": "CN", "uri": "URI"}}, "Field of a client's certificate that names its user: CN, or URI, of which there may be several. Who it names need not send AUTH.", tls, acts)
	word("tls-key-file-pass", "", "Password of tls_key.", tls, secret, acts)
	add("tls-client-cert-file", "", filePath{}, "Certificate to show to other servers, PEM. Empty for tls_cert.", tls, reload, acts)
	add("tls-client-key-file", "", filePath{}, "Key of that certificate, PEM.", tls, reload, acts)
	word("tls-client-key-file-pass", "", "Password of that key.", tls, secret, acts)
	add("tls-ca-cert-dir", "", filePath{}, "Folder with more authorities, each in a file, PEM.", tls, reload, acts)
	checked("tls-protocols", "", inWords(tlsconfig.CheckProtocols), "Versions of TLS to speak, out of TLSv1, TLSv1.1, TLSv1.2 and TLSv1.3, without a gap. Empty is TLSv1.2 TLSv1.3.", tls, acts)
	checked("tls-ciphers", "", inWords(tlsconfig.CheckCiphers), "Ciphers up to TLS 1.2, as OpenSSL writes them. Those that are not safe any more have to be named in full.", tls, acts)
	word("tls-ciphersuites", "", "Ciphers of TLS 1.3.", tls, needless("all three ciphers of TLS 1.3 are offered, and none of them is weak"))
	flag("tls-prefer-server-ciphers", "no", "Let the server choose the cipher.", tls, needless("the server always chooses"))
	flag("tls-session-caching", "yes", "Spare clients that come back a part of the handshake.", tls, acts)
	num("tls-session-cache-size", "20480", 0, maxInt, "Sessions to remember.", tls, needless("the clients keep the sessions"))
	span("tls-session-cache-timeout", "300", time.Second, 0, maxInt, "Seconds after which a client has to do all of it again. 0 leaves it to the client.", tls, acts)
	add("tls-dh-params-file", "", filePath{}, "Diffie-Hellman parameters.", tls, reload, needless("no cipher that is offered needs them"))
	span("tls-auto-reload-interval", "0", time.Second, 0, maxInt, "How often Valkey looks for new files.", tls, needless("new files are taken within seconds"))
	return rows
}
