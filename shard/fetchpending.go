package shard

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
