package accounts

const mib = 1 << 20

// A Share is the part of max_memory that one use of an account may take. Immutable.
type Share struct {
	account Account
	// The share is 1/parts of the limit, at least floor, and at most ceiling unless that is 0.
	parts, floor, ceiling int64
	beyond                modes
	use                   string
}

// modes says in which servers a share may lie beyond max_memory.
type modes uint8

const (
	// evicting servers evict keys or demote values, and count the whole process. refusing servers do neither.
	evicting modes = 1 << iota
	refusing
	never  modes = 0
	always       = evicting | refusing
)

// Of returns the share in bytes. The caller decides what holds without a limit.
func (s *Share) Of(limit int64) int64 {
	bytes := max(limit/s.parts, s.floor)
	if s.ceiling > 0 {
		return min(bytes, s.ceiling)
	}
	return bytes
}

// OrCeiling is Of, and the ceiling without a limit.
func (s *Share) OrCeiling(limit int64) int64 {
	if limit == 0 {
		return s.ceiling
	}
	return s.Of(limit)
}

// Each divides the share among buffers, each of which takes between leastBytes and mostBytes. Without a limit each takes the most.
func (s *Share) Each(limit int64, buffers, leastBytes, mostBytes int) int {
	if limit == 0 {
		return mostBytes
	}
	return int(min(max(s.Of(limit)/int64(max(buffers, 1)), int64(leastBytes)), int64(mostBytes)))
}

// Parts is by what the share divides the limit.
func (s *Share) Parts() int64 { return s.parts }

// shares has all that share has declared.
var shares []*Share

func share(account Account, parts, floor, ceiling int64, beyond modes, use string) *Share {
	s := &Share{account, parts, floor, ceiling, beyond, use}
	shares = append(shares, s)
	return s
}

var (
	// With KeptKeys, one large reply does not empty a cache that has taken long to fill.
	KeptKeys = share(Keys, 4, 0, 0, never, "what a cache on disk keeps, whatever clients and buffers take")

	HotValues     = share(Values, 8, 0, 0, never, "what the keys of a cache on disk leave to values")
	ChangedValues = share(Values, 32, mib/4, 64*mib, never, "changes that start a checkpoint; writers wait at twice as many")
	Admission     = share(Values, 8, 0, 0, never, "free memory below which a value stays only if it is loaded twice")
	PendingValues = share(Values, 16, 0, 16*mib, never, "short values for whose reads an event loop waits")
	LeasedValues  = share(Values, 4, 0, 0, never, "values that are loaded for waiting commands")
	CommandValues = share(Values, 2, 0, 0, never, "values that one command loads, and the largest value that a backend lets grow")
	BulkyValue    = share(Values, 16, 0, 0, never, "size above which values are loaded one at a time")
	PagedRead     = share(Values, 16, 0, 0, never, "what one command reads of a paged list or stream, and the leaves that are prefetched for one client")
	ExpiringLoad  = share(Values, 64, 0, 0, never, "values that are loaded at once because members expire")
	RaftBatch     = share(Values, 16, 0, 0, never, "values that a follower loads at once")
	// With LeaderReserve, the other leaders have room to write while the reports of nodes are on their way.
	LeaderReserve = share(Values, 10, 0, 0, never, "free memory below which a leader keeps to the share of its slots")

	IndexGrace = share(Indexes, 16, 0, 0, always, "indexing of the writes that were accepted before the limit")
	// With PeerGrace, a site that is as full as its peers still takes their last writes.
	PeerGrace = share(Indexes, 32, 0, 0, never, "the part of that which the changes of other sites may take")
	// AcceptedIndexes is wide because a transaction is accepted whole, and because an index grows with the number of shards.
	AcceptedIndexes = share(Indexes, 2, 0, 0, never, "as a part of a tenant's quota: how far the index of accepted documents may exceed that")

	MetadataRoom   = share(Metadata, 2, 0, 0, never, "usage up to which a tenant's metadata may exceed its quota")
	CacheMetadata  = share(Metadata, 2, 0, 0, never, "metadata at which a silent site is left behind; half as much for a majority of several sites, and for a full site")
	ExchangedValue = share(Metadata, 2, 0, 0, never, "metadata and buffers for exchanging all members of one filter or sketch between sites")
	ReturningPeer  = share(Metadata, 6, 32*mib, 0, evicting, "metadata that evicts nothing after a peer's return")

	ReadAhead    = share(Clients, 64, 0, 0, never, "client memory above which less input is read ahead")
	CacheInput   = share(Clients, 8, 0, 0, never, "input behind unread replies, in a full cache")
	PendingInput = share(Clients, 4, 2*mib, 0, never, "input of one client that waits for a backend without causing OOM")

	// Without CachedScripts, scripts could have all keys evicted.
	CachedScripts = share(Scripts, 4, 8*mib, 0, never, "the scripts of SCRIPT LOAD, and again those of EVAL")

	TrackedNames     = share(Tracking, 4, 8*mib, 0, never, "all names; without eviction or a backend, only in free memory")
	TrackedNamesFull = share(Tracking, 128, 8*mib, 0, refusing, "names that a full server still tracks")

	AllQueries = share(Queries, 8, 16*mib, 1024*mib, refusing, "all queries and cursors")

	// With CountedBuffers, a spike does not empty a cache.
	CountedBuffers = share(Buffers, 2, 0, 0, never, "the most that counts, and the reserve while a backend loads")
	Headroom       = share(Buffers, 48, 0, 2*mib, never, "reserve for the next step by which the process grows")
	Garbage        = share(Buffers, 32, 0, 0, refusing, "growth of a small Go heap between two collections")
	KeptPages      = share(Buffers, 128, 0, 16*mib, refusing, "pages of freed values, which wait a tenth of a second for the next value")
	BackendBuffers = share(Buffers, 8, 16*mib, 512*mib, never, "a backend's caches and write buffers")
	BatchedValues  = share(Buffers, 16, mib/2, 0, never, "copies of large values in a checkpoint's batch, and again of those that are written ahead of it")
	PageCopies     = share(Buffers, 8, 16*mib, 0, never, "pages that LMDB copies in a checkpoint")
	LeafCaches     = share(Buffers, 64, 0, 0, never, "cached leaves of paged collections")
	CatchUp        = share(Buffers, 4, 0, 0, never, "reserve while a node or site with a backend catches up")
	LogSegments    = share(Buffers, 8, 0, 0, never, "AOF segments that a start holds")
	LongRecords    = share(Buffers, 16, 4*mib, 256*mib, never, "long AOF records that the shards replay side by side")
	SnapshotBlocks = share(Buffers, 256, mib/2, 0, refusing, "one block of a snapshot for each shard")
	SnapshotQueues = share(Buffers, 512, 4*mib, 0, refusing, "old values and copies of large values that a snapshot holds, beside half of the free memory")
	StagedRecords  = share(Buffers, 256, 2*mib, 0, refusing, "AOF records of all shards that are staged and not yet in a segment")
	LinkFrames     = share(Buffers, 1024, mib, 0, refusing, "one frame for each link to a site")
	LongFrames     = share(Buffers, 1024, 2*mib, 0, refusing, "longer frames to or from one site, beside one frame of any length")
	AtomicMessage  = share(Buffers, 64, mib, 64*mib, never, "size up to which a partition travels between sites at once, beside one key")
	BackupCopy     = share(Buffers, 4, 0, 0, never, "a partial backup's copy of a shard group, with a backend")
	// The floor of PeerBacklog keeps a burst of writes from ending a healthy link.
	PeerBacklog = share(Buffers, 16, 4*mib, 0, never, "changes that wait for one site, with eviction or a backend")
	PeerNames   = share(Buffers, 32, 0, 0, never, "names of the keys that are compared with one site")

	WithheldValues = share(Snapshots, 128, 0, 0, evicting, "evicted values, above which keys that the snapshot has written go first; flushed databases that have not spilled yet")

	LooseSlots = share(FreeSlots, 256, 0, 0, always, "free slots at which a full server compacts; writes wait at three times as many")
)

// LooseSlotsTimes is how many times LooseSlots may be free before writes wait for compaction.
const LooseSlotsTimes = 3

// CountedByLeader is how much data counts on a leader of a cluster. byShare is what the fullest node would hold if all its slots
// were as full as the leader's, and fullest is what that node does hold. The result exceeds a limit only if the leader exceeds its
// share and the fullest node has less than LeaderReserve left.
func CountedByLeader(byShare, fullest int64) int64 {
	return min(byShare, fullest+fullest/(LeaderReserve.parts-1))
}
