package shard

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"hyperkv/internal/accounts"
	"hyperkv/shard/keyspace"
)

// To hand a read to another goroutine, and its value back, costs several times as much as a read from the page cache. So an event
// loop first tries to read a few short values itself, in a way that fails rather than waits:
//
//  1. Under the turns, it notes the numbers of the stubs.
//  2. Without a turn, it reads the values. A short value that changes gets another number, so no read can be outdated.
//  3. It posts a job to each shard that loads the values. The commands come later, and so find them, even on a busy shard.
//
// Values that the page cache lacks come later: see below. If anything else fails, the caller uses Fetch.

const (
	// A loop reads so many values at a time, of so many bytes together, while its other clients wait.
	cachedValuesMax, cachedBytesMax = 32, 128 << 10
	// After cachedFailuresMax fetches in a row have failed, cachedPause are left to Fetch: the backend may have no such reads.
	cachedFailuresMax, cachedPause = 8, 63
	// cachedEnterTries lets a loop outwait another loop's job of step 3, which is far cheaper than to give up.
	cachedEnterTries = 16
)

// A CachedFetcher takes these steps for one event loop, which owns it. The zero CachedFetcher is ready.
type CachedFetcher struct {
	// failures counts the fetches that have failed in a row, and paused is how many are left of the pause.
	failures, paused int
}

// A CachedFetch is the stubs that step 1 has found, and later their values. Owned by the loop until step 3; then the shards' jobs
// only read it, and the last one recycles it.
type CachedFetch struct {
	stubs []cachedStub
	heads []byte
	bytes int
	// residentBytes is the size of the needed values that are in memory already.
	residentBytes int64
	jobs          atomic.Int32
}

// A cachedStub is a key whose value is on disk. Its head lies between from and to in CachedFetch.heads.
type cachedStub struct {
	shard, need int
	number      uint64
	from, to    int
	// started says that the disk is reading what the value needs next.
	started bool
}

var cachedFetches = sync.Pool{New: func() any { return new(CachedFetch) }}

// Discard recycles a fetch that Begin is not going to get. It does nothing for nil.
func (f *CachedFetch) Discard() {
	if f != nil {
		f.stubs, f.heads, f.bytes = f.stubs[:0], f.heads[:0], 0
		cachedFetches.Put(f)
	}
}

// Find is Set.InMemory, and step 1. The fetch is nil if the values are in memory, or if they are left to Fetch.
func (c *CachedFetcher) Find(set *Set, needs Needs) (f *CachedFetch, inMemory bool) {
	if c.paused > 0 {
		if inMemory = set.InMemory(needs); !inMemory {
			c.paused--
		}
		return nil, inMemory
	}
	bytesMax, residentBytesMax, residentBytes := int64(cachedBytesMax), int64(math.MaxInt64), int64(0)
	if limit := set.limit.Load().Bytes; limit > 0 { // for more, room is made before the read, and pinned values are counted
		bytesMax, residentBytesMax = min(bytesMax, limit/graceParts), limit/graceParts
	}
	for i, some := range needs {
		s := set.Shards[i]
		if len(some) == 0 || s.disk.counts.allInMemory() {
			continue
		}
		fits := false
		for tries := 0; !fits && tries < cachedEnterTries; tries++ {
			fits = set.EnterSoon(set.Shards[i : i+1])
		}
		if fits {
			s.eachNeeded(some, func(need int, e keyspace.Entry) {
				if !e.IsStub() {
					fits = fits && !s.lacks(&some[need], e)
					residentBytes += int64(e.ValueBytes())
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
	if f == nil {
		return nil, true
	}
	if f.residentBytes = residentBytes; residentBytes > residentBytesMax {
		f.Discard()
		return nil, false
	}
	return f, false
}

// Begin is steps 2 and 3, for a Clone of the needs that Find was given. It returns a lease if all values are cached, a
// PendingFetch if the disk has to read some, and neither for a nil fetch or a failure. The caller holds no turn.
func (c *CachedFetcher) Begin(set *Set, needs Needs, f *CachedFetch) (*Lease, *PendingFetch) {
	if f == nil {
		return nil, nil
	}
	d := set.disk.Load()
	missing, ok := f.readCached(d)
	if ok {
		c.failures = 0
	} else if c.failures++; c.failures >= cachedFailuresMax {
		c.paused = cachedPause
	}
	pinnedBytes := int64(f.bytes) + f.residentBytes
	if !ok || len(missing) > 0 && d.pendingBytes.Load()+pinnedBytes > accounts.PendingValues.OrCeiling(set.limit.Load().Bytes) {
		f.Discard() // Fetch has a queue for memory
		return nil, nil
	}
	l := f.post(set, needs)
	if len(missing) > 0 {
		return nil, newPendingFetch(l, missing, pinnedBytes)
	}
	return l, nil
}

// readCached is step 2. It takes the stubs out of the fetch that have to wait for the disk.
func (f *CachedFetch) readCached(d *setDisk) (missing []cachedStub, ok bool) {
	stubs := f.stubs
	f.stubs = f.stubs[:0]
	if d.pendingReads.Load() >= loopReadsMax {
		return slices.Clone(stubs), true
	}
	return f.readEach(d, stubs, nil, false)
}

// readEach adds the stubs that it can read to the fetch, and appends the others to missing. It stops at a failure. With wait it waits
// once for each stub. Without, it skips the stubs that are started.
func (f *CachedFetch) readEach(d *setDisk, stubs, missing []cachedStub, wait bool) (_ []cachedStub, ok bool) {
	for _, stub := range stubs {
		found := false
		if stub.from = len(f.heads); wait || !stub.started {
			f.heads, found, stub.started = d.ReadStep(stub.number, f.heads, wait)
		}
		switch stub.to = len(f.heads); {
		case found:
			f.stubs = append(f.stubs, stub)
		case stub.started:
			missing = append(missing, stub)
		default:
			return nil, false
		}
	}
	return missing, true
}

// post is step 3.
func (f *CachedFetch) post(set *Set, needs Needs) *Lease {
	d := set.disk.Load()
	l, shards := &Lease{disk: d, bytes: int64(f.bytes)}, 0
	d.leasedBytes.Add(l.bytes)
	for _, some := range needs {
		shards += min(len(some), 1)
	}
	l.parts = make([]*leasePart, 0, shards)
	f.jobs.Store(int32(shards))
	loads := make([]cachedLoad, shards)
	for i, some := range needs {
		if len(some) > 0 {
			j := &loads[len(l.parts)]
			j.part.shard, j.part.needs, j.fetch = set.Shards[i], some, f
			l.parts = append(l.parts, &j.part)
			j.part.shard.Post(&j.Node, j)
		}
	}
	return l
}

// A cachedLoad is the job of step 3, which begins one shard's part of the lease.
type cachedLoad struct {
	Node
	part  leasePart
	fetch *CachedFetch
}

// RunOn implements Job.
func (j *cachedLoad) RunOn(*Shard) {
	j.part.pin()
	j.fetch.loadInto(&j.part)
}

// loadInto loads the values of one shard, and ends one of the fetch's jobs.
func (f *CachedFetch) loadInto(p *leasePart) {
	s, hasRoom := p.shard, false
	for _, stub := range f.stubs {
		if s.set.Shards[stub.shard] != s {
			continue
		}
		if !hasRoom {
			s.call.MakeRoom()
			p.guests, hasRoom = slices.Grow(p.guests, min(len(p.needs), len(f.stubs))), true
		}
		n := p.needs[stub.need]
		if db := s.database(n.Database); db != nil {
			if e := db.Find(n.Hash, n.Key); e.Exists() && e.IsStub() && tagOf(e).address() == (Address{Number: stub.number}) {
				p.loadValue(n, e, Segments{Head: f.heads[stub.from:stub.to]})
			}
		}
	}
	if f.jobs.Add(-1) == 0 {
		f.Discard()
	}
}

// A thread for each read from the disk costs more CPU time than the read. So when the page cache lacks a value of a CachedFetch,
// the event loop has the disk start the read, and one goroutine waits for all reads of that loop:
//
//  1. The loop pins all keys of the fetch, and loads the values that are cached.
//  2. The goroutine takes the fetches in their order, and waits for each missing value. The disk has the later ones meanwhile. A value
//     may need several reads, such as of a branch and its leaf. Then the next read is started, and the fetch queues again.
//  3. The loop loads those values too, and runs the commands.

const (
	// From loopReadsMax pending reads on, the goroutine starts further ones: the kernel makes a thread wait while the disk's queue is full.
	loopReadsMax = 64
	// pendingWaitsMax is after how many waits a value is left to Fetch. The page cache may drop pages as fast as they come.
	pendingWaitsMax = 8
)

// A PendingFetch waits for the disk. Owned by one goroutine at a time.
type PendingFetch struct {
	lease        *Lease
	missing      []cachedStub
	arrived      *CachedFetch
	reads, bytes int64 // its parts of the sums in setDisk
	waits        int
	failed       bool
}

func newPendingFetch(l *Lease, missing []cachedStub, bytes int64) *PendingFetch {
	p := &PendingFetch{lease: l, missing: missing, arrived: cachedFetches.Get().(*CachedFetch), reads: int64(len(missing)), bytes: bytes}
	l.disk.pendingReads.Add(p.reads)
	l.disk.pendingBytes.Add(p.bytes)
	return p
}

// Start starts the reads that the loop has left, and reports whether Finish is due. It may wait for room in the disk's queue.
func (p *PendingFetch) Start() (done bool) { return p.read(false) }

// Wait is step 2, and reports whether Finish is due.
func (p *PendingFetch) Wait() (done bool) {
	p.waits++
	return p.read(true)
}

func (p *PendingFetch) read(wait bool) (done bool) {
	missing, ok := p.arrived.readEach(p.lease.disk, p.missing, p.missing[:0], wait)
	p.missing, p.failed = missing, !ok || len(missing) > 0 && p.waits >= pendingWaitsMax
	return p.failed || len(missing) == 0
}

// Finish is step 3. It returns nil if the values are left to Fetch. The caller holds no turn.
func (p *PendingFetch) Finish() *Lease {
	l := p.lease
	l.disk.pendingReads.Add(-p.reads)
	l.disk.pendingBytes.Add(-p.bytes)
	if p.failed {
		p.arrived.Discard()
		l.End()
		return nil
	}
	loads := make([]pendingLoad, len(l.parts))
	p.arrived.jobs.Store(int32(len(loads)))
	for i, part := range l.parts {
		j := &loads[i]
		j.part, j.fetch = part, p.arrived
		part.shard.Post(&j.Node, j)
	}
	return l
}

// A pendingLoad is the job of step 3.
type pendingLoad struct {
	Node
	part  *leasePart
	fetch *CachedFetch
}

// RunOn implements Job.
func (j *pendingLoad) RunOn(*Shard) { j.fetch.loadInto(j.part) }
