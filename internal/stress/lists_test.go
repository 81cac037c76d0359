//go:build linux

package stress

import "strings"

const (
	kib = 1 << 10
	mib = 1 << 20

	tightDiskBytes = 128 * mib
	fewConnections = 100
)

// lists are drawn in this order, so an entry needs only entries of earlier lists.
var lists = []*list{
	{"setup", 1, 1, []*entry{
		{name: "single", weight: 3},
		{name: "replica", traits: "replicated links"},
		{name: "redis-replica", traits: "replicated links", weight: 0.5},
		{name: "cluster", traits: "nodes slots links", weight: 3},
		{name: "cross-slot", traits: "nodes links"},
		{name: "cluster-follower", traits: "nodes slots links followed", favours: "reshard"},
		{name: "two-sites", traits: "sites links", favours: "empty-volume add-site"},
		{name: "three-sites", traits: "sites links", weight: 2, favours: "empty-volume old-volume loss firewall"},
		{name: "cluster-site", traits: "nodes slots sites links"},
	}},
	// The default is the least max_memory for which law 3 holds, and so the quickest to fill.
	{"max_memory", 1, 1, []*entry{{name: "128MiB", number: 128 * mib, weight: 4}, {name: "192MiB", number: 192 * mib}, {name: "320MiB", number: 320 * mib}}},
	{"backend", 1, 1, []*entry{
		{name: "memory", weight: 3},
		{name: "lmdb", traits: "backend", flags: "--storage-backend lmdb", favours: "400% paged"},
		{name: "rocksdb", traits: "backend", flags: "--storage-backend rocksdb", favours: "400% paged"},
	}},
	{"policy", 1, 1, policies()},
	{"full", 1, 1, []*entry{
		{name: "refuse"},
		{name: "evict", needs: "backend evicting", flags: "--storage-when-full evict", weight: 4, favours: "indexed"},
	}},
	{"persistence", 1, 1, []*entry{
		{name: "everysec", traits: "aof", weight: 4},
		{name: "always", traits: "aof", flags: "--aof-fsync-policy always"},
		{name: "save-on-stop", traits: "aof", needs: "!nodes", flags: "--shutdown-on-sigterm save", weight: 2, favours: "stop restart"},
		{name: "snapshots", needs: "!nodes !sites", flags: "--disable-aof"},
		{name: "neither", needs: "!nodes !sites memory", flags: "--disable-aof --disable-snapshots"},
	}},
	{"shards", 1, 1, []*entry{
		{name: "2", number: 2}, {name: "1", number: 1, weight: 0.5}, {name: "8", number: 8, weight: 2}, {name: "64", number: 64, weight: 0.5},
	}},
	{"disk", 1, 1, []*entry{
		{name: "large", weight: 2},
		{name: "cold", needs: "backend", favours: "400%"},
		{name: "advised", traits: "volume"},
		{name: "tight", traits: "volume", needs: "!neither", favours: "bulky"},
	}},
	{"limits", 0, 1, []*entry{
		{name: "tenant", needs: "memory"},
		{name: "few-connections", favours: "workers"},
		{name: "short-patience", needs: "nodes|sites", flags: "--peer-max-lag 2 --cluster-replace-after 3", favours: "loss"},
	}},
	// The traits of an application include the types that it stores, and whether a backend pages them.
	{"apps", 1, 2, []*entry{
		{name: "loader", traits: "string", start: newLoader},
		{name: "sessions", traits: "string", start: newSessions},
		{name: "publisher", traits: "string", start: newPublisher},
		{name: "queue", traits: "list paged", start: newQueue, weight: 2},
		{name: "workers", traits: "list", start: newWorkers},
		{name: "orders", traits: "stream paged", start: newOrders},
		{name: "presence", traits: "set paged", start: newPresence},
		{name: "leaderboard", traits: "zset paged", start: newLeaderboard},
		{name: "carts", traits: "hash paged", start: newCarts},
		{name: "counters", traits: "string", start: newCounters, weight: 0.5},
		{name: "bank", traits: "string", start: newBank, weight: 0.5},
		{name: "leases", traits: "hash", start: newLeases, needs: "sites"},
		{name: "chat", start: newChat, weight: 0.3},
		{name: "articles", traits: "hash indexed", start: newArticles, weight: 2, favours: "100% restart"},
		{name: "embeddings", traits: "hash indexed", start: newEmbeddings},
		{name: "products", traits: "ReJSON-RL indexed", start: newProducts, needs: "!redis-replica"},
		{name: "autocomplete", traits: "trietype0", start: newAutocomplete, needs: "!redis-replica", weight: 0.5},
		{name: "deduplication", traits: "MBbloom--", start: newDeduplication, needs: "!redis-replica", weight: 0.5},
		{name: "blocklist", traits: "MBbloom--", start: newBlocklist, needs: "!redis-replica", weight: 2, favours: "100% restart"},
		{name: "feed", traits: "stream paged", start: newFeed, needs: "!sites", weight: 2, favours: "400%"},
		{name: "table", start: newTable, needs: "aof !redis-replica !sites", weight: 2},
		{name: "frequencies", traits: "CMSk-TYPE", start: newFrequencies, needs: "!redis-replica", weight: 0.5},
	}},
	{"value", 1, 1, []*entry{
		{name: "1KB", number: 1000},
		{name: "10B", number: 10, weight: 0.5},
		{name: "100B", number: 100, weight: 0.5},
		{name: "10KB", number: 10_000, traits: "bulky"},
		{name: "100KB", number: 100_000, traits: "bulky"},
		{name: "1MiB", number: mib, traits: "bulky", weight: 0.5},
	}},
	{"collections", 1, 1, []*entry{{name: "some", number: 200}, {name: "few", number: 3}, {name: "many", number: 5000}}},
	{"tags", 1, 1, []*entry{{name: "spread", weight: 2}, {name: "hot"}}},
	{"fill", 1, 1, []*entry{{name: "10%", number: 10}, {name: "40%", number: 40}, {name: "100%", number: 100, weight: 2}, {name: "400%", number: 400, weight: 2}}},
	{"when", 1, 1, triggers},
	{"events", 1, 4, events},
	{"then", 0, 2, []*entry{
		{name: "churn", needs: "10%", weight: 12},
		{name: "refill", weight: 3},
		{name: "restart", needs: "!neither", weight: 2},
		{name: "restore", needs: "!tight !neither"},
		{name: "export"},
	}},
}

func policies() []*entry {
	all := []*entry{{name: "noeviction", weight: 9}}
	for _, name := range strings.Fields("lru lfu random lrm arc ttl") {
		all = append(all, &entry{name: "volatile-" + name, traits: "evicting", weight: 0.3, favours: "sessions"})
		if name != "ttl" {
			all = append(all, &entry{name: "allkeys-" + name, traits: "evicting allkeys", weight: 1.4})
		}
	}
	for _, e := range all {
		e.flags = "--eviction-policy " + e.name
	}
	return all
}
