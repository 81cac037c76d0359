package shard

import (
	"math"
	"sync"
	"sync/atomic"

	"hyperkv/shard/keyspace"
)

// To hand a read to another goroutine, and its value back, costs several times as much as a read from the page cache. So an event
// loop first tries to read a few short values itself, in a way that fails rather than waits:
//
//  1. Under the turns, it notes the numbers of the stubs.
//  2. Without a turn, it reads the values. A short value that changes gets another number, so no read can be outdated.
//  3. It posts a job to each shard that loads the values. The commands come later, and so find them, even on a busy shard.
//
// If any of that fails, the caller uses Fetch.

// A CachedReader is a Backend that can read some values without waiting.
type CachedReader interface {
	// ReadCached appends the head of a value that is not Parted to dst. It reports false if that would take a read from the disk,
	// and for any error.
	ReadCached(number uint64, dst []byte) (head []byte, found bool)
}

const (
	// A loop reads so many values at a time, of so many bytes together, while its other clients wait.
	cachedValuesMax, cachedBytesMax = 32, 128 << 10
	// cachedPauseMax is how many fetches in a row are left to Fetch after the cache has failed again and again.
	cachedPauseMax = 63
	// cachedEnterTries lets a loop outwait another loop's job of step 3, which is far cheaper than to give up.
	cachedEnterTries = 16
)

// A CachedFetcher takes these steps for one event loop, which owns it. The zero CachedFetcher is ready.
type CachedFetcher struct {
	// pause is how many fetches are not tried after the next failure, and paused how many are left of the last pause.
	pause, paused int
}

// A CachedFetch is the stubs that step 1 has found, and later their values. Owned by the loop until step 3; then the shards' jobs
// only read it, and the last one recycles it.
type CachedFetch struct {
	stubs []cachedStub
	heads []byte
	bytes int
	jobs  atomic.Int32
}

// A cachedStub is a key whose value is on disk. Its head lies between from and to in CachedFetch.heads.
type cachedStub struct {
	shard, need int
	number      uint64
	from, to    int
}

var cachedFetches = sync.Pool{New: func() any { return new(CachedFetch) }}

// Discard recycles a fetch that Lease is not going to get. It does nothing for nil.
func (f *CachedFetch) Discard() {
	if f != nil {
		f.stubs, f.heads, f.bytes = f.stubs[:0], f.heads[:0], 0
		cachedFetches.Put(f)
	}
}

// Find is Set.InMemory, and step 1. The fetch is nil if the values are in memory, or if they are left to Fetch.
func (c *CachedFetcher) Find(set *Set, needs Needs) (f *CachedFetch, inMemory bool) {
	if set.disk.Load().cached == nil || c.paused > 0 {
		if inMemory = set.InMemory(needs); !inMemory && c.paused > 0 {
			c.paused--
		}
		return nil, inMemory
	}
	bytesMax, residentBytesLeft := int64(cachedBytesMax), int64(math.MaxInt64)
	if limit := set.limit.Load().Bytes; limit > 0 { // for more, room is made before the read, and pinned values are counted
		bytesMax, residentBytesLeft = min(bytesMax, limit/graceParts), limit/graceParts
	}
	for i, some := range needs {
		s := set.Shards[i]
		if len(some) == 0 || s.disk.counts.stubs.Load() == 0 {
			continue
		}
		fits := false
		for tries := 0; !fits && tries < cachedEnterTries; tries++ {
			fits = set.EnterSoon(set.Shards[i : i+1])
		}
		if fits {
			s.eachNeeded(some, func(need int, e keyspace.Entry) {
				if !e.IsStub() {
					residentBytesLeft -= int64(e.ValueBytes())
					return
				}
				if f == nil {
					f = cachedFetches.Get().(*CachedFetch)
				}
				at := tagOf(e).address()
				f.bytes += e.ValueBytes()
				if fits = fits && !at.Parted && len(f.stubs) < cachedValuesMax && int64(f.bytes) <= bytesMax; fits {
					f.stubs = append(f.stubs, cachedStub{shard: i, need: need, number: at.Number})
				}
			})
			s.Exit()
		}
		if !fits {
			f.Discard()
			return nil, false
		}
	}
	if f != nil && residentBytesLeft < 0 {
		f.Discard()
		return nil, false
	}
	return f, f == nil
}

// Lease is steps 2 and 3, for a Clone of the needs that Find was given. It returns nil for a nil fetch, and unless all values are
// cached. The caller holds no turn.
func (c *CachedFetcher) Lease(set *Set, needs Needs, f *CachedFetch) *Lease {
	if f == nil {
		return nil
	}
	d := set.disk.Load()
	for i := range f.stubs {
		stub, found := &f.stubs[i], false
		stub.from = len(f.heads)
		if f.heads, found = d.cached.ReadCached(stub.number, f.heads); !found {
			c.paused, c.pause = c.pause, min(2*c.pause+1, cachedPauseMax)
			f.Discard()
			return nil
		}
		stub.to = len(f.heads)
	}
	c.pause /= 2

	l, shards := &Lease{disk: d, bytes: int64(f.bytes)}, 0
	d.leasedBytes.Add(l.bytes)
	for _, some := range needs {
		shards += min(len(some), 1)
	}
	l.parts = make([]*leasePart, 0, shards)
	f.jobs.Store(int32(shards))
	loads, left := make([]cachedLoad, shards), f.stubs
	for i, some := range needs {
		if len(some) == 0 {
			continue
		}
		count := 0
		for count < len(left) && left[count].shard == i {
			count++
		}
		j := &loads[len(l.parts)]
		j.part.shard, j.part.needs, j.fetch, j.stubs, left = set.Shards[i], some, f, left[:count], left[count:]
		l.parts = append(l.parts, &j.part)
		j.part.shard.Post(&j.Node, j)
	}
	return l
}

// A cachedLoad is the job of step 3, which begins one shard's part of the lease.
type cachedLoad struct {
	Node
	part  leasePart
	fetch *CachedFetch
	stubs []cachedStub
}

// RunOn implements Job.
func (j *cachedLoad) RunOn(s *Shard) {
	p := &j.part
	if p.pin(); len(j.stubs) > 0 {
		s.call.MakeRoom()
		p.guests = make([]Need, 0, len(j.stubs))
	}
	for _, stub := range j.stubs {
		n := p.needs[stub.need]
		if db := s.database(n.Database); db != nil {
			if e := db.Find(n.Hash, n.Key); e.Exists() && e.IsStub() && tagOf(e).address() == (Address{Number: stub.number}) {
				p.loadValue(n, e, Segments{Head: j.fetch.heads[stub.from:stub.to]})
			}
		}
	}
	if j.fetch.jobs.Add(-1) == 0 {
		j.fetch.Discard()
	}
}
