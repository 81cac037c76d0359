package accounts

// An Account is a kind of memory, and an index into Table.
type Account int

const (
	Keys Account = iota
	Values
	Indexes
	Metadata
	LazyFree
	Clients
	Scripts
	History
	Tracking
	Queries
	Buffers
	Snapshots
	FreeSlots
	Replicas

	// Count is the number of accounts.
	Count
)

// A Scope says what an account counts towards.
type Scope string

const (
	limitAndQuota Scope = "`max_memory`, a tenant's quota"
	limitAlone    Scope = "`max_memory`"
	limitOfCache  Scope = "`max_memory` with eviction or a backend"
	nothing       Scope = "nothing"
)

// A Row describes an account, in the words of the manual.
type Row struct {
	// Name is part of INFO's fields and the metrics' labels, and so never changes.
	Name      string
	Holds     string
	Counts    Scope
	Reclaimed string
}

// Table is immutable.
var Table = [Count]Row{
	Keys:      {"keys", "hash tables and TTL order; with a backend also the names of keys", limitAndQuota, "by eviction"},
	Values:    {"values", "values in memory; without a backend also the names of keys", limitAndQuota, "by eviction, or demotion to the backend"},
	Indexes:   {"indexes", "search indexes and their backlog", limitAndQuota, "with their keys"},
	Metadata:  {"crdt_metadata", "a site's versions and tombstones", limitAlone, "when all sites have the changes, or are left behind"},
	LazyFree:  {"lazy_free", "large collections that were deleted", limitAndQuota, "in the background, and before any key is evicted. Outside transactions and scripts, no write is refused for this memory"},
	Clients:   {"clients", "input, queued commands, replies, watched keys and subscriptions", limitAlone, "by disconnecting at `maxmemory-clients`"},
	Scripts:   {"scripts", "scripts and functions", limitAlone, "by dropping the oldest scripts of EVAL"},
	History:   {"eviction_history", "what LFU and ARC remember of evicted keys", limitAlone, "with the keys"},
	Tracking:  {"tracking", "the key names of CLIENT TRACKING", limitOfCache, "by invalidating keys"},
	Queries:   {"queries", "search queries and cursors", limitOfCache, "by failing the query that exceeds the share"},
	Buffers:   {"buffers", "all else: the Go heap, the replication backlog, buffers of logs, links and backends", limitOfCache, "by garbage collection"},
	Snapshots: {"snapshots", "evicted values and flushed databases that a running snapshot has yet to write", nothing, "as the snapshot proceeds"},
	FreeSlots: {"free_slots", "fragmentation", nothing, "by compaction"},
	Replicas:  {"replicas", "output that waits for slow replicas", nothing, "by disconnecting at `client-output-buffer-limit`"},
}

// Bound is the most anonymous memory that a server takes under a max_memory of BoundFrom or more.
func Bound(limit int64) int64 { return limit + limit/4 + 48*mib }

// BoundFrom is the lowest limit for which Bound holds.
const BoundFrom = 128 * mib
