package config

import (
	"fmt"
	"slices"
)

// A mode is a way of running in which some settings cannot act. It is fixed at the start.
type mode struct {
	name string // follows a verb: "has no effect in a cluster"
	on   func(c *Config) bool
}

var (
	inCluster   = mode{"in a cluster", func(c *Config) bool { return c.EnableClustering }}
	atSite      = mode{"at a site", func(c *Config) bool { return c.Text("site_id") != "0" }}
	withBackend = mode{"with a storage_backend", func(c *Config) bool { return c.StorageBackend != "memory" }}
)

// An exception says that a setting which acts elsewhere cannot in one mode. A start warns of a value that the mode
// ignores, CONFIG SET refuses it, and the manual names the exception. The default is always accepted.
type exception struct {
	setting string
	mode    mode
	// ignores reports whether the mode behaves otherwise than a value says. It is nil if every value has an effect, and
	// only the manual has something to add.
	ignores func(value string) bool
	why     string
}

func anyValue(string) bool { return true }

func allBut(honoured string) func(string) bool {
	return func(value string) bool { return value != honoured }
}

const (
	noSentinel  = "Raft elects the leaders, and no Sentinel does"
	checkpoints = "checkpoints take the place of these snapshots; see storage_checkpoint_interval, and save for snapshots by the clock"
)

var exceptions = []exception{
	{"aof_enabled", inCluster, anyValue, "a node always keeps its Raft log; aof_fsync_policy says when that is synced"},
	{"snapshot_enabled", inCluster, nil, "a group still takes the snapshots that shorten its Raft log"},
	{"snapshot_keep", inCluster, allBut("1"), "a group keeps one snapshot, and the other nodes have theirs"},
	{"snapshot_compression", inCluster, allBut("no"), "the snapshots of groups are not compressed"},
	{"stop_writes_on_bgsave_error", inCluster, allBut("no"), "writes go on, since the Raft log has them"},
	{"auto_aof_rewrite_percentage", inCluster, func(value string) bool { return value == "0" }, "only snapshots shorten a Raft log, so 0 counts as 100"},
	{"database_limits", inCluster, nil, "maxmemory= is for the whole cluster, and the other limits are for each node"},
	{"replica_read_only", inCluster, anyValue, "only the leader of a shard takes its writes"},
	{"replica_serve_stale_data", inCluster, anyValue, "read_level and max_staleness say what a follower serves"},
	{"replica_ignore_maxmemory", inCluster, anyValue, "only the leader of a shard evicts its keys"},
	{"import_mode", inCluster, anyValue, "the leaders of the shards expire keys; REPLICAOF or hyperkv import brings a running server into a cluster"},
	{"import_mode", atSite, anyValue, "every site expires keys by itself, and the other sites would not wait"},
	{"replica_priority", inCluster, anyValue, noSentinel},
	{"replica_announced", inCluster, anyValue, noSentinel},

	{"snapshot_enabled", withBackend, allBut("no"), checkpoints},
	{"snapshot_interval", withBackend, allBut("0"), checkpoints},
	{"database_limits", withBackend, nil, "maxmemory= is refused, since values move between memory and disk"},
	{"eviction_policy", withBackend, nil, "no key is evicted: the policy chooses which values leave memory"},
}

// ignored says why a value of a setting cannot act with this configuration, or "" if it can.
func (c *Config) ignored(k *Key, v value) string {
	i := slices.IndexFunc(exceptions, func(e exception) bool {
		return e.setting == k.Name && e.mode.on(c) && e.ignores != nil && e.ignores(v.text)
	})
	if i < 0 {
		return ""
	}
	if preset, err := k.preset(); err == nil && preset.text == v.text {
		return ""
	}
	return fmt.Sprintf("has no effect %s: %s", exceptions[i].mode.name, exceptions[i].why)
}

// warnOfIgnored adds a warning for each setting that the mode of the configuration ignores.
func (c *Config) warnOfIgnored() {
	for _, k := range allKeys().keys {
		if why := c.ignored(k, c.settings[k].value); why != "" {
			c.Warnings = append(c.Warnings, fmt.Sprintf("%s (%s) %s", k.Name, c.settings[k].origin, why))
		}
	}
}

// cannotChange says why CONFIG SET cannot bring a new value into force on this server, or "" if it can.
func (c *Config) cannotChange(k *Key, old, next value) string {
	switch {
	case old == next:
		return ""
	case k.Name == "data_dir" && absolute(old.text) != absolute(next.text):
		return "the data does not move while the server runs: stop it, move the folder, and set data_dir"
	case k.Name == "cluster_proxy" && next.text == "no" && c.hasSentinelPort():
		return sentinelNeedsProxy
	case k.Name == "tls_cluster" && c.EnableClustering:
		return "the connections between nodes do not change while they run: set tls_cluster on all nodes, and restart them"
	}
	if why := c.ignored(k, next); why != "" {
		return "this value " + why
	}
	return ""
}

// exceptionsOf is what the manual says of a setting's exceptions.
func exceptionsOf(k *Key) (text string) {
	for _, e := range exceptions {
		if e.setting == k.Name {
			text += fmt.Sprintf(" **Except %s:** %s.", e.mode.name, e.why)
		}
	}
	return text
}
