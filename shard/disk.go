package shard

import (
	"encoding/binary"
	"slices"
	"sync"
	"sync/atomic"

	"hyperkv/internal/invariant"
	"hyperkv/shard/evict"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// With a Backend, memory has all keys and some values, and a disk has all values as of the last checkpoint:
//
//	          change             checkpoint                 the backend has the batch
//	stored ──────────► listed ───────────────► taken ────────────────────────────────► stored
//	 │  ▲                        disk_checkpoint.go
//	 ▼  │  disk_demotion.go, disk_fetch.go
//	 stub
//
// A value that changes gets a new number, and its old one is dropped. Only a large one keeps its number, and is stored
// in the segments that have changed, unless those are many (disk_ahead.go). This file lists what changes.

// A Backend has the values that checkpoints have taken. Safe for concurrent use.
type Backend interface {
	ValueReader
	// View returns the values as they are now. It does not wait.
	View() (View, error)
	// Hurry asks for a checkpoint, and does not wait. The channel is closed when the next has ended, in whatever way.
	Hurry() <-chan struct{}

	// ReadPrefix reads the head of a parted value, and its segments up to a number.
	ReadPrefix(at Address, lastSegment uint32) (Segments, error)
	// ScanValue shows the segments of a parted value, from its head on, without keeping them. They are borrowed.
	ScanValue(number uint64, visit func(segment uint32, bytes []byte)) error
	// ReadStep appends the head of a value that is not Parted to dst. found is false if that would take a read from the disk, and
	// for any error. started reports whether it has stopped at a read that is now under way. With wait, it waits for the first
	// such read, and stops only at the second.
	ReadStep(number uint64, dst []byte, wait bool) (head []byte, found, started bool)
	// Request says that values are about to be read, so that the disk can work on many without anybody waiting.
	Request([]Address)
	// RequestedBytesMax is how large those values may be; 0 if the backend cannot. It does not change.
	RequestedBytesMax() int

	// WriteSegments stores segments of a value between checkpoints, under consecutive numbers from first on. It waits for the
	// disk, and for no turn.
	WriteSegments(number uint64, first uint32, segments [][]byte) error
}

// A ValueReader reads values. Safe for concurrent use.
type ValueReader interface {
	SegmentReader
	ReadValue(Address) (Segments, error)
}

// A View is values of one moment, until Close.
type View interface {
	ValueReader
	Close()
}

// An Address says where a value is.
type Address struct {
	Number uint64
	// Parted says that it has more segments than its head.
	Parted bool
}

// Segments are what a backend has of a value.
type Segments struct {
	Head []byte
	Rest map[uint32][]byte
	// paged says that leaves are left out; see disk_paging.go.
	paged bool
	// chunks is nil unless Rest lies outside the Go heap; see disk_segments.go.
	chunks *object.Chunks
}

// A tag is what a record knows of the disk:
//
//	loaded 10 │ list 2 │ changed 1 │ parted 1 │ number 50
type tag uint64

// NumberMax is the highest number that a value can have.
const NumberMax = 1<<50 - 1

const (
	tagNumber  tag = NumberMax // 0 until a checkpoint has taken the key
	tagParted  tag = 1 << 50
	tagChanged tag = 1 << 51 // the value, and not only the deadline
	// Checkpoints take turns with the two lists: a key is on one of them, or on none.
	tagFirstList tag = 1 << 52
	tagLists         = 3 * tagFirstList
	// loadedShift is where the time is at which it was last loaded: see admit.
	loadedShift = 54
)

func tagOf(e keyspace.Entry) tag { return tag(e.Tag()) }

func (t tag) address() Address { return Address{uint64(t & tagNumber), t&tagParted != 0} }

func (t tag) at(a Address) tag {
	if t = t&^(tagNumber|tagParted) | tag(a.Number); a.Parted {
		t |= tagParted
	}
	return t
}

// setDisk is what all shards share. Safe for concurrent use.
type setDisk struct {
	Backend
	// lastNumber is the last that was given to a value or a database, and committed the last that the checkpoint
	// knows on which a start would build. Written under all turns.
	lastNumber, committed uint64
	// written is up to which number the backend has all.
	written atomic.Uint64
	// takenBytes is what checkpoints have taken and the backend has not, takenHeld the same of shardDisk.heldBytes, and
	// leasedBytes what was loaded for leases.
	takenBytes, takenHeld, leasedBytes atomic.Int64
	// batchedBytes is what the running checkpoint has copied of values that are stored in segments.
	batchedBytes atomic.Int64
	// Leases with a bulky value pass bulkyGate, and all others gate.
	gate, bulkyGate leaseGate
	// inUseShard has the bulky value that is in use, of inUseBytes; it is nil if there is none. See disk_oversize.go.
	inUseShard atomic.Pointer[Shard]
	inUseBytes atomic.Int64
	// awaited is the last checkpoint for which a writer has waited.
	awaited atomic.Pointer[awaitedCheckpoint]
	// recovering says that a log is being repeated.
	recovering atomic.Bool
	// keyRules choose the keys that EvictKeys deletes; nil unless the backend is a cache.
	keyRules atomic.Pointer[evict.Rules]
	// changedBound is that of BoundCheckpoints.
	changedBound atomic.Int64
	// pageBytes is that of CountPageCopies, or 0. copiedBytes is the size of the copiedPages of all shards.
	pageBytes, copiedBytes atomic.Int64
	// pendingReads and pendingBytes are the sums over all PendingFetches.
	pendingReads, pendingBytes atomic.Int64
	// background has the reads that the shards have begun by themselves.
	background backgroundReads
	// reads go to the goroutines that do them.
	reads chan readJob
	// requestedBytesMax is that of the Backend.
	requestedBytesMax int
}

// shardDisk is a shard's part. Owned by the turn but for its atomics.
type shardDisk struct {
	dropped []Address // of keys that have gone since the last checkpoint
	// freedBytes is about how much the backend has of those, and of values that were replaced.
	freedBytes int64
	// changedBytes is about how much memory has changed since then. moved is by how much loading and demotion have
	// changed the footprint since it was measured.
	changedBytes, moved int64
	// heldBytes is what has not changed of large values, which cannot be demoted until then either.
	heldBytes                 int64
	publicChanged, publicHeld atomic.Int64
	// deferredBytes and deferredHeld are the changedBytes and heldBytes that checkpoints for room have met since the last
	// that committed. Such checkpoints may have left the changes alone; see CountDeferred.
	deferredBytes, deferredHeld int64
	checkpoint                  *checkpoint // nil unless one is being taken
	buffer                      []byte
	// copiedPages are the pages of the backend that the next checkpoint is expected to copy; see disk_checkpoint.go.
	copiedPages map[page]struct{}

	reads  map[uint64]*read // under way, by number
	pinned map[uint64]int   // how many leases have a key, by its hash
	// pinnedBytes has the sizes of those values that were in memory when they were pinned, and publicPinned their sum.
	pinnedBytes  map[uint64]int64
	publicPinned atomic.Int64
	inUse        valueInUse
	leaves       leafCache
	// fetchesMembers says that collections are being loaded whose members are due; see disk_demotion.go.
	fetchesMembers bool
	// expired are the collections of those fetches that wait for a checkpoint, the oldest first.
	expired []expiredBatch
	// loadedBytes is how much was ever loaded. A value counts for one loadedStep at most, or a large one would never
	// have been loaded a short while ago.
	loadedBytes int64
	// barrenAt is one more than setDisk.written was when nothing could be demoted, 0 if something may have become so.
	barrenAt uint64
	// surveyOutdated says the same as a barrenAt of 0, for those who do not hold the turn.
	surveyOutdated atomic.Bool
	reviews        int            // of the keeper
	keyChooser     *evict.Chooser // nil until EvictKeys needs it
	counts         diskCounts
}

// A diskDatabase is the keyspace.Owner of a database. Owned by the turn.
type diskDatabase struct {
	// identities are those under which the backend has its keys; new ones get the first. There is none until a
	// checkpoint has met it. After a start all shards of a single server have the same.
	identities []uint64
	// listed are the names of keys that have changed, each behind its length; some may be gone, or there twice.
	listed      []byte
	listedCount uint64
	list        tag // that they are on
	// parts are those of large values in memory, by number. One that has none is stored whole when it changes.
	parts map[uint64]*parts
	// pageable has the paging of those parts that have one.
	pageable map[uint64]*paging
}

// parts says what has changed of a large value since a checkpoint took it.
type parts struct {
	marks  *object.Marks // of a collection
	pieces []bool        // of a string
	// takenBy is the last number of that checkpoint.
	takenBy uint64
	// storedBytes is how large the value was then.
	storedBytes int64
	paging      *paging // nil unless the value may have absent leaves
}

func diskOf(db *keyspace.DB) *diskDatabase { return db.Owner().(*diskDatabase) }

// Marks implements keyspace.Owner.
func (d *diskDatabase) Marks(e keyspace.Entry) *object.Marks {
	if p := d.partsOf(tagOf(e)); p != nil {
		return p.marks
	}
	return nil
}

func (d *diskDatabase) partsOf(t tag) *parts {
	if t&tagParted == 0 {
		return nil
	}
	return d.parts[t.address().Number]
}

func (d *diskDatabase) setParts(number uint64, p *parts) {
	if d.parts == nil {
		d.parts, d.pageable = map[uint64]*parts{}, map[uint64]*paging{}
	}
	if d.parts[number] = p; p.paging != nil {
		d.pageable[number] = p.paging
	}
}

func (d *diskDatabase) forgetParts(t tag) {
	if t&tagParted != 0 {
		delete(d.parts, t.address().Number)
		delete(d.pageable, t.address().Number)
	}
}

// readsMax is how many readJobs are done at a time.
const readsMax = 32

// SetBackend gives the set one, before it has any key. The call has all shards.
func (c *Call) SetBackend(b Backend) {
	d := &setDisk{Backend: b, reads: make(chan readJob), requestedBytesMax: b.RequestedBytesMax()}
	for range readsMax {
		go d.read(c.set.closed)
	}
	d.recovering.Store(true)
	for _, s := range c.shards {
		for number, db := range s.AllDatabases {
			invariant.Assert(db.Len() == 0, "a backend comes to a set that has keys")
			s.setDatabase(number, nil)
			db.Close()
		}
		s.disk = &shardDisk{reads: map[uint64]*read{}, pinned: map[uint64]int{}, pinnedBytes: map[uint64]int64{}}
		s.disk.leaves.counts = &s.disk.counts
		s.listen(listenBackend, true)
	}
	c.set.disk.Store(d)
}

// Backend is nil if all values are in memory. Safe for concurrent use.
func (set *Set) Backend() Backend {
	if d := set.disk.Load(); d != nil {
		return d.Backend
	}
	return nil
}

// Recovered says that no log is repeated any more. Safe for concurrent use.
func (set *Set) Recovered() { set.disk.Load().recovering.Store(false) }

func (s *Shard) newDatabase() *keyspace.DB {
	if s.disk == nil {
		return keyspace.New()
	}
	return keyspace.NewTagged(&diskDatabase{list: tagFirstList})
}

// backendListener lets a running checkpoint take a key before it changes, and counts what the next checkpoint has to
// write and to drop. It is active while the set has a Backend.
type backendListener struct{}

func (backendListener) beforeChange(s *Shard, n *notice) {
	d, e := s.disk, n.current()
	if !e.Exists() {
		return
	}
	s.takeIfDue(e)
	if s.beforeAheadChanges(e, n); s.undoes() {
		s.keepPaging(e)
	}
	if s.cut != nil && pagingOf(e) != nil { // while the value has its parts, which it may be about to lose
		s.takeForCut(e)
	}
	t, stored := tagOf(e), diskOf(n.db)
	p, creates := stored.partsOf(t), n.op.creates(n.entry.Exists())
	if n.op != opDeadline && (p == nil || n.op == opDelete || n.op == opExpire || creates) {
		d.noteFreed(e, p)
	}
	s.notePageCopies(e, n.op)
	switch {
	case n.op == opDelete || n.op == opExpire:
		if stored.forgetParts(t); t&tagNumber != 0 {
			d.dropped = append(d.dropped, t.address())
			d.changedBytes += listedBytes
		}
		return
	case creates:
		stored.forgetParts(t)
	case n.op == opResize && p != nil:
		d.changedBytes += p.markPieces(n.begin, n.end)
		d.changedBytes += p.markPieces(min(n.size, e.StringLen()), max(n.size, e.StringLen()))
	}
	if t&tagChanged == 0 && n.op != opDeadline && !e.IsStub() {
		bytes := int64(e.ValueBytes())
		if d.changedBytes += min(bytes, wholeBytesMax); bytes > wholeBytesMax {
			d.heldBytes += bytes - wholeBytesMax
		}
	}
}

func (backendListener) beforeMove(s *Shard, n *notice) {
	e := n.current()
	s.takeIfDue(e)
	s.beforeAheadChanges(e, n)
}

func (backendListener) beforeEdit(_ *Shard, v *Collection) {
	v.Hold().Mark(diskOf(v.Entry().DB()).Marks(v.Entry()))
}

func (backendListener) beforeFlush(s *Shard, _ *Call, database int) {
	if db := s.databases[database]; db != nil {
		s.beforeEmptying(db)
	}
}

func (backendListener) beforeSwap(*Shard, *Call, int, int) {} // the backend knows databases by their identities

// noteFreed counts the stored value of a key that is about to lose its number. p may be nil.
func (d *shardDisk) noteFreed(e keyspace.Entry, p *parts) {
	if t := tagOf(e); p != nil {
		d.freedBytes += p.storedBytes
	} else if t&tagNumber != 0 && t&tagChanged == 0 { // an earlier change has counted it
		d.freedBytes += int64(e.ValueBytes())
	}
}

// listedBytes is about what it costs to remember a key, beside its name.
const listedBytes = 32

// afterOnDisk lists a key that has changed, and is still there.
func (s *Shard) afterOnDisk(e keyspace.Entry, op op) {
	d, t := s.disk, tagOf(e)
	if t&tagLists == 0 {
		stored := diskOf(e.DB())
		stored.listed = append(binary.AppendUvarint(stored.listed, uint64(len(e.Key()))), e.Key()...)
		stored.listedCount++
		d.changedBytes += listedBytes + int64(len(e.Key()))
		t |= stored.list
	}
	if op != opDeadline {
		t |= tagChanged
	}
	e.SetTag(uint64(t))
}

// Outdate implements object.StoredHome.
func (v *Collection) Outdate() *object.Marks {
	if v.shard == nil || v.shard.disk == nil {
		return nil
	}
	v.shard.takeIfDue(v.Entry())
	v.shard.afterOnDisk(v.Entry(), opEdit)
	v.shard.touch(v.database)
	return diskOf(v.Entry().DB()).Marks(v.Entry())
}

// undoOnDisk is called for each key that has got back what it had. It returns the number that the key has.
func (s *Shard) undoOnDisk(e keyspace.Entry) (number uint64) {
	switch t, stored := tagOf(e), diskOf(e.DB()); {
	case e.IsStub():
		stored.forgetParts(t)
	case t&tagParted != 0 && stored.partsOf(t) == nil: // nobody knows any more whether the backend has its last segments
		s.afterOnDisk(e, opEdit)
	}
	return tagOf(e).address().Number
}

// undrop keeps the values of keys that are there again, of those that were dropped from some point on.
func (d *shardDisk) undrop(from int, numbers map[uint64]bool) {
	left := slices.DeleteFunc(d.dropped[from:], func(a Address) bool { return numbers[a.Number] })
	d.dropped = d.dropped[:from+len(left)]
}

// beforeEmptying is called before a database is taken away. The backend learns of that by its identities, which no
// checkpoint names any more. But a log may have lost what other shards did at the same time.
func (s *Shard) beforeEmptying(db *keyspace.DB) {
	if s.disk == nil {
		return
	}
	s.takeAllOf(db)
	s.disk.changedBytes += listedBytes
	for cursor, more := uint64(0), s.set.disk.Load().recovering.Load(); more; more = cursor != 0 {
		cursor = db.Scan(cursor, func(e keyspace.Entry) {
			if a := tagOf(e).address(); a.Number != 0 {
				s.disk.dropped = append(s.disk.dropped, a)
				s.disk.noteFreed(e, diskOf(db).partsOf(tagOf(e)))
			}
		})
	}
}

// grown is told by how much the footprint has changed. What has not come from the disk has yet to go there.
func (d *shardDisk) grown(bytes int64) {
	d.changedBytes += max(bytes-d.moved, 0)
	d.moved = 0
}

// diskCounts are written under the turn, and read by anybody.
type diskCounts struct {
	stubs, keys, volatile          atomic.Int64
	demoted, loaded, readUnderTurn atomic.Uint64
	pagedOut, leafReads, readAhead atomic.Uint64
	// hasPaged says that a value in memory may have absent leaves.
	hasPaged atomic.Bool
}

// allInMemory reports whether no value has to be fetched, whichever is needed.
func (c *diskCounts) allInMemory() bool { return c.stubs.Load() == 0 && !c.hasPaged.Load() }

// DiskStats say how values come and go.
type DiskStats struct {
	// Stubs is how many values are only on disk, and UnwrittenBytes about how much is only in memory.
	Stubs, UnwrittenBytes int64
	// ReadUnderTurn are those of the Loaded and of the LeafReads for which a shard has waited.
	Demoted, Loaded, ReadUnderTurn uint64
	// PagedOut counts leaves of lists and streams that have left memory, and LeafReads the absent leaves of any type that were read one by one.
	PagedOut, LeafReads uint64
	// ReadAhead counts the leaves that were requested before a command needed them.
	ReadAhead uint64
}

// DiskStats are those of a set with a Backend. Safe for concurrent use.
func (set *Set) DiskStats() DiskStats {
	sum := DiskStats{UnwrittenBytes: set.unwrittenBytes()}
	for _, s := range set.Shards {
		c := &s.disk.counts
		sum.Stubs += c.stubs.Load()
		sum.PagedOut, sum.LeafReads = sum.PagedOut+c.pagedOut.Load(), sum.LeafReads+c.leafReads.Load()
		sum.ReadAhead += c.readAhead.Load()
		sum.Demoted, sum.Loaded, sum.ReadUnderTurn = sum.Demoted+c.demoted.Load(), sum.Loaded+c.loaded.Load(), sum.ReadUnderTurn+c.readUnderTurn.Load()
	}
	return sum
}

// backgroundReads are the goroutines on which shards read from the Backend for no client. Safe for concurrent use.
type backgroundReads struct {
	mu      sync.Mutex // guards ended, and that nothing starts afterwards
	ended   bool
	running sync.WaitGroup
}

// start runs read on a goroutine of its own, unless the set is being closed.
func (b *backgroundReads) start(read func()) (started bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.ended {
		b.running.Go(read)
	}
	return !b.ended
}

// EndBackgroundReads waits for the reads that shards have begun by themselves, and allows no more. It is called between
// EndFetches and Close, by a goroutine that holds no turn.
func (set *Set) EndBackgroundReads() {
	if d := set.disk.Load(); d != nil {
		d.background.mu.Lock()
		d.background.ended = true
		d.background.mu.Unlock()
		d.background.running.Wait()
	}
}
