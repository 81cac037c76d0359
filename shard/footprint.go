package shard

import (
	"math/bits"
	"sync/atomic"

	"hyperkv/shard/keyspace"
)

// size is how much there is of a database, or of all of a shard.
type size struct {
	keys, volatile, stubs int64
	bytes                 int64
	free                  int64 // bytes of free slots
	sweeping              int64 // databases in which deleted collections are still to be freed
}

func sizeOf(db *keyspace.DB) size {
	if db == nil {
		return size{}
	}
	is := size{keys: int64(db.Len()), volatile: int64(db.Volatile()), stubs: int64(db.Stubs()), bytes: db.Bytes(), free: db.Free()}
	if db.Sweeping() {
		is.sweeping = 1
	}
	return is
}

// footprint is the size of a shard as of the last measure. Owned by the turn but for publicBytes.
type footprint struct {
	size
	databases   []size
	publicBytes atomic.Int64
	rough       int64 // the shard's part of Used, less than roughStep ago
}

// roughStep is by how much a shard may grow before it tells all others.
const roughStep = 16 << 10

// eachDatabase calls f for the databases of a set of them, as stats.touched is one.
func (s *Shard) eachDatabase(set uint64, f func(number int)) {
	for ; set != 0; set &= set - 1 {
		first := bits.TrailingZeros64(set)
		last := first
		if first == databasesTracked {
			last = len(s.databases) - 1
		}
		for n := first; n <= last; n++ {
			f(n)
		}
	}
}

// measure brings the footprint up to date.
func (s *Shard) measure() {
	f := &s.footprint
	before := f.bytes
	if s.ledger.touched {
		s.measureLedger()
	}
	s.eachDatabase(s.stats.touched, func(n int) {
		was, is := f.databases[n], sizeOf(s.databases[n])
		f.databases[n] = is
		f.keys += is.keys - was.keys
		f.volatile += is.volatile - was.volatile
		f.stubs += is.stubs - was.stubs
		f.bytes += is.bytes - was.bytes
		f.free += is.free - was.free
		f.sweeping += is.sweeping - was.sweeping
	})
	if s.disk != nil {
		s.disk.grown(f.bytes - before)
	}
}

// publishFootprint measures, and shows it to others.
func (s *Shard) publishFootprint() {
	s.measure()
	storeChanged(&s.footprint.publicBytes, s.footprint.bytes)
	if s.publishEviction(); s.disk != nil {
		s.publishDisk()
	}
	f := &s.footprint
	if more := f.bytes + s.eviction.needed.Load() - f.rough; more >= roughStep || more <= -roughStep {
		f.rough += more
		s.set.roughBytes.Add(more)
	}
}

// storeChanged stores n unless it is there: a store takes the cache line from those who read it.
func storeChanged(to *atomic.Int64, n int64) {
	if to.Load() != n {
		to.Store(n)
	}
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
	if set.Router.Clustered() && set.disk.Load() == nil {
		return set.otherBytes() + set.usedByShare()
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
	if set.Router.Clustered() {
		return set.Used()
	}
	return set.otherBytes() + set.incomingBytes.Load() + set.roughBytes.Load() + int64(len(set.Shards))*roughStep
}

func (set *Set) otherBytes() int64 {
	if set.hooks.OtherBytes == nil {
		return 0
	}
	return set.hooks.OtherBytes()
}

// Resident is the memory that the shards answer for under a limit: the data, what eviction has taken,
// and free slots that are about to be given back. Safe for concurrent use.
func (set *Set) Resident() (n int64) {
	for _, s := range set.Shards {
		n += s.footprint.publicBytes.Load() + s.eviction.resident.Load()
	}
	return n
}
