package shard

import (
	"sync/atomic"

	"hyperkv/internal/accounts"
	"hyperkv/shard/keyspace"
)

// size is how much there is of a database, or of all of a shard.
type size struct {
	keys, volatile, stubs int64
	bytes                 int64
	stubBytes             int64 // of the values that are only on disk
	free                  int64 // bytes of free slots
	sweeping              int64 // databases in which deleted collections are still to be freed
	unswept               int64 // the part of bytes that those collections occupy
}

func sizeOf(db *keyspace.DB) size {
	if db == nil {
		return size{}
	}
	is := size{keys: int64(db.Len()), volatile: int64(db.Volatile()), stubs: int64(db.Stubs()), stubBytes: db.StubBytes(), bytes: db.Bytes(), free: db.Free()}
	if db.Sweeping() {
		is.sweeping, is.unswept = 1, db.UnsweptBytes()
	}
	return is
}

// footprint is the size of a shard as of the last measure. Owned by the turn but for the public fields.
type footprint struct {
	size
	databases       []size
	publicBytes     atomic.Int64
	publicStubBytes atomic.Int64
	toldUnswept     int64 // the shard's part of Set.unsweptBytes
	rough           int64 // the shard's part of Used, less than roughStep ago
}

// roughStep is by how much a shard may grow before it tells all others.
const roughStep = 16 << 10

// measure brings the footprint up to date.
func (s *Shard) measure() {
	f := &s.footprint
	before := f.bytes
	if s.ledger.touched {
		s.measureLedger()
	}
	for n := range s.stats.touched.all {
		s.steps.databases++
		was, is := f.databases[n], sizeOf(s.databases[n])
		if is.bytes += s.indexBytes(n); is == was {
			continue
		}
		s.upkeep.due.add(n)
		f.databases[n] = is
		f.keys += is.keys - was.keys
		f.volatile += is.volatile - was.volatile
		f.stubs += is.stubs - was.stubs
		f.stubBytes += is.stubBytes - was.stubBytes
		f.bytes += is.bytes - was.bytes
		f.free += is.free - was.free
		f.sweeping += is.sweeping - was.sweeping
		f.unswept += is.unswept - was.unswept
		for _, q := range s.set.quotasOf(n) {
			s.account(q, false)
		}
	}
	if s.disk != nil {
		s.disk.grown(f.bytes - before)
	}
}

// publishFootprint measures, and shows it to others.
func (s *Shard) publishFootprint() {
	s.measure()
	storeChanged(&s.footprint.publicBytes, s.footprint.bytes)
	if s.publishEviction(); s.disk != nil {
		storeChanged(&s.footprint.publicStubBytes, s.footprint.stubBytes)
		s.publishDisk()
	}
	f := &s.footprint
	if more := f.bytes + s.eviction.needed.Load() - f.rough; more >= roughStep || more <= -roughStep {
		f.rough += more
		s.set.roughBytes.Add(more)
	}
	if more := f.unswept - f.toldUnswept; more != 0 { // last: see UsedOnceSwept
		f.toldUnswept += more
		s.set.unsweptBytes.Add(more)
	}
}

// storeChanged stores n unless it is there: a store takes the cache line from those who read it.
func storeChanged(to *atomic.Int64, n int64) {
	if to.Load() != n {
		to.Store(n)
	}
}

// DataBytes is what the data of the call's shards occupies now.
func (c *Call) DataBytes() (n int64) {
	for _, s := range c.shards {
		s.measure()
		n += s.footprint.bytes
	}
	return n
}

// Bytes is what the data of all shards occupies. Safe for concurrent use.
func (set *Set) Bytes() (n int64) {
	for _, s := range set.Shards {
		n += s.footprint.publicBytes.Load()
	}
	return n
}

// Used is what counts towards the limit on memory: the data, of which what RENAME or MOVE copy counts
// once, what eviction needs, values that are being loaded, and what Hooks.OtherBytes says. Safe for concurrent use.
func (set *Set) Used() int64 {
	if set.limitsByShare() {
		return set.otherBytes() + set.usedByLeader()
	}
	n := set.otherBytes() - set.Passing() + set.incomingBytes.Load()
	for _, s := range set.Shards {
		n += s.footprint.publicBytes.Load() + s.eviction.needed.Load()
	}
	return n
}

// UsedAtMost is Used or more. It reads one word that seldom changes, where Used reads two of each shard, which change
// with each write. Safe for concurrent use.
func (set *Set) UsedAtMost() int64 {
	if !set.hasRoughUsed() {
		return set.Used()
	}
	return set.roughUsed() + set.viewSlack()
}

// roughUsed is what all shards and all else use, give or take roughStep for each shard.
func (set *Set) roughUsed() int64 {
	return set.otherBytes() + set.incomingBytes.Load() + set.roughBytes.Load()
}

// MayExceedLimit reports whether UsedAtMost is above the memory limit. Safe for concurrent use.
func (set *Set) MayExceedLimit() bool {
	limit := set.limit.Load().Bytes
	return limit > 0 && set.UsedAtMost() > limit
}

func (set *Set) otherBytes() int64 {
	if set.hooks.OtherBytes == nil {
		return 0
	}
	return set.hooks.OtherBytes()
}

// Resident is the memory that the shards answer for under a limit: the data, what eviction has taken,
// free slots that are about to be given back, and FlushedBytes. Safe for concurrent use.
func (set *Set) Resident() int64 {
	n := set.FlushedBytes()
	for _, s := range set.Shards {
		n += s.footprint.publicBytes.Load() + s.eviction.resident.Load()
	}
	return n
}

// balances is a shard's memory by account. Owned by the turn, but for public.
type balances struct {
	// keyBytes and indexBytes are sums over the databases.
	keyBytes, indexBytes int64
	public               [accounts.Count]atomic.Int64
}

// publishBalances is part of the keeper's regular review, so that no write pays for it. The shard has been measured.
func (s *Shard) publishBalances() {
	b := accounts.Balances{
		accounts.Keys:      s.balances.keyBytes,
		accounts.Indexes:   s.balances.indexBytes,
		accounts.Metadata:  s.ledger.size.bytes,
		accounts.Snapshots: s.withheldBytes(),
	}
	if s.footprint.sweeping > 0 {
		for number := range s.existing.all {
			b[accounts.LazyFree] += s.databases[number].UnsweptBytes()
		}
	}
	b[accounts.Values] = max(s.footprint.bytes-b.Sum(), 0)
	if s.cut != nil {
		b[accounts.Snapshots] += s.cut.flushed
	}
	b[accounts.FreeSlots] = s.footprint.free
	_, b[accounts.History] = s.eviction.chooser.Bytes(0, 0)
	for account, bytes := range b {
		storeChanged(&s.balances.public[account], bytes)
	}
}

// Balances is the memory of all shards by account, as of their last reviews. Safe for concurrent use.
func (set *Set) Balances() (sum accounts.Balances) {
	for _, s := range set.Shards {
		for account := range sum {
			sum[account] += s.balances.public[account].Load()
		}
	}
	return sum
}
